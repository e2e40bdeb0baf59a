package advice

import (
	"strings"
	"testing"
	"time"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/kube/clusterlock"
	"github.com/maesh/provider-ichor/internal/talos"
)

// workflows start each workflow that disrupts cp-2 in a cluster of three control planes.
var workflows = map[string]func(w *world){
	"Reboot":     operationOnCP2(v1alpha1.OperationReboot),
	"Shutdown":   operationOnCP2(v1alpha1.OperationShutdown),
	"Defragment": operationOnCP2(v1alpha1.OperationDefragment),
	"Rollback": func(w *world) {
		w.box("cp-2").Earlier, w.box("cp-2").Talos = talosVersion, "v1.13.10"
		w.pause("rolling back")
		w.wait(8)
		operationOnCP2(v1alpha1.OperationRollback)(w)
	},
	"RotateCA":         func(w *world) { w.rotates("workflow", "Talos") },
	"LiveChange":       func(w *world) { w.relabel("cp-2", "a") },
	"RebootChange":     func(w *world) { w.patch("cp-2") },
	"TalosUpgrade":     func(w *world) { w.talos("v1.13.10") },
	"APIServerUpgrade": func(w *world) { w.kubernetes("v1.36.1") },
	"KubeletUpgrade": func(w *world) {
		w.kubernetes("v1.36.1")
		w.await("all API servers are upgraded", func(w *world) bool {
			return w.cluster().GetAnnotations()[v1alpha1.AnnotationKubelets] == "v1.36.1"
		})
	},
	"Removal": func(w *world) {
		w.add("cp-4")
		w.await("cp-4 has joined", ready("cp-4"))
		w.remove("cp-2")
	},
	"Reinstall": func(w *world) {
		w.wipe("cp-2")
		w.wait(2)
		operationOnCP2(v1alpha1.OperationReinstall)(w)
	},
	"Restore": func(w *world) {
		w.keepSnapshots(w.t.TempDir())
		w.operate("nightly", v1alpha1.OperationSnapshot, func(s *v1alpha1.TalosOperationSpec) { s.Targets = v1alpha1.OperationTargets{} })
		w.await("a snapshot is stored", succeeded("nightly"))
		name := w.operation("nightly").Status.Snapshot.Name
		w.restore("restore", func(r *v1alpha1.RestoreParameters) { r.Snapshot = name })
	},
}

func operationOnCP2(kind v1alpha1.OperationKind) func(w *world) {
	return func(w *world) {
		w.operate("workflow", kind, func(s *v1alpha1.TalosOperationSpec) { s.Targets.Machines = []string{"cp-2"} })
	}
}

// TestReplaceAtEveryStep turns cp-2 off permanently after each reconcile of a workflow, until the workflow has finished with cp-2. A user
// must be able to replace the machine, and nothing may keep the lock for it afterwards.
func TestReplaceAtEveryStep(t *testing.T) {
	for name, start := range workflows {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			reached := false
			for reconciles := 1; reconciles <= patience; reconciles++ {
				w := newWorld(t)
				w.grown(3, three...)
				start(w)
				w.wait(reconciles)
				switch isInProgress := w.isChangingCP2(); {
				case isInProgress:
					reached = true
					w.replaceDeadCP2()
				case reached:
					return
				}
			}
			if !reached {
				t.Error("the workflow did not reach cp-2")
			}
		})
	}
}

// lockInfo returns the state of the cluster lock, or nil if it is free.
func (w *world) lockInfo() *clusterlock.Info {
	lease := client.ObjectKey{Namespace: namespace, Name: clusterlock.LeaseName(cluster)}
	info, err := clusterlock.New(w, w, w.clock).Peek(w.t.Context(), lease)
	w.must(err)
	return info
}

// isChangingCP2 reports whether the lock is held for cp-2. An operation that waits for a machine that it shut down counts only until the
// machine is off.
func (w *world) isChangingCP2() bool {
	info := w.lockInfo()
	if op := w.operation("workflow"); op.Spec.Kind == v1alpha1.OperationReinstall && op.Status.Phase == v1alpha1.OperationRunning {
		return true // A reinstall holds the lock only while it removes the old etcd member.
	}
	return info != nil && w.box("cp-2").Down == "" && (info.Holder.Name == "cp-2" || info.Holder.Name == "restore" ||
		(info.Holder.Name == "workflow" && w.operation("workflow").Spec.Kind != v1alpha1.OperationRotateCA))
}

