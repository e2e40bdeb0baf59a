package advice

import (
	"strings"
	"testing"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

func (w *world) rollBackTo(operation, version string) {
	w.operate(operation, v1alpha1.OperationRollback, func(s *v1alpha1.TalosOperationSpec) {
		s.Targets.Machines, s.Rollback = []string{"cp-1"}, &v1alpha1.RollbackParameters{TalosVersion: version}
	})
}

var rollbackStories = []story{{
	name:  "RollbackToAnotherVersion",
	begin: func(w *world) { partialUpgrade(w); w.rollBackTo("back", talosVersion) },
	told:  saidBy("back"), ends: succeeded("again"),
	ways: []follow{{
		words: "Set spec.cancel of this operation to true, and create an operation without this machine or with that version",
		do: func(w *world, _ string) {
			w.editOperation("back", func(s *v1alpha1.TalosOperationSpec) { s.Cancel = true })
			w.turn()
			w.rollBackTo("again", "v1.13.10")
		},
	}},
}}

// TestSettingIsRemovedBeforeARollback follows "Roll back Talos" in docs/upgrades.md after a worker has stopped the rollout.
func TestSettingIsRemovedBeforeARollback(t *testing.T) {
	t.Parallel()
	const controlPlane, worker, setting = cluster + "-cp-1", cluster + "-w-1", "vm.swappiness"
	w := newWorld(t)
	composing(1, unchanged, "cp-1")(w)
	w.box("w-1").FallsBack = true
	spec := &w.topology.Spec
	spec.Rollout.AcceptDowntime, spec.Versions.Talos = true, "v1.13.10"
	spec.ConfigPatches = []v1alpha1.ClusterConfigPatch{{
		Scope: v1alpha1.PatchScopeControlPlane, Inline: "machine: {sysctls: {" + setting + ": '7'}}",
	}}
	w.await("w-1 has fallen back", func(w *world) bool { return rolledBackOf(worker)(w) && w.lease() == nil && w.runs("cp-1", setting) })

	spec.ConfigPatches = nil
	w.await("cp-1 waits for w-1", func(w *world) bool { return strings.Contains(configOf(controlPlane)(w), worker+" was unhealthy") })
	w.setPaused(w.machine(worker), true)
	w.await("the setting is removed", func(w *world) bool { return !w.runs("cp-1", setting) && applied(controlPlane)(w) })
	w.setPaused(w.machine(worker), false)

	spec.Rollout.Paused = "rolling back"
	w.operate("back", v1alpha1.OperationRollback, func(s *v1alpha1.TalosOperationSpec) {
		s.Targets.Machines, s.Rollback = []string{controlPlane, worker}, &v1alpha1.RollbackParameters{TalosVersion: talosVersion}
	})
	w.await("the rollback has succeeded", succeeded("back"))
	spec.Rollout.Paused, spec.Versions.Talos = "", talosVersion
	w.await("both machines match the spec", func(w *world) bool { return applied(controlPlane)(w) && applied(worker)(w) })
	if got, boots := w.box("cp-1").Talos, w.box("w-1").Boots; got != talosVersion || boots != 1 {
		t.Errorf("cp-1 runs %s and w-1 rebooted %d times, want %s and 1", got, boots, talosVersion)
	}
}
