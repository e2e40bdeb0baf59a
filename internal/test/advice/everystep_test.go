package advice

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/util/intstr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/kube/clusterlock"
)

// A workflow starts work that disrupts a machine.
type workflow func(w *world, machine string)

// machineWorkflows apply to both roles.
var machineWorkflows = map[string]workflow{
	"Reboot":   operationOn(v1alpha1.OperationReboot),
	"Shutdown": operationOn(v1alpha1.OperationShutdown),
	"Rollback": func(w *world, machine string) {
		w.box(machine).Earlier, w.box(machine).Talos = talosVersion, "v1.13.10"
		w.pause("rolling back")
		w.wait(8)
		operationOn(v1alpha1.OperationRollback)(w, machine)
	},
	"RotateCA":     func(w *world, _ string) { w.rotates("workflow", "Talos") },
	"LiveChange":   func(w *world, _ string) { w.patchAll("1") },
	"RebootChange": func(w *world, _ string) { w.patchCluster(perMachinePatch) },
	"TalosUpgrade": func(w *world, _ string) { w.talos("v1.13.10") },
	"KubeletUpgrade": func(w *world, _ string) {
		w.kubernetes("v1.36.1")
		w.await("all API servers are upgraded", func(w *world) bool {
			return w.cluster().GetAnnotations()[v1alpha1.AnnotationKubelets] == "v1.36.1"
		})
	},
	"Removal": func(w *world, machine string) {
		w.add(spareFor(machine))
		w.await("the spare machine has joined", ready(spareFor(machine)))
		w.remove(machine)
	},
	"Reinstall": func(w *world, machine string) {
		w.wipe(machine)
		w.wait(2)
		operationOn(v1alpha1.OperationReinstall)(w, machine)
	},
}

var controlPlaneWorkflows = map[string]workflow{
	"Defragment":       operationOn(v1alpha1.OperationDefragment),
	"APIServerUpgrade": func(w *world, _ string) { w.kubernetes("v1.36.1") },
	"Restore": func(w *world, _ string) {
		w.keepSnapshots(w.t.TempDir())
		w.operate("nightly", v1alpha1.OperationSnapshot, func(s *v1alpha1.TalosOperationSpec) { s.Targets = v1alpha1.OperationTargets{} })
		w.await("a snapshot is stored", succeeded("nightly"))
		name := w.operation("nightly").Status.Snapshot.Name
		w.restore("restore", func(r *v1alpha1.RestoreParameters) { r.Snapshot = name })
	},
}

var workerWorkflows = map[string]workflow{
	"Reset": operationOn(v1alpha1.OperationReset),
	"ConcurrentUpgrade": func(w *world, _ string) {
		w.add("w-3", "w-4")
		w.await("the workers have joined", ready("w-3", "w-4"))
		w.editCluster(func(c *v1alpha1.TalosCluster) {
			c.Spec.ForProvider.Rollout.MaxUnavailable = new(intstr.FromInt32(2))
		})
		w.talos("v1.13.10")
	},
}

func operationOn(kind v1alpha1.OperationKind) workflow {
	return func(w *world, machine string) {
		w.operate("workflow", kind, func(s *v1alpha1.TalosOperationSpec) { s.Targets.Machines = []string{machine} })
	}
}

func (w *world) patchCluster(patch v1alpha1.ClusterConfigPatch) {
	w.editCluster(func(c *v1alpha1.TalosCluster) {
		c.Generation++ // As a real API server counts.
		c.Spec.ForProvider.ConfigPatches = append(c.Spec.ForProvider.ConfigPatches, patch)
	})
}

func spareFor(machine string) string { return machine + "-spare" }

// TestReplaceAtEveryStep turns a machine off permanently after each reconcile of a workflow, until the workflow has finished with it. A user
// must be able to replace the machine. Nothing may keep the lock for it, and its unverified change must not reach another machine.
func TestReplaceAtEveryStep(t *testing.T) {
	for victim, role := range map[string]struct {
		count     int
		machines  []string
		workflows map[string]workflow
	}{
		"cp-2": {3, three, controlPlaneWorkflows},
		"w-2":  {1, []string{"cp-1", "w-1", "w-2", "w-5"}, workerWorkflows},
	} {
		all := maps.Clone(machineWorkflows)
		maps.Copy(all, role.workflows)
		for name, start := range all {
			t.Run(victim+"/"+name, func(t *testing.T) {
				t.Parallel()
				replaceAtEveryStep(t, victim, func(w *world) {
					w.grown(role.count, role.machines...)
					w.editCluster(func(c *v1alpha1.TalosCluster) { c.Spec.ForProvider.Rollout.AcceptDowntime = role.count == 1 })
					start(w, victim)
				})
			})
		}
	}
}

