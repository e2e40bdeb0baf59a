package advice

import (
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/maesh/provider-ichor/apis/reasons"
	topologyv1 "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

func removalIs(name, reason string) func(*world) bool {
	return func(w *world) bool {
		return string(w.machine(name).GetCondition(v1alpha1.TypeRemoval).Reason) == reason
	}
}

// blockDrain starts a pod without a controller on the Node of a TalosMachine.
func (w *world) blockDrain(machine string) {
	w.run(w.machine(machine).Status.AtProvider.NodeName, "bare", func(p *corev1.Pod) { p.OwnerReferences = nil })
}

// TestRevertCancelsRemoval reverts each kind of edit while the drain is blocked. The machine must keep its object and its data, and the
// same edit must remove it afterwards.
func TestRevertCancelsRemoval(t *testing.T) {
	emptyLastPool := func(w *world) { w.topology.Spec.Pools[len(w.topology.Spec.Pools)-1].Replicas = new(0) }
	for name, tc := range map[string]struct {
		machine     string
		begin, edit func(*world)
	}{
		"Removals": {poolWorker, composing(1, unchanged, "cp-1"), func(w *world) { w.removals("w-1") }},
		"Unlisted": {poolWorker, composing(1, unchanged, "cp-1"), func(w *world) { unlist(&w.topology.Spec); w.removals("w-1") }},
		"Replicas": {poolWorker, composing(1, func(s *topologyv1.TalosTopologySpec) { s.Pools[0].Replicas = new(1) }, "cp-1"), emptyLastPool},
		"Spare": {poolWorker, func(w *world) {
			composing(1, func(s *topologyv1.TalosTopologySpec) { s.Pools[0].Replicas = new(1) }, "cp-1")(w)
			w.topology.Spec.Pools[0].Machines = append(w.topology.Spec.Pools[0].Machines, w.listed("w-2"))
		}, func(w *world) { w.removals("w-1") }},
		"NamedVM": {cluster + "-" + firstVM, withVM(func(*world, string) {}), func(w *world) { w.removals(firstVM) }},
		"Count": {cluster + "-cp-3", composing(3, unchanged, three...), func(w *world) {
			w.topology.Spec.ControlPlanes.Count = 1
			w.removals("cp-3", "cp-2")
		}},
		"Class": {cluster + "-" + firstVM, withVM(func(*world, string) {}), emptyLastPool},
		"Inventory": {cluster + "-rack-m-1", func(w *world) {
			composing(1, unchanged, "cp-1")(w)
			w.stock("rack", "m-1", true)
			w.stock("rack", "m-2", true)
			w.topology.Spec.Pools = append(w.topology.Spec.Pools,
				topologyv1.Pool{Name: "rack", Settings: settings(), Replicas: new(1), From: &topologyv1.Source{Inventory: "rack"}})
		}, emptyLastPool},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t)
			tc.begin(w)
			w.await("the machine has joined", ready(tc.machine))
			w.blockDrain(tc.machine)
			before, objects := w.topology.Spec.DeepCopy(), w.machineIDs()
			tc.edit(w)
			w.await("the drain is blocked", removalIs(tc.machine, reasons.DrainBlocked))
			isReplaced := len(w.machineIDs()) > len(objects) // The revert then removes the replacement.
			w.topology.Spec, w.Writes = *before, nil
			w.deletePod("bare")
			w.wait(24)
			if gone(tc.machine)(w) {
				t.Fatalf("the machine was removed:\n%s", w.state())
			}
			m := w.machine(tc.machine)
			isWipe := func(write string) bool {
				return (strings.Contains(write, "Reset") || strings.Contains(write, "LeaveEtcd")) && !isReplaced
			}
			if !slices.Equal(objects, w.machineIDs()) || !ready(tc.machine)(w) || !removalIs(tc.machine, "")(w) ||
				w.Node(m.Status.AtProvider.NodeName).Spec.Unschedulable || slices.ContainsFunc(w.Writes, isWipe) {
				t.Fatalf("the removal was not canceled:\n%s", w.state())
			}
			tc.edit(w)
			w.await("the machine is removed", gone(tc.machine))
		})
	}
}

// machineIDs returns the UID and the rejoin value of each TalosMachine.
func (w *world) machineIDs() (all []types.UID) {
	machines := &v1alpha1.TalosMachineList{}
	w.must(w.List(w.t.Context(), machines))
	for _, m := range machines.Items {
		all = append(all, m.UID, types.UID(m.Annotations[v1alpha1.AnnotationJoined]))
	}
	return all
}

func TestRevertAfterPointOfNoReturn(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	composing(1, func(s *topologyv1.TalosTopologySpec) { s.Removals = []string{"w-1"} }, "cp-1")(w)
	w.dies("w-1", resetting)
	w.removals()
	if w.wait(2); !strings.Contains(saysOf(topologyv1.TypeRemoval)(w), "finishes even if the spec is reverted") {
		t.Errorf("got the message %q", saysOf(topologyv1.TypeRemoval)(w))
	}
	w.wipe("w-1")
	w.await("the removal finishes", gone(poolWorker))
	w.await("the machine joins again", ready(poolWorker))
}

