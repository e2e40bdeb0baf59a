//go:build slow

package faults

import (
	"context"
	"errors"
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
	"github.com/maesh/provider-ichor/internal/test/simulator"
)

func TestAllFaults(t *testing.T) { runCatalog(t, true) }

// TestPathWaitsForAllMachines checks that a machine that cannot be changed stops a path before it would be two minor versions behind.
func TestPathWaitsForAllMachines(t *testing.T) {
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
	w.declareTalos("v1.14.1")
	w.upgraded("cp-1", "v1.13.9")
	w.upgraded("cp-2", "v1.13.9")
	w.eventually("the cluster names cp-3", func(ctx context.Context) error {
		c, err := w.cluster(ctx)
		if err != nil {
			return err
		}
		return errors.Join(probe.RolledOut(c, corev1.ConditionFalse, reasons.PathBlocked),
			probe.ContainsAll(c.GetCondition(v1alpha1.TypeRolledOut).Message, "cp-3"))
	})
	w.run(names, "v1.13.9", "v1.13.9", "v1.12.11")

	w.mayChange("cp-3", true)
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