func replaceAtEveryStep(t *testing.T, victim string, start func(*world)) {
	t.Helper()
	for step := range patience {
		w := newWorld(t)
		start(w)
		w.await("the workflow has reached "+victim, func(w *world) bool { return w.isChanging(victim) })
		if w.wait(step); !w.isChanging(victim) {
			return
		}
		w.replaceDead(victim)
	}
}

// lockInfo returns the state of the cluster lock, or nil if it is free.
func (w *world) lockInfo() *clusterlock.Info {
	lease := client.ObjectKey{Namespace: namespace, Name: clusterlock.LeaseName(cluster)}
	info, err := clusterlock.New(w, w, w.clock).Peek(w.t.Context(), lease)
	w.must(err)
	return info
}

// isChanging reports whether the lock is held for a machine. An operation that waits for a machine that it shut down counts only until the
// machine is off.
func (w *world) isChanging(machine string) bool {
	info, op := w.lockInfo(), w.operation("workflow")
	if op.Spec.Kind == v1alpha1.OperationReinstall && op.Status.Phase == v1alpha1.OperationRunning {
		return true // A reinstall holds the lock only while it removes the old etcd member.
	}
	return info != nil && w.box(machine).Down == "" && (holds(info, machine) || holds(info, "restore") ||
		(holds(info, "workflow") && op.Spec.Kind != v1alpha1.OperationRotateCA))
}

func holds(info *clusterlock.Info, name string) bool {
	return info.Holder.Name == name || slices.ContainsFunc(info.Others, func(o clusterlock.Info) bool { return o.Holder.Name == name })
}

// hasOpenChange reports whether a machine has received a change whose outcome is unknown.
func (w *world) hasOpenChange(machine string) bool {
	record, err := w.machine(machine).ChangeRecord()
	w.must(err)
	return record.Phase().IsSent()
}

func (w *world) replaceDead(victim string) {
	w.t.Helper()
	w.losePower(w.box(victim))
	// A rotation continues without the machine. Concurrent workers finish the change that they have.
	sent, stops := map[string]int{}, w.hasOpenChange(victim) && w.operation("workflow").Spec.Kind != v1alpha1.OperationRotateCA
	for _, b := range w.Machines {
		if stops && !w.hasOpenChange(b.Name) {
			sent[b.Name] = w.changesSent(b.Name)
		}
	}
	w.wait(2)
	w.pause("")
	if w.operation("restore").GetName() != "" {
		w.finishRestoreWithoutCP2()
	}
	w.await(victim+" is removed", func(w *world) bool {
		w.followRemovalAdvice(victim)
		return gone(victim)(w)
	})
	if w.machine(spareFor(victim)) == nil { // No guard requires the replacement of a worker.
		w.add(spareFor(victim))
	}
	w.await(victim+" is replaced", func(w *world) bool { return ready(spareFor(victim))(w) && w.isLockFreeOf(victim) })
	if stops {
		w.wait(4)
	}
	for name, before := range sent {
		if w.changesSent(name) != before {
			w.t.Fatalf("%s received a change after %s had died with it:\n%s", name, victim, w.state())
		}
	}
}

// followRemovalAdvice deletes a TalosMachine, and does only what the refusal or its Removal condition says.
func (w *world) followRemovalAdvice(machine string) {
	m := w.machine(machine)
	if m == nil {
		return
	}
	told := removalOf(machine)(w)
	if m.GetDeletionTimestamp() == nil {
		w.kubectlDelete(m)
		told = w.refused
	}
	switch {
	case strings.Contains(told, "Approve a replacement") && w.machine(spareFor(machine)) == nil:
		w.add(spareFor(machine))
	case strings.Contains(told, "RemoveMember") && m.Spec.ForProvider.Unreachable.Policy != v1alpha1.UnreachableRemoveMember:
		w.giveUp(machine)
	case m.GetCondition(v1alpha1.TypeRemoval).Reason == reasons.UnknownMembers:
		w.removeMemberIfAdvised(told) // The machine failed before the provider saw its new member ID.
	case toldAnnotation.MatchString(told):
		w.annotateAsTold(m, told)
	}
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
	return info == nil || (!holds(info, machine) && info.Holder.Kind != v1alpha1.TalosOperationKind) ||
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
