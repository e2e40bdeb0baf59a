package advice

import (
	"testing"
	"time"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/talos"
)

// dieInReboot lets cp-2 stay off after a Reboot operation for all control planes has taken it down.
func dieInReboot(w *world) {
	w.grown(3, three...)
	w.box("cp-2").StuckIn = rebooting
	w.operate("weekly", v1alpha1.OperationReboot, func(s *v1alpha1.TalosOperationSpec) { s.Targets.Machines = three })
	w.await("cp-2 reboots", func(w *world) bool { return w.box("cp-2").Stage == rebooting })
	silence(w.box("cp-2"))
}

func endedAs(operation string, phase v1alpha1.OperationPhase) func(w *world) bool {
	return func(w *world) bool { return w.operation(operation).Status.Phase == phase }
}

func TestCancelStopsWaitingForDeadMachine(t *testing.T) {
	w := newWorld(t)
	dieInReboot(w)
	w.editOperation("weekly", func(s *v1alpha1.TalosOperationSpec) { s.Cancel = true })
	w.await("the operation is cancelled", endedAs("weekly", v1alpha1.OperationCancelled))
	if w.lease() != nil || !w.Node("cp-2").Spec.Unschedulable {
		t.Errorf("want no lock and a cordoned Node:\n%s", w.state())
	}
	w.reboot("cp-2")
	w.await("cp-2 is uncordoned", func(w *world) bool { return !w.Node("cp-2").Spec.Unschedulable })
}

// replaceAfterFailedUpgrade replaces cp-2, which never returned from a Talos upgrade.
func replaceAfterFailedUpgrade(w *world) {
	w.grown(3, three...)
	w.box("cp-2").StuckIn = rebooting
	w.talos("v1.13.10")
	w.await("cp-2 reboots", func(w *world) bool { return w.box("cp-2").Stage == rebooting })
	silence(w.box("cp-2"))
	w.replace("cp-2", "cp-4")
	w.await("cp-2 is gone", gone("cp-2"))
	w.wait(12)
	if b := w.box("cp-3"); b.Talos != talosVersion || b.Next != "" {
		w.t.Fatalf("cp-3 received the version that cp-2 did not return from:\n%s", w.state())
	}
}

// installWithBlockedDrain lets w-1 install v1.13.10 while a budget blocks its drain.
func installWithBlockedDrain(w *world) {
	w.grown(1, "cp-1", "w-1")
	w.run("w-1", "web")
	w.budget = 1
	w.setPolicies("cp-1", xpv2.ManagementActionObserve)
	w.talos("v1.13.10")
	w.await("w-1 is cordoned", func(w *world) bool { return w.Node("w-1").Spec.Unschedulable })
}

func TestWithdrawnUpgradeIsNotBooted(t *testing.T) {
	w := newWorld(t)
	installWithBlockedDrain(w)
	w.talos(talosVersion)
	w.budget = 0
	w.await("w-1 is done", func(w *world) bool { return w.box("w-1").Boots > 0 && w.lease() == nil })
	record, err := w.machine("w-1").ChangeRecord()
	w.must(err)
	if b := w.box("w-1"); b.Talos != talosVersion || b.Next != "" || record.Change != "" {
		t.Errorf("w-1 runs %q, boots %q next, and has the record %+v", b.Talos, b.Next, record)
	}
}

// partialUpgrade upgrades both machines to v1.13.10 and then to v1.13.11, from which w-1 falls back.
func partialUpgrade(w *world) {
	upgrading(func(*box) {})(w)
	w.await("all are upgraded", func(w *world) bool { return runsTalos("cp-1")(w) && runsTalos("w-1")(w) })
	w.box("w-1").FallsBack = true
	w.talos("v1.13.11")
	w.await("w-1 has fallen back", rolledBackOf("w-1"))
	w.box("w-1").FallsBack, w.box("w-1").Earlier = false, "v1.13.11"
	w.pause("rolling back")
}

func TestRollbackOfPartialUpgrade(t *testing.T) {
	w := newWorld(t)
	partialUpgrade(w)
	if earlier := w.machine("w-1").Status.AtProvider.EarlierTalosVersion; earlier != "" {
		t.Errorf("w-1 reports the earlier version %s, which the failed upgrade has replaced", earlier)
	}
	w.operate("back", v1alpha1.OperationRollback, func(s *v1alpha1.TalosOperationSpec) { s.Targets.Machines = []string{"cp-1", "w-1"} })
	w.await("the rollback has succeeded", succeeded("back"))
	if cp, worker := w.box("cp-1").Talos, w.box("w-1").Talos; cp != "v1.13.10" || worker != "v1.13.10" {
		t.Errorf("cp-1 runs %s and w-1 runs %s, want v1.13.10", cp, worker)
	}
}

