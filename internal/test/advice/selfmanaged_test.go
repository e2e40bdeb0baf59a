package advice

import (
	"strings"
	"testing"
	"time"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/maesh/provider-ichor/apis/reasons"
	topologyv1 "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

const moveCluster = "Move the cluster to another management cluster first"

// moveInside restarts the provider in the cluster that it manages.
func (w *world) moveInside() {
	w.t.Helper()
	w.managementCA = w.bundle.K8sCA()
	w.restart()
	w.await("the cluster is self-managed", func(w *world) bool { return w.cluster().Status.AtProvider.SelfManaged })
}

func moveOutside(w *world, _ string) {
	w.managementCA = nil
	w.restart()
	w.await("the cluster is not self-managed", func(w *world) bool {
		return w.cluster().GetCondition(v1alpha1.TypeSelfManaged).Reason == reasons.ProviderOutside
	})
}

func (w *world) editNode(name string, change func(*corev1.Node)) {
	w.t.Helper()
	n := w.Node(name).DeepCopy()
	change(n)
	_, err := w.Kube.CoreV1().Nodes().Update(w.t.Context(), n, metav1.UpdateOptions{})
	w.must(err)
}

func taintControlPlane(n *corev1.Node) {
	n.Spec.Taints = []corev1.Taint{{Key: "node-role.kubernetes.io/control-plane", Effect: corev1.TaintEffectNoSchedule}}
}

// onLastWorker returns a self-managed cluster in which only w-1 can run the provider, because w-2 is cordoned.
func onLastWorker(then func(w *world)) func(w *world) {
	return func(w *world) {
		w.grown(1, "cp-1", "w-1", "w-2")
		w.editNode("cp-1", taintControlPlane)
		w.editNode("w-2", func(n *corev1.Node) { n.Spec.Unschedulable = true })
		w.moveInside()
		then(w)
	}
}

func selfManagedTopology(w *world) {
	composing(1, func(*topologyv1.TalosTopologySpec) {}, "cp-1")(w)
	w.moveInside()
}

func acceptDowntime(w *world, _ string) {
	w.editCluster(func(c *v1alpha1.TalosCluster) { c.Spec.ForProvider.Rollout.AcceptDowntime = true })
}

var anotherNode = []follow{
	{words: "Add a worker without taints", do: func(w *world, _ string) { w.add("w-3") }},
	{words: "uncordon or repair a Node", do: func(w *world, _ string) { w.uncordon("w-2") }},
}

var selfManagedStories = []story{
	{
		name:  "SelfManagedTeardown",
		begin: func(w *world) { w.grown(1, "cp-1"); w.moveInside(); w.takeDown() },
		told:  refusal, ends: gone("cp-1"),
		ways: []follow{
			{words: moveCluster, do: moveOutside, ends: func(w *world) bool { return w.box("cp-1").Active == nil }},
			{
				words: "remove Delete from spec.managementPolicies of the TalosCluster",
				do:    func(w *world, _ string) { w.editCluster(func(c *v1alpha1.TalosCluster) { leaveAlone(c) }) },
				ends:  func(w *world) bool { return !w.get(&v1alpha1.TalosCluster{}, cluster) && w.box("cp-1").Active != nil },
			},
		},
	},
	{
		name: "SelfManagedTopology",
		begin: func(w *world) {
			selfManagedTopology(w)
			w.turn()
			w.allowTopology(v1alpha1.AnnotationAllowDelete + `: "true"`)
			if w.turn(); len(w.usages) != 1 {
				w.t.Fatal("the annotation has removed the deletion guard of a self-managed cluster")
			}
		},
		told: saysOf(topologyv1.TypeDeletionProtected), ends: func(w *world) bool { return len(w.usages) == 0 },
		ways: []follow{{words: moveCluster, do: moveOutside}},
	},
	{
		name: "PKINotSaved", begin: selfManagedTopology, told: saysOf(topologyv1.TypeSelfManaged),
		ends: func(w *world) bool {
			return w.cluster().GetCondition(v1alpha1.TypeSelfManaged).Reason == reasons.ProviderInside
		},
		ways: []follow{export},
	},
	{
		name: "LastProviderNodeRemoval", begin: onLastWorker(func(w *world) { w.remove("w-1") }),
		told: removalOf("w-1"), ends: gone("w-1"), ways: anotherNode,
	},
	{
		name:  "LastProviderNodeReboot",
		begin: onLastWorker(func(w *world) { w.reboots("reboot") }),
		told:  saidBy("reboot"),
		ends:  succeeded("reboot"),
		ways: append(
			[]follow{{words: "set spec.forProvider.rollout.acceptDowntime of the TalosCluster to true", do: acceptDowntime}},
			anotherNode...),
	},
	{
		name:  "SelfManagedRotation",
		begin: func(w *world) { w.grown(1, "cp-1"); w.moveInside(); w.rotates("inside", "Kubernetes") },
		told:  saidBy("inside"), ends: func(w *world) bool { return w.operation("outside").Status.Phase == v1alpha1.OperationRunning },
		ways: []follow{{words: moveCluster, do: func(w *world, told string) { moveOutside(w, told); w.rotates("outside", "Kubernetes") }}},
	},
	{
		name: "SelfManagedShutdown",
		begin: func(w *world) {
			w.grown(1, "cp-1")
			w.moveInside()
			w.operate("off", v1alpha1.OperationShutdown, func(s *v1alpha1.TalosOperationSpec) { s.Targets.Machines = []string{"cp-1"} })
		},
		told: refusal, ends: func(w *world) bool { return !w.get(&v1alpha1.TalosOperation{}, "off") },
		ways: []follow{{words: "Run talosctl shutdown instead"}},
	},
}

func TestTopologyRemovesLastWorkerAfterAnother(t *testing.T) {
	w := newWorld(t)
	selfManagedTopology(w)
	w.editNode(w.box("cp-1").Hostname(), taintControlPlane)
	w.removals("w-1")
	w.await("the removal is refused", func(w *world) bool { return strings.Contains(saysOf(topologyv1.TypeRemoval)(w), "Add a worker") })
	pool := &w.topology.Spec.Pools[0]
	pool.Machines = append(pool.Machines, w.listed("w-2"))
	w.await("w-1 is removed", func(w *world) bool { return w.box("w-1").Active == nil })
}

func TestNewWorkerOvertakesLastProviderNode(t *testing.T) {
	w := newWorld(t)
	onLastWorker(func(*world) {})(w)
	w.talos("v1.13.11")
	for _, name := range []string{"cp-1", "w-2"} {
		w.annotate(name, meta.AnnotationKeyReconciliationPaused, "true")
	}
	installed := w.AddUnconfigured("w-3")
	installed.SystemDisk = "/dev/sda"
	w.declare(installed)
	w.await("w-1 is upgraded", func(w *world) bool { return w.box("w-1").Talos == "v1.13.11" })
}

func TestOnlyNodeRebootsWithoutCordon(t *testing.T) {
	w := newWorld(t)
	w.grown(1, "cp-1")
	w.moveInside()
	acceptDowntime(w, "")
	w.talos("v1.13.11")
	w.await("cp-1 is upgraded", func(w *world) bool {
		if w.Node("cp-1").Spec.Unschedulable {
			t.Fatal("the only Node that can run the provider is cordoned")
		}
		return w.box("cp-1").Talos == "v1.13.11" && applied("cp-1")(w)
	})
}

func TestSelfManagedTeardownWithoutWebhook(t *testing.T) {
	w := newWorld(t)
	w.grown(1, "cp-1", "w-1")
	w.moveInside()
	w.unguarded = true
	w.takeDown()
	w.await("the teardown is refused", func(w *world) bool {
		return strings.Contains(w.cluster().GetCondition(v1alpha1.TypeRemoval).Message, moveCluster)
	})
	for range patience {
		w.turn()
	}
	if w.box("cp-1").Active == nil || w.box("w-1").Active == nil {
		t.Errorf("a machine was reset:\n%s", w.state())
	}
}

// TestTryDuringOutage stops the provider for the duration of some tries.
func TestTryDuringOutage(t *testing.T) {
	for name, tc := range map[string]struct {
		outages, tries int
		isBroken       bool
		want           v1alpha1.ConfigState
	}{
		"IsRepeated":            {outages: 1, tries: 2, want: v1alpha1.ConfigInSync},
		"IsRepeatedOnlyOnce":    {outages: 2, tries: 2, want: v1alpha1.ConfigReverted},
		"MonitoredFailureStops": {isBroken: true, tries: 1, want: v1alpha1.ConfigReverted},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t)
			w.grown(1, "cp-1")
			w.moveInside()
			b, tries := w.box("cp-1"), 0
			b.Fault = func(op string) (bool, error) {
				if op == "TryConfig" {
					tries++
				}
				return true, nil
			}
			if tc.isBroken {
				b.Firewalled = []byte("vm.swappiness")
			}
			w.patchAll("1")
			w.await("cp-1 tries the change", func(*world) bool { return b.IsTrying() })
			for range tc.outages {
				w.await("cp-1 tries the change", func(*world) bool { return b.IsTrying() })
				w.clock.Step(6 * time.Minute)
				w.Settle()
			}
			w.await("the change has ended", func(w *world) bool {
				m := &v1alpha1.TalosMachine{}
				return w.get(m, "cp-1") && m.Status.AtProvider.Config.State == tc.want
			})
			if tries != tc.tries {
				t.Errorf("got %d tries, want %d", tries, tc.tries)
			}
		})
	}
}
