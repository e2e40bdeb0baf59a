//go:build slow

package crashsweep

import (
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
	for _, name := range Jobs() {
		if !slow.HasPart(t.Name() + "/" + name) {
			t.Errorf("no part runs the job %s", name)
		}
		t.Run(name, func(t *testing.T) {
			s := newSweep(Options{
				Jobs: []string{name}, Subnet: netip.MustParsePrefix(DefaultSubnet), Out: t.Output(),
				Lab: lab.Options{Root: ".", Bin: "bin", Logs: ".cache/kill-logs/" + name, Out: t.Output()},
			})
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
			defer func() {
				if err := s.stop(t.Failed()); err != nil {
					t.Error(err)
				}
			}()
			ctx := t.Context()
			check(t, s.start(ctx))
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
