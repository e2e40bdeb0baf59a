//go:build slow

package faults

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/simulator"
)

func TestAllFaults(t *testing.T) { runCatalog(t, true) }

// TestThreeMinors: control planes that run three minor versions of Talos are one cluster, as in an estate that is upgraded over weeks. The
// one that was left behind skips no version, and is told the way.
func TestThreeMinors(t *testing.T) {
	w := newWorld(t)
	w.declareCluster(declared)
	w.declareTalos("v1.12.11")
	names := []string{"cp-1", "cp-2", "cp-3"}
	for _, name := range names {
		_, err := w.fleet.AddMachine(simulator.MachineSpec{Name: name, TalosVersion: "v1.12.11"})
		must(t, err)
		w.declare(name, v1alpha1.RoleControlPlane)
	}
	w.ready(names...)
	w.watchEtcd()
	w.run(names, "v1.12.11", "v1.12.11", "v1.12.11")

	w.mayChange("cp-3", false)
	w.declareTalos("v1.13.10")
	w.upgraded("cp-1", "v1.13.10")
	w.upgraded("cp-2", "v1.13.10")
	w.mayChange("cp-2", false)
	w.declareTalos("v1.14.1")
	w.upgraded("cp-1", "v1.14.1")
	w.run(names, "v1.14.1", "v1.13.10", "v1.12.11")

	w.mayChange("cp-3", true)
	w.eventually("cp-3 is told the way", func(ctx context.Context) error {
		m, err := w.machine(ctx, "cp-3")
		if err != nil {
			return err
		}
		if c := m.GetCondition(v1alpha1.TypeConfigApplied); c.Reason != reasons.ConfigRejected || !strings.Contains(c.Message, "v1.13") {
			return fmt.Errorf("it says %s: %s", c.Reason, c.Message)
		}
		return nil
	})
	w.declareTalos("v1.13.10")
	w.upgraded("cp-3", "v1.13.10")
	w.run(names, "v1.14.1", "v1.13.10", "v1.13.10")
	w.mayChange("cp-2", true)
	w.declareTalos("v1.14.1")
	for _, name := range names {
		w.upgraded(name, "v1.14.1")
	}
	w.run(names, "v1.14.1", "v1.14.1", "v1.14.1")
	w.checkInvariants()
}

// upgraded waits until a machine runs a version of Talos and works with what is declared.
func (w *world) upgraded(name, version string) {
	w.t.Helper()
	w.await(name+" runs Talos "+version, func() bool { return w.box(name).TalosVersion() == version })
	w.reconfigured(name)
}

// run wants machines to run these versions of Talos.
func (w *world) run(names []string, want ...string) {
	w.t.Helper()
	var got []string
	for _, name := range names {
		got = append(got, w.box(name).TalosVersion())
	}
	if !slices.Equal(got, want) {
		w.t.Fatalf("%q run %q, want %q", names, got, want)
	}
}
