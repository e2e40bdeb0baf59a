package spec

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	kubelet "k8s.io/kubelet/pkg/apis"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// Talos sets the labels, annotations and taints of a Node with the rights of the machine. Those of a control plane suffice for all of
// them. Kubernetes keeps a worker from most labels under kubernetes.io and k8s.io, and from taints once its Node exists: these are for
// somebody else to set.

// ours names the labels and taints of a Node that were set for its machine. It is the value of AnnotationNodeOwned, in JSON.
type ours struct {
	Labels []string `json:"labels,omitempty"`
	Taints []string `json:"taints,omitempty"`
}

// Node returns a Node as it is declared, and whether that differs from what it is.
func Node(m *v1alpha1.TalosMachine, n *corev1.Node) (*corev1.Node, bool) {
	if d := m.Spec.ForProvider.Node; len(d.Labels)+len(d.Taints) == 0 && n.GetAnnotations()[v1alpha1.AnnotationNodeOwned] == "" {
		return n, false // Most Nodes are so, and each decision looks at all of them.
	}
	var want, had ours
	// What nobody can read was not written here, and nothing is taken away for it.
	_ = json.Unmarshal([]byte(n.GetAnnotations()[v1alpha1.AnnotationNodeOwned]), &had)
	to := n.DeepCopy()
	if to.Labels == nil {
		to.Labels = map[string]string{}
	}
	for _, key := range had.Labels {
		delete(to.Labels, key)
	}
	to.Spec.Taints = slices.DeleteFunc(to.Spec.Taints, func(t corev1.Taint) bool { return slices.Contains(had.Taints, idOf(t)) })
	if m.Spec.ForProvider.Role == v1alpha1.RoleWorker {
		for _, key := range slices.Sorted(maps.Keys(m.Spec.ForProvider.Node.Labels)) {
			if isRefused(key) {
				want.Labels = append(want.Labels, key)
				to.Labels[key] = m.Spec.ForProvider.Node.Labels[key]
			}
		}
		for _, t := range m.Spec.ForProvider.Node.Taints {
			want.Taints = append(want.Taints, idOf(t))
			to.Spec.Taints = append(slices.DeleteFunc(to.Spec.Taints, func(o corev1.Taint) bool { return idOf(o) == idOf(t) }), t)
		}
	}
	note(to, want)
	return to, !maps.Equal(n.Labels, to.Labels) || !sameTaints(n.Spec.Taints, to.Spec.Taints) ||
		n.GetAnnotations()[v1alpha1.AnnotationNodeOwned] != to.GetAnnotations()[v1alpha1.AnnotationNodeOwned]
}

// note writes down what was set.
func note(n *corev1.Node, set ours) {
	delete(n.Annotations, v1alpha1.AnnotationNodeOwned)
	if len(set.Labels)+len(set.Taints) == 0 {
		return
	}
	text, _ := json.Marshal(set) // Text can always be encoded.
	if n.Annotations == nil {
		n.Annotations = map[string]string{}
	}
	n.Annotations[v1alpha1.AnnotationNodeOwned] = string(text)
}

// idOf is what a Node has once: one taint for each key and effect.
func idOf(t corev1.Taint) string { return t.Key + ":" + string(t.Effect) }

// sameTaints compares what taints say. When they were added, and in which order, is nobody's declaration.
func sameTaints(a, b []corev1.Taint) bool {
	plain := func(all []corev1.Taint) []corev1.Taint {
		all = slices.Clone(all)
		for i := range all {
			all[i].TimeAdded = nil
		}
		slices.SortFunc(all, func(a, b corev1.Taint) int { return strings.Compare(idOf(a), idOf(b)) })
		return all
	}
	return equality.Semantic.DeepEqual(plain(a), plain(b))
}

// isRefused reports whether Kubernetes keeps a machine from a label of its own Node, as its admission plugin NodeRestriction does.
func isRefused(label string) bool {
	namespace, _, _ := strings.Cut(label, "/")
	under := func(domain string) bool { return namespace == domain || strings.HasSuffix(namespace, "."+domain) }
	return under(corev1.LabelNamespaceNodeRestriction) || ((under("kubernetes.io") || under("k8s.io")) && !kubelet.IsKubeletLabel(label))
}

// settable are the labels that a machine can set on its own Node.
func settable(m *v1alpha1.TalosMachine) map[string]string {
	if m.Spec.ForProvider.Role != v1alpha1.RoleWorker {
		return m.Spec.ForProvider.Node.Labels
	}
	all := maps.Clone(m.Spec.ForProvider.Node.Labels)
	maps.DeleteFunc(all, func(key, _ string) bool { return isRefused(key) })
	return all
}
