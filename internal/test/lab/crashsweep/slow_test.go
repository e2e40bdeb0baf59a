//go:build slow

package crashsweep

import (
	"context"
	"errors"
	"net/netip"
	"strings"
	"testing"

	"github.com/maesh/provider-ichor/internal/test/kit"
	"github.com/maesh/provider-ichor/internal/test/lab"
	"github.com/maesh/provider-ichor/internal/test/slow"
)

// TestKill runs each job in its own lab: once without a kill, and once for each fixed kill point. It needs the programs of make build.
func TestKill(t *testing.T) {
	t.Chdir(kit.Path())
	t.Run("path", testPath)
	for _, name := range Jobs() {
		if !slow.HasPart(t.Name() + "/" + name) {
			t.Errorf("no part runs the job %s", name)
		}
		t.Run(name, func(t *testing.T) {
			s := startSweep(t, name)
			j := s.newJob(name, Plain)
			check := func(t *testing.T, err error) {
				t.Helper()
				if len(j.Violations) > 0 {
					err = errors.Join(err, errors.New(strings.Join(j.Violations, "\n")))
				}
				if err != nil {
					t.Fatal(err)
				}
			}
			ctx := t.Context()
			reference, err := s.runJob(ctx, variant{}, j, killPoint{})
			check(t, err)
			for _, f := range fixedPoints(reference.writes) {
				if !t.Run(string(f), func(t *testing.T) { check(t, s.killAt(ctx, variant{}, j, f, reference.writes)) }) {
					return // The cluster is in an unknown state.
				}
			}
		})
	}
}

func startSweep(t *testing.T, job string) *sweep {
	t.Helper()
	s := newSweep(Options{
		Jobs: []string{job}, Subnet: netip.MustParsePrefix(DefaultSubnet), Out: t.Output(),
		Lab: lab.Options{Root: ".", Bin: "bin", Logs: ".cache/kill-logs/" + job, Out: t.Output()},
	})
	ctx, cancel := context.WithCancel(context.WithoutCancel(t.Context()))
	t.Cleanup(func() {
		defer cancel()
		if err := s.stop(t.Failed()); err != nil {
			t.Error(err)
		}
	})
	if err := s.start(ctx); err != nil {
		t.Fatal(err)
	}
	return s
}