// withUnwipedCP2 replaces a dead control plane, up to the wait for its disk.
func withUnwipedCP2(w *world) {
	withDeadCP2(w)
	w.replaceListed("cp-2")
	w.await("cp-2 is replaced", func(w *world) bool { return healthyVoters(3)(w) && removalIs(cluster+"-cp-2", reasons.DiskNotWiped)(w) })
}

func TestUnwipedDiskBlocksNoWork(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	withUnwipedCP2(w)
	setWorkerEnv("new")(w)
	w.removals("cp-2", "w-1")
	w.await("w-1 is removed", gone(poolWorker))
	w.reboot("cp-2")
	w.await("cp-2 is wiped", func(w *world) bool { return gone(cluster+"-cp-2")(w) && w.box("cp-2").Stage == maintenance })
}

func rename(s *topologyv1.TalosTopologySpec) { s.Pools[0].Machines[0].Name = "w-b" }

var revertStories = []story{
	{
		name: "PreparingRemoval", told: readyOf(poolWorker), ends: gone(poolWorker),
		begin: func(w *world) {
			composing(1, unchanged, "cp-1")(w)
			w.blockDrain(poolWorker)
			w.removals("w-1")
		},
		ways: []follow{{words: "see the Removal condition for its progress", do: func(w *world, _ string) {
			w.await("the drain is blocked", removalIs(poolWorker, reasons.DrainBlocked))
			w.deletePod("bare")
		}}},
	},
	{
		name: "Prepared", told: removalOf("w-1"), ends: gone("w-1"),
		begin: func(w *world) {
			w.grown(1, "cp-1", "w-1")
			w.annotate("w-1", v1alpha1.AnnotationAllowDelete, "true")
			w.annotate("w-1", v1alpha1.AnnotationPrepareRemoval, "true")
		},
		ways: []follow{{words: "Resumes automatically when its TalosMachine is deleted", do: func(w *world, _ string) {
			if w.wait(4); w.box("w-1").Stage != running {
				w.t.Error("the machine was reset before the deletion")
			}
			w.kubectlDelete(w.machine("w-1"))
		}}},
	},
	{
		name: "ReturnedWithOldData", told: readyOf(cluster + "-cp-2"), ends: gone(cluster + "-cp-2"),
		begin: func(w *world) {
			withUnwipedCP2(w)
			w.acceptUnwipedDisks()
			w.await("cp-2 is removed", gone(cluster+"-cp-2"))
			w.reboot("cp-2")
			w.removals()
		},
		ways: []follow{
			{words: "To wipe it, add it to spec.removals of its topology", do: func(w *world, _ string) {
				w.removals("cp-2")
				w.await("cp-2 is wiped", gone(cluster+"-cp-2"))
				w.removals()
			}, ends: ready(cluster + "-cp-2")},
			{words: "or delete this TalosMachine", do: func(w *world, _ string) {
				w.topology = nil
				w.remove(cluster + "-cp-2")
			}},
		},
	},
	{
		name: "ReturnedDuringOtherWork", told: removalOf(cluster + "-cp-2"), ends: gone(cluster + "-cp-2"),
		begin: func(w *world) {
			withUnwipedCP2(w)
			w.blockDrain(cluster + "-cp-3")
			w.operate("weekly", v1alpha1.OperationReboot, func(s *v1alpha1.TalosOperationSpec) { s.Targets.Machines = []string{cluster + "-cp-3"} })
			w.await("cp-3 is cordoned", func(w *world) bool {
				return w.Node(w.machine(cluster + "-cp-3").Status.AtProvider.NodeName).Spec.Unschedulable
			})
			w.reboot("cp-2")
		},
		ways: []follow{{words: "Resumes automatically when that work has finished", do: func(w *world, _ string) { w.deletePod("bare") }}},
	},
	{
		name: "Renamed", begin: composing(1, rename, "cp-1"), told: saysOf(topologyv1.TypeValid), ends: valid,
		ways: []follow{
			{words: "list it under its previous name", do: func(w *world, _ string) { w.topology.Spec.Pools[0].Machines[0].Name = "w-1" }},
			{words: `add "w-1" to spec.removals`, do: func(w *world, _ string) { w.removals("w-1") }, ends: ready(cluster + "-w-b")},
		},
	},
	{
		name: "RenamedControlPlane", told: saysOf(topologyv1.TypeValid), ends: gone(cluster + "-cp-1"),
		begin: composing(1, func(s *topologyv1.TalosTopologySpec) {
			s.ControlPlanes.Machines[0].Name, s.Removals = "cp-b", []string{"cp-1"}
		}, "cp-1"),
		ways: []follow{{words: "list a spare machine as its replacement first", do: func(w *world, _ string) {
			w.topology.Spec.ControlPlanes.Machines = []topologyv1.Machine{w.listed("spare")}
		}}},
	},
}
