package advice

import (
	"context"
	"errors"
	"strings"

	corev1 "k8s.io/api/core/v1"
	kerrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/reasons"
	topologyv1 "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// read denies access to topologies if the provider lacks the role for them.
func (w *world) read(ctx context.Context, c client.WithWatch, key client.ObjectKey, o client.Object, opts ...client.GetOption) error {
	if w.hidesTopologies && o.GetObjectKind().GroupVersionKind().Kind == topologyv1.KindTopology {
		return kerrors.NewForbidden(schema.GroupResource{}, key.Name, errors.New("no role"))
	}
	return c.Get(ctx, key, o, opts...)
}

// hasState reports whether the cluster and its topology publish a state.
func hasState(want v1alpha1.State) func(*world) bool {
	return func(w *world) bool {
		status := w.told.GetDesired().GetComposite().GetResource().GetFields()["status"].GetStructValue().GetFields()
		return w.cluster().Status.State == want && status["state"].GetStringValue() == string(want)
	}
}

func isOut(name string) func(*world) bool {
	return func(w *world) bool {
		m := w.machine(name)
		return m.GetCondition(v1alpha1.TypeInService).Reason == reasons.OutOfService && w.isCordoned(m.Status.AtProvider.NodeName) &&
			hasState(v1alpha1.StateHealthy)(w)
	}
}

func (w *world) restorePower(name string) {
	w.box(name).Down = ""
	w.nodeReady(w.box(name).Hostname(), corev1.ConditionTrue)
}

func (w *world) setOutOfService(isOut bool) {
	w.topology.Spec.Pools[0].Machines[0].OutOfService = isOut
}

// patchTopology requests a change for all machines, and isPatched reports whether a machine runs it.
func (w *world) patchTopology() {
	patch := v1alpha1.ConfigPatch{Inline: `machine: {sysctls: {vm.swappiness: "7"}}`}
	w.topology.Spec.ConfigPatches = []v1alpha1.ClusterConfigPatch{{ConfigPatch: patch}}
}

func (w *world) isPatched(name string) bool { return w.runs(name, "vm.swappiness") }

// losing returns a topology in which a machine has lost power.
func losing(name string, count int) func(*world) {
	return func(w *world) {
		composing(count, unchanged, controlPlaneNames(count)...)(w)
		w.await("the topology is healthy", hasState(v1alpha1.StateHealthy))
		w.losePower(w.box(name))
		w.await("the topology is degraded", hasState(v1alpha1.StateDegraded))
	}
}

// serviceStories follow the advice about machines that have failed or are out of service, and check the published state.
var serviceStories = []story{
	{
		name: "WorkerLosesPower", begin: losing("w-1", 1), told: reachableOf(poolWorker), ends: hasState(v1alpha1.StateHealthy),
		ways: []follow{
			{words: "Check the power and the network of the machine", do: func(w *world, _ string) { w.restorePower("w-1") }},
			{words: "set spec.forProvider.outOfService", do: func(w *world, _ string) { w.setOutOfService(true) }, ends: isOut(poolWorker)},
			{words: "lost, remove it", do: func(w *world, _ string) { w.removals("w-1") }, ends: isLeaving(poolWorker)},
		},
	},
	{
		name: "VoterLosesPower", begin: losing("cp-3", 3), told: ofCluster(v1alpha1.TypeEtcdHealthy), ends: clusterHas(v1alpha1.TypeEtcdHealthy),
		ways: []follow{
			{words: "Bring the failed voter back online", do: func(w *world, _ string) { w.restorePower("cp-3") }},
			{words: "replace its machine", do: func(w *world, _ string) { w.replaceListed("cp-3") }},
		},
	},
	{
		name: "WorkerIsRepairedDuringRollout",
		begin: func(w *world) {
			composing(1, unchanged, "cp-1")(w)
			w.run(w.box("w-1").Hostname(), "web")
			w.setOutOfService(true)
			w.await("the worker is drained", func(w *world) bool { return isOut(poolWorker)(w) && w.evictions["web"] == 1 })
			w.losePower(w.box("w-1"))
			w.patchTopology()
			w.await("the rollout finishes", func(w *world) bool { return w.isPatched("cp-1") && isOut(poolWorker)(w) })
			w.restorePower("w-1")
			w.wait(3)
			w.expectNoChange("w-1")
		},
		told: condition(poolWorker, v1alpha1.TypeInService),
		ways: []follow{{words: "remove spec.forProvider.outOfService", do: func(w *world, _ string) { w.setOutOfService(false) }}},
		ends: func(w *world) bool {
			isBack := !w.isCordoned(w.box("w-1").Hostname())
			if isBack && !w.isPatched("w-1") {
				w.t.Error("the Node was uncordoned before the machine was up to date")
			}
			return isBack && hasState(v1alpha1.StateHealthy)(w)
		},
	},
	{
		name: "CordonedWorkerIsRepaired",
		begin: func(w *world) {
			composing(1, unchanged, "cp-1")(w)
			w.editNode(w.box("w-1").Hostname(), func(n *corev1.Node) { n.Spec.Unschedulable = true })
			w.setOutOfService(true)
			w.await("the worker is drained", isOut(poolWorker))
		},
		told: condition(poolWorker, v1alpha1.TypeInService),
		ways: []follow{{words: "remove spec.forProvider.outOfService", do: func(w *world, _ string) { w.setOutOfService(false) }}},
		ends: func(w *world) bool {
			return w.machine(poolWorker).GetCondition(v1alpha1.TypeInService).Reason == "" && w.isCordoned(w.box("w-1").Hostname())
		},
	},
	{
		name: "RotationWithMachineOutOfService",
		begin: rotating(func(w *world) {
			w.editMachine("w-1", func(m *v1alpha1.TalosMachine) { m.Spec.ForProvider.OutOfService = true })
		}),
		told: saidBy("authority"), ends: succeeded("authority"),
		ways: []follow{{words: "Remove its spec.forProvider.outOfService when it is repaired", do: func(w *world, _ string) {
			w.editMachine("w-1", func(m *v1alpha1.TalosMachine) { m.Spec.ForProvider.OutOfService = false })
		}}},
	},
	{
		name: "MachineNeverResponds", begin: declared(func(_ *world, b *box, _ *v1alpha1.TalosMachine) { silence(b) }),
		told: reachableOf("w-2"), ends: ready("w-2"),
		ways: []follow{{words: "Check that it runs Talos at spec.forProvider.address", do: func(w *world, _ string) { w.box("w-2").Down = "" }}},
	},
	{
		name: "NodeHasAnotherAddress",
		begin: func(w *world) {
			w.grown(1, "cp-1", "w-1")
			w.move("w-1")
			silence(w.box("other"))
			w.editNode("w-1", func(n *corev1.Node) {
				n.Status.Addresses = []corev1.NodeAddress{{Type: corev1.NodeInternalIP, Address: w.box("w-1").Address}}
			})
		},
		told: reachableOf("w-1"), ends: ready("w-1"),
		ways: []follow{{words: "correct spec.forProvider.address", do: func(w *world, _ string) { w.correctAddress("w-1") }}},
	},
	{
		name: "NoCNI",
		begin: func(w *world) {
			composing(1, unchanged, "cp-1")(w)
			for _, b := range w.Machines {
				n := w.Node(b.Hostname())
				n.Status.Conditions[0].Status, n.Status.Conditions[0].Message = corev1.ConditionFalse, "not ready: NetworkReady=false"
				w.must(w.Kube.Tracker().Update(nodes, n, ""))
			}
			w.await("the topology is blocked", hasState(v1alpha1.StateBlocked))
		},
		told: readyOf(poolWorker), ends: hasState(v1alpha1.StateHealthy),
		ways: []follow{{
			words: "use its kubeconfig to install one. Resumes automatically when the CNI runs on the Node",
			do: func(w *world, _ string) {
				w.restorePower("cp-1")
				w.restorePower("w-1")
			},
		}},
	},
	{
		name: "UnreadableTopology",
		begin: func(w *world) {
			composing(1, unchanged, "cp-1")(w)
			w.editCluster(func(c *v1alpha1.TalosCluster) {
				c.OwnerReferences = []metav1.OwnerReference{*metav1.NewControllerRef(w.topology, w.topology.GroupVersionKind())}
			})
			w.hidesTopologies = true
			w.patchTopology()
			w.await("the topology is blocked", hasState(v1alpha1.StateBlocked))
			w.expectNoChange("cp-1", "w-1")
		},
		told: configOf(cluster + "-cp-1"), ends: func(w *world) bool { return w.isPatched("w-1") },
		ways: []follow{{words: "Create the objects in topology-reader.yaml of the release", do: func(w *world, _ string) {
			w.hidesTopologies = false
		}}},
	},
	{
		name: "ControlPlanesShareFailureDomain",
		begin: func(w *world) {
			withEndpoint(nil)(w)
			w.editClass(func(s *classSpec) {
				s.FailureDomains = []string{"a", "b"}
				s.VM.Template = vmTemplate("${machine.failureDomain}")
			})
			w.growControlPlane(3)
			w.editClass(func(s *classSpec) { s.FailureDomains = append(s.FailureDomains, "c") })
		},
		told: vmsMessage, ends: func(w *world) bool { return len(w.vms) == 3 && hasRunningVMs(w) },
		ways: []follow{{words: "add one of them to spec.removals", do: func(w *world, told string) {
			w.removals(strings.TrimSuffix(strings.Fields(told)[3], ","))
		}}},
	},
}
