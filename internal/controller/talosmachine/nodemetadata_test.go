package talosmachine

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// TestProviderSetsRestrictedLabelsAndTaints: Kubernetes keeps a machine from the labels that people want most, and from taints once its Node
// exists. They follow the declaration all the same, and nobody else's are touched.
func TestProviderSetsRestrictedLabelsAndTaints(t *testing.T) {
	const role = "node-role.kubernetes.io/worker"
	b := newConfigured(t, four[:1], []string{"w-1", "w-2"})
	b.change("w-1", func(m *v1alpha1.TalosMachine) {
		m.Spec.ForProvider.Node = v1alpha1.MachineNode{
			Labels: map[string]string{role: ""}, Taints: []corev1.Taint{{Key: "gpu", Effect: corev1.TaintEffectNoSchedule}},
		}
	})
	b.inSync("w-1")
	n := b.node("w-1")
	if _, ok := n.Labels[role]; !ok || len(n.Spec.Taints) != 1 {
		t.Errorf("labels %v, taints %v", n.Labels, n.Spec.Taints)
	}
	if strings.Contains(string(b.Machine("w-1").Active), role) {
		t.Error("the machine was given a label that Kubernetes refuses, and sets none of the others then")
	}
	b.change("w-1", func(m *v1alpha1.TalosMachine) { m.Spec.ForProvider.Node = v1alpha1.MachineNode{} })
	b.passUntil("w-1", func() bool { return len(b.node("w-1").Labels)+len(b.node("w-1").Spec.Taints) == 0 })
	b.inSync("w-1")
}

func TestLabelingSurvivesCrashes(t *testing.T) {
	const role = "node-role.kubernetes.io/worker"
	sweep{
		victim: "w-1",
		begin: func(t *testing.T) *bench {
			b := newConfigured(t, four[:1], []string{"w-1"})
			b.change("w-1", func(m *v1alpha1.TalosMachine) { m.Spec.ForProvider.Node.Labels = map[string]string{role: ""} })
			return b
		},
		finish: func(b *bench) { b.inSync("w-1") },
		check: func(b *bench) {
			if _, ok := b.node("w-1").Labels[role]; !ok {
				b.Violatedf("the Node has no role: %v", b.node("w-1").Labels)
			}
		},
	}.run(t)
}

// TestUnknownVersionContract: as long as it is not written down which Talos a cluster began with, nothing is generated for its machines, and they
// tell what they were generated for.
func TestUnknownVersionContract(t *testing.T) {
	b := newConfigured(t, four[:1], nil)
	b.bundle = b.bundle.WithHistory("")
	b.change("cp-1", func(m *v1alpha1.TalosMachine) {
		m.Spec.ForProvider.Node.Labels = map[string]string{"example.org/rack": "r1"}
	})
	for range 4 {
		b.pass("cp-1")
	}
	if got := b.get("cp-1").Status.AtProvider.Config.Contract; got != "v1.13" || len(b.sent()) > 0 {
		t.Errorf("contract %q, sent %q", got, b.sent())
	}
	b.wantReason("cp-1", v1alpha1.TypeConfigApplied, corev1.ConditionUnknown, reasons.ConfigUnknown)
	b.bundle = b.bundle.WithHistory("v1.13")
	b.inSync("cp-1")
}