func TestSnapshotFromAnotherMember(t *testing.T) {
	w := newWorld(t)
	w.grown(3, three...)
	w.keepSnapshots(t.TempDir())
	w.box("cp-2").Denies, w.box("cp-3").Denies = "Snapshot", "Snapshot"
	w.operate("nightly", v1alpha1.OperationSnapshot, func(s *v1alpha1.TalosOperationSpec) { s.Targets = v1alpha1.OperationTargets{} })
	w.await("a snapshot is stored", succeeded("nightly"))
}

// splitEtcd makes cp-1 the only member of a new etcd cluster, while cp-2 and cp-3 continue with the old one.
func splitEtcd(w *world) {
	w.grown(3, three...)
	old := w.MemberList()
	w.box("cp-1").ReplaceEtcd()
	w.box("cp-2").OldCluster, w.box("cp-3").OldCluster = old, old
}

func raiseNoSpace(w *world) {
	w.grown(3, three...)
	w.Alarms = []talos.Alarm{{Member: w.box("cp-3").Member, Name: "NOSPACE"}}
}

func isClusterReady(w *world) bool {
	return w.cluster().GetCondition(xpv2.TypeReady).Status == corev1.ConditionTrue
}

func disarm(w *world, _ string) { w.Alarms = nil }

// recoveryStories cover machines and etcd members that fail during or after a workflow.
var recoveryStories = []story{
	{
		name: "DeadAfterReboot", begin: dieInReboot, told: saidBy("weekly"),
		ends: func(w *world) bool {
			return gone("cp-2")(w) && endedAs("weekly", v1alpha1.OperationFailed)(w) && w.box("cp-3").Boots == 0
		},
		ways: []follow{{words: "add a replacement and delete its TalosMachine, which ends this operation",
			do: func(w *world, _ string) { w.replace("cp-2", "cp-4") }}},
	},
	{
		name: "ReplacedAfterUpgrade", begin: replaceAfterFailedUpgrade, told: ofCluster(v1alpha1.TypeRolledOut), ends: runsTalos("cp-3"),
		ways: []follow{
			{words: "Correct the spec", do: func(w *world, _ string) { w.talos("v1.13.11") }},
			{words: "set the annotation ichor.maesh.dev/retry of TalosCluster prod to a new value", do: func(w *world, _ string) {
				w.retryRollout()
			}},
		},
	},
	{
		name: "WithdrawnWithUnknownInstall",
		begin: func(w *world) {
			installWithBlockedDrain(w)
			w.editMachine("w-1", func(m *v1alpha1.TalosMachine) { // As after a restart of the provider during the installation.
				record, err := m.ChangeRecord()
				w.must(err)
				record.Prepared, record.At = false, metav1.NewTime(w.clock.Now().Add(-2*time.Minute))
				w.must(m.SetChangeRecord(record))
			})
			w.talos(talosVersion)
			w.budget = 0
		},
		told: configOf("w-1"), ends: runsTalos("w-1"),
		ways: []follow{{words: "Restore that version in the spec to finish the upgrade", do: func(w *world, _ string) { w.talos("v1.13.10") }}},
	},
	{
		name: "TwoEtcdClusters", told: ofCluster(xpv2.TypeReady), ends: isClusterReady,
		begin: func(w *world) {
			splitEtcd(w)
			w.await("only the machines with old data are not ready", func(w *world) bool {
				return ready("cp-1")(w) && w.machine("cp-2").GetCondition(xpv2.TypeReady).Reason == reasons.EtcdSplit
			})
		},
		ways: []follow{{
			words: "These machines have the old data: cp-2, cp-3. Reset all machines with old data at the same time",
			do: func(w *world, _ string) {
				for _, b := range []*box{w.box("cp-2"), w.box("cp-3")} {
					b.Stage = wiping
				}
			},
		}},
	},
	{
		name: "NoSpace", begin: raiseNoSpace, told: ofCluster(xpv2.TypeReady), ends: isClusterReady,
		ways: []follow{{
			words: "create a TalosOperation of kind EtcdDefragment. When the cause is fixed, disarm the alarm: talosctl etcd alarm disarm",
			do: func(w *world, told string) {
				operationOn(v1alpha1.OperationDefragment)(w, "cp-2")
				w.await("etcd is defragmented", succeeded("workflow"))
				disarm(w, told)
			},
		}},
	},
	{
		name:  "NoSpaceAfterDefragment",
		begin: func(w *world) { raiseNoSpace(w); operationOn(v1alpha1.OperationDefragment)(w, "cp-2"); w.wait(8) },
		told:  saidBy("workflow"), ends: isClusterReady,
		ways: []follow{{words: "disarm the alarm: talosctl etcd alarm disarm", do: disarm}},
	},
}
