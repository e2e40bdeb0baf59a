package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/maesh/provider-ichor/internal/test/lab"
	"github.com/maesh/provider-ichor/internal/test/lab/crashsweep"
)

const (
	// sweepScale is the speed-up factor of the simulated machines in a crash sweep. The demo uses the same factor.
	sweepScale = 40
	// sweepLabs is the number of labs that share the crash points in "lab prove". More labs than this would saturate two cores.
	sweepLabs = 3
	// sweepSubnet holds the machines of a crash sweep. It does not overlap with demoSubnet.
	sweepSubnet = "127.10.9.0/24"
)

// runCrashSweep starts dedicated labs and kills the provider after its writes.
func runCrashSweep(ctx context.Context, o crashsweep.Options) (crashsweep.Report, error) {
	self, err := os.Executable()
	if err != nil {
		return crashsweep.Report{}, fmt.Errorf("cannot find the lab binary: %w", err)
	}
	o.Out = os.Stdout
	o.Lab = lab.Options{
		Root:  ".",
		Bin:   filepath.Dir(self),
		Scale: sweepScale,
		// Several labs share the CPUs and start hundreds of clusters.
		SharedAPIServer: true,
		Logs:            filepath.Join(".cache", "crashsweep-logs"),
		Out:             os.Stdout,
	}
	r, err := crashsweep.Run(ctx, o)
	if ctx.Err() != nil {
		return r, errors.New("interrupted")
	}
	return r, err
}

func runCrashSweepCommand(ctx context.Context, o crashsweep.Options) error {
	r, err := runCrashSweep(ctx, o)
	fmt.Printf("%d crash points, %d etcd samples, %d violations\n", r.Points(), r.Looks, len(r.Violations()))
	if err != nil {
		return err
	}
	if v := r.Violations(); len(v) > 0 {
		return errors.New(strings.Join(v, "; "))
	}
	return nil
}
