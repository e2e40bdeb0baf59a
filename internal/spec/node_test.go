package spec

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

func TestNode(t *testing.T) {
	const role, rack = "node-role.kubernetes.io/worker", "example.org/rack"
	taint := func(key, value string) corev1.Taint {
		return corev1.Taint{Key: key, Value: value, Effect: corev1.TaintEffectNoSchedule}
	}
	unreachable := corev1.Taint{Key: corev1.TaintNodeUnreachable, Effect: corev1.TaintEffectNoExecute, TimeAdded: &metav1.Time{}}
	node := func(labels map[string]string, owned string, taints ...corev1.Taint) *corev1.Node {
		n := &corev1.Node{Labels: labels, Annotations: map[string]string{}, Spec: corev1.NodeSpec{Taints: taints}}
		if owned != "" {
			n.Annotations[v1alpha1.AnnotationNodeOwned] = owned
		}
		return n
	}
	declared := v1alpha1.MachineNode{Labels: map[string]string{role: "", rack: "r1"}, Taints: []corev1.Taint{taint("gpu", "a")}}
	const both = `{"labels":["node-role.kubernetes.io/worker"],"taints":["gpu:NoSchedule"]}`
	cases := map[string]struct {
		reason string
		role   v1alpha1.MachineRole
		is     v1alpha1.MachineNode
		node   *corev1.Node
		want   *corev1.Node
		same   bool
	}{
		"New": {
			reason: "What the machine can set itself is left to it.",
			is:     declared,
			node:   node(map[string]string{"kubernetes.io/os": "linux"}, "", unreachable),
			want:   node(map[string]string{"kubernetes.io/os": "linux", role: ""}, both, unreachable, taint("gpu", "a")),
		},
		"Registered": {
			reason: "A Node that registered with its taint has to lose it, too, when it is not declared any more.",
			is:     declared,
			node:   node(map[string]string{role: ""}, "", taint("gpu", "a")),
			want:   node(map[string]string{role: ""}, both, taint("gpu", "a")),
		},
		"Same": {
			is:   declared,
			node: node(map[string]string{role: ""}, both, taint("gpu", "a"), unreachable),
			want: node(map[string]string{role: ""}, both, unreachable, taint("gpu", "a")), same: true,
		},
		"OtherValue": {
			is:   v1alpha1.MachineNode{Taints: []corev1.Taint{taint("gpu", "b")}},
			node: node(map[string]string{}, `{"taints":["gpu:NoSchedule"]}`, taint("gpu", "a")),
			want: node(map[string]string{}, `{"taints":["gpu:NoSchedule"]}`, taint("gpu", "b")),
		},
		"NotDeclaredAnyMore": {
			reason: "What somebody else has set stays.",
			node:   node(map[string]string{role: "", "node-role.kubernetes.io/db": ""}, both, taint("gpu", "a"), taint("theirs", "")),
			want:   node(map[string]string{"node-role.kubernetes.io/db": ""}, "", taint("theirs", "")),
		},
		"ControlPlane": {
			reason: "Its machine has the rights for all of it.",
			role:   v1alpha1.RoleControlPlane, is: declared,
			node: node(map[string]string{}, ""), want: node(map[string]string{}, ""), same: true,
		},
	}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			m := &v1alpha1.TalosMachine{}
			if m.Spec.ForProvider.Role, m.Spec.ForProvider.Node = tc.role, tc.is; tc.role == "" {
				m.Spec.ForProvider.Role = v1alpha1.RoleWorker
			}
			before := tc.node.DeepCopy()
			got, differs := Node(m, tc.node)
			if diff := cmp.Diff(tc.want, got); diff != "" || differs == tc.same {
				t.Errorf("\n%s\nNode(...) differs: %t; -want, +got:\n%s", tc.reason, differs, diff)
			}
			if diff := cmp.Diff(before, tc.node); diff != "" {
				t.Errorf("Node(...) changed its input: -before, +after:\n%s", diff)
			}
		})
	}
}

// TestIsRestrictedLabel has the labels that people ask for most.
func TestIsRestrictedLabel(t *testing.T) {
	for label, want := range map[string]bool{
		"node-role.kubernetes.io/worker":             true,
		"node-restriction.kubernetes.io/storage":     true,
		"x.node-restriction.kubernetes.io/storage":   true,
		"node.kubernetes.io/instance-type":           false,
		"topology.kubernetes.io/zone":                false,
		"topology.kubernetes.io/rack":                true,
		"example.org/rack":                           false,
		"rack":                                       false,
		"feature.node.kubernetes.io/pci-gpu.present": false,
	} {
		if got := isRestrictedLabel(label); got != want {
			t.Errorf("isRefused(%q) = %t, want %t", label, got, want)
		}
	}
}
