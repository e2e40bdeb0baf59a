package main

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"

	"github.com/maesh/provider-ichor/internal/test/lab"
	"github.com/maesh/provider-ichor/internal/test/lab/e2e"
)

// e2eScale is the speed-up factor of the simulated machines. The demo uses the same factor.
const e2eScale = 40

// runE2E runs the end-to-end test with real Crossplane. Like the demo, it uses the addresses from the examples.
func runE2E(ctx context.Context, part e2e.Part, skip ...string) (err error) {
	self, err := os.Executable()
	if err != nil {
		return fmt.Errorf("cannot find the lab binary: %w", err)
	}
	o := lab.Options{
		Root: ".", Bin: filepath.Dir(self), Machines: e2e.Machines(part), Subnet: netip.MustParsePrefix("127.10.0.0/24"), Scale: e2eScale,
		SharedAPIServer: true, // The test measures latency and does not depend on individual API servers.
		Logs:            filepath.Join(".cache", "e2e-logs"), Bare: true, Out: os.Stdout,
	}
	if part == e2e.Class || part == e2e.Platform {
		o.Behind = e2e.ClassAPIAddress()
	}
	l, err := lab.Start(ctx, o)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, l.Stop()) }()
	err = e2e.Run(ctx, l, e2e.Options{Part: part, Skip: skip, Out: os.Stdout})
	if err != nil && ctx.Err() != nil {
		return errors.New("interrupted")
	}
	return err
}