func (w *world) replaceDeadCP2() {
	w.t.Helper()
	silence(w.box("cp-2"))
	if w.Node("cp-2") != nil { // A removal deletes it.
		w.nodeReady("cp-2", corev1.ConditionUnknown)
	}
	w.wait(2)
	w.pause("")
	if w.operation("restore").GetName() != "" {
		w.finishRestoreWithoutCP2()
	}
	if w.machine("cp-4") == nil {
		w.add("cp-4")
		w.remove("cp-2")
	}
	if !gone("cp-2")(w) {
		w.giveUp("cp-2")
		w.await("cp-2 is out of etcd", func(w *world) bool {
			if m := w.machine("cp-2"); m != nil && m.GetCondition(v1alpha1.TypeRemoval).Reason == reasons.UnknownMembers {
				w.removeMemberIfAdvised(removalOf("cp-2")(w)) // The machine failed before the provider saw its new member ID.
			}
			return gone("cp-2")(w) || toldAnnotation.MatchString(removalOf("cp-2")(w))
		})
	}
	if !gone("cp-2")(w) {
		w.annotateAsTold(w.machine("cp-2"), removalOf("cp-2")(w))
	}
	w.await("cp-2 is replaced", func(w *world) bool { return gone("cp-2")(w) && ready("cp-4")(w) && w.isLockFreeOf("cp-2") })
}

// removeMemberIfAdvised removes the etcd member of cp-2 if a message has the command for it.
func (w *world) removeMemberIfAdvised(message string) {
	_, isListed := w.Members[w.box("cp-2").Member]
	if isListed && strings.Contains(message, "talosctl etcd remove-member") {
		w.etcdRemoveMember(w.memberOf("cp-2"))
	}
}

// isLockFreeOf reports whether the lock is held by neither the machine nor an operation. A CA rotation may continue.
func (w *world) isLockFreeOf(machine string) bool {
	info := w.lockInfo()
	return info == nil || (info.Holder.Name != machine && info.Holder.Kind != v1alpha1.TalosOperationKind) ||
		w.operation(info.Holder.Name).Spec.Kind == v1alpha1.OperationRotateCA
}

// finishRestoreWithoutCP2 follows the messages of a restore that waits for cp-2.
func (w *world) finishRestoreWithoutCP2() {
	w.t.Helper()
	says := func(words string) bool { return strings.Contains(saidBy("restore")(w), words) }
	w.await("the restore has ended or names a next step", func(w *world) bool {
		if says("spec.restore.lost") && len(w.operation("restore").Spec.Restore.Lost) == 0 {
			loses("cp-2")(w, "")
		}
		w.removeMemberIfAdvised(saidBy("restore")(w))
		return succeeded("restore")(w) || says("spec.cancel")
	})
	if !succeeded("restore")(w) {
		w.editOperation("restore", func(s *v1alpha1.TalosOperationSpec) { s.Cancel = true })
		w.restore("again", func(r *v1alpha1.RestoreParameters) { r.Lost = []string{"cp-2"} })
		w.await("the second restore has succeeded", succeeded("again"))
	}
}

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
		name: "TwoEtcdClusters", begin: splitEtcd, told: ofCluster(xpv2.TypeReady), ends: isClusterReady,
		ways: []follow{{
			words: "These machines have the old data: cp-2, cp-3. Reset all machines with old data at the same time",
			do: func(w *world, _ string) {
				for _, b := range []*box{w.box("cp-2"), w.box("cp-3")} {
					b.OldCluster, b.Stage = nil, wiping
				}
			},
		}},
	},
	{
		name: "NoSpace", begin: raiseNoSpace, told: ofCluster(xpv2.TypeReady), ends: isClusterReady,
		ways: []follow{{
			words: "create a TalosOperation of kind EtcdDefragment. When the cause is fixed, disarm the alarm: talosctl etcd alarm disarm",
			do: func(w *world, told string) {
				operationOnCP2(v1alpha1.OperationDefragment)(w)
				w.await("etcd is defragmented", succeeded("workflow"))
				disarm(w, told)
			},
		}},
	},
	{
		name:  "NoSpaceAfterDefragment",
		begin: func(w *world) { raiseNoSpace(w); operationOnCP2(v1alpha1.OperationDefragment)(w); w.wait(8) },
		told:  saidBy("workflow"), ends: isClusterReady,
		ways: []follow{{words: "disarm the alarm: talosctl etcd alarm disarm", do: disarm}},
	},
}
