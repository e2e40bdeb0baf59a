package spec

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	kubelet "k8s.io/kubelet/pkg/apis"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// Talos sets the labels, annotations and taints of a Node with the machine's own credentials. A control plane node can set all of them.
// Kubernetes does not allow a worker to set most labels under kubernetes.io and k8s.io, or to change taints after registration, so the
// provider sets those.

// ownedMetadata lists the labels and taints that the provider has set on a Node. It is stored as JSON in AnnotationNodeOwned.
type ownedMetadata struct {
	Labels []string `json:"labels,omitempty"`
	Taints []string `json:"taints,omitempty"`
}

// ImageTaint keeps workloads away from a Node until its machine runs the desired Talos image.
var ImageTaint = corev1.Taint{Key: v1alpha1.TaintOutdatedImage, Effect: corev1.TaintEffectNoSchedule}

// AwaitsImage reports whether a Node has ImageTaint.
func AwaitsImage(n *corev1.Node) bool { return slices.ContainsFunc(n.Spec.Taints, isImageTaint) }

func isImageTaint(t corev1.Taint) bool { return t.Key == v1alpha1.TaintOutdatedImage }

// Node returns the Node with the desired labels and taints, and reports whether it differs from the current Node.
func Node(m *v1alpha1.TalosMachine, n *corev1.Node) (*corev1.Node, bool) {
	if d := m.Spec.ForProvider.Node; len(d.Labels)+len(d.Taints) == 0 && n.GetAnnotations()[v1alpha1.AnnotationNodeOwned] == "" &&
		!AwaitsImage(n) {
		return n, false // Fast path: this is the common case, and every decision checks all Nodes.
	}
	var want, had ownedMetadata
	// The provider never writes an invalid annotation, so nothing is removed if it cannot be parsed.
	_ = json.Unmarshal([]byte(n.GetAnnotations()[v1alpha1.AnnotationNodeOwned]), &had)
	to := n.DeepCopy()
	if to.Labels == nil {
		to.Labels = map[string]string{}
	}
	for _, key := range had.Labels {
		delete(to.Labels, key)
	}
	to.Spec.Taints = slices.DeleteFunc(to.Spec.Taints, func(t corev1.Taint) bool {
		return isImageTaint(t) || slices.Contains(had.Taints, taintID(t))
	})
	if m.Spec.ForProvider.Role == v1alpha1.RoleWorker {
		for _, key := range slices.Sorted(maps.Keys(m.Spec.ForProvider.Node.Labels)) {
			if isRestrictedLabel(key) {
				want.Labels = append(want.Labels, key)
				to.Labels[key] = m.Spec.ForProvider.Node.Labels[key]
			}
		}
		for _, t := range m.Spec.ForProvider.Node.Taints {
			want.Taints = append(want.Taints, taintID(t))
			to.Spec.Taints = append(slices.DeleteFunc(to.Spec.Taints, func(o corev1.Taint) bool { return taintID(o) == taintID(t) }), t)
		}
	}
	recordOwned(to, want)
	return to, !maps.Equal(n.Labels, to.Labels) || !sameTaints(n.Spec.Taints, to.Spec.Taints) ||
		n.GetAnnotations()[v1alpha1.AnnotationNodeOwned] != to.GetAnnotations()[v1alpha1.AnnotationNodeOwned]
}

// recordOwned stores the owned labels and taints in the annotation of the Node.
func recordOwned(n *corev1.Node, set ownedMetadata) {
	delete(n.Annotations, v1alpha1.AnnotationNodeOwned)
	if len(set.Labels)+len(set.Taints) == 0 {
		return
	}
	text, _ := json.Marshal(set) // Encoding strings cannot fail.
	metav1.SetMetaDataAnnotation(&n.ObjectMeta, v1alpha1.AnnotationNodeOwned, string(text))
}

// taintID returns the key and the effect of a taint, which are unique on a Node.
func taintID(t corev1.Taint) string { return t.Key + ":" + string(t.Effect) }

// sameTaints compares two lists of taints. It ignores their order and TimeAdded, which are not part of the spec.
func sameTaints(a, b []corev1.Taint) bool {
	byID := func(a, b corev1.Taint) int { return strings.Compare(taintID(a), taintID(b)) }
	return slices.EqualFunc(slices.SortedFunc(slices.Values(a), byID), slices.SortedFunc(slices.Values(b), byID),
		func(a, b corev1.Taint) bool { return a.MatchTaint(&b) && a.Value == b.Value })
}

// isRestrictedLabel reports whether the NodeRestriction admission plugin prevents a kubelet from setting a label on its own Node.
func isRestrictedLabel(label string) bool {
	namespace, _, _ := strings.Cut(label, "/")
	under := func(domain string) bool { return namespace == domain || strings.HasSuffix(namespace, "."+domain) }
	return under(corev1.LabelNamespaceNodeRestriction) || ((under("kubernetes.io") || under("k8s.io")) && !kubelet.IsKubeletLabel(label))
}

// selfAssignableLabels returns the labels that a machine can set on its own Node.
func selfAssignableLabels(m *v1alpha1.TalosMachine) map[string]string {
	if m.Spec.ForProvider.Role != v1alpha1.RoleWorker {
		return m.Spec.ForProvider.Node.Labels
	}
	all := maps.Clone(m.Spec.ForProvider.Node.Labels)
	maps.DeleteFunc(all, func(key, _ string) bool { return isRestrictedLabel(key) })
	return all
}
