// Package eviction determines which pods a drain must evict, and which of them block it. The survey, the drain and the CLI share it, so
// that they agree. It must never evict a pod.
package eviction

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/client-go/kubernetes"
	"k8s.io/kubectl/pkg/drain"
	"k8s.io/kubectl/pkg/util/podutils"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// Helper returns the drain helper of kubectl. It selects every pod except static pods and DaemonSet pods.
func Helper(ctx context.Context, k kubernetes.Interface) *drain.Helper {
	return &drain.Helper{
		Ctx: ctx, Client: k, Out: io.Discard, ErrOut: io.Discard, ChunkSize: 500,
		Force: true, DeleteEmptyDirData: true, IgnoreAllDaemonSets: true,
		GracePeriodSeconds: -1, // Use the grace period of each pod.
	}
}

// Pods returns the pods that must leave a Node before it is drained, sorted by name. cordonedAt is zero if the Node is not cordoned.
func Pods(ctx context.Context, k kubernetes.Interface, node string, cordonedAt time.Time, o Options) ([]corev1.Pod, error) {
	list, errs := Helper(ctx, k).GetPodsForDeletion(node)
	if len(errs) > 0 {
		return nil, errs[0]
	}
	returns := func(p corev1.Pod) bool { return isScheduledDespiteCordon(&p, cordonedAt) }
	pods, budgets := slices.DeleteFunc(list.Pods(), func(p corev1.Pod) bool { return o.skips(&p) }), &policyv1.PodDisruptionBudgetList{}
	if slices.ContainsFunc(pods, returns) {
		var err error
		if budgets, err = k.PolicyV1().PodDisruptionBudgets(metav1.NamespaceAll).List(ctx, metav1.ListOptions{}); err != nil {
			return nil, fmt.Errorf("cannot list PodDisruptionBudgets: %w", err)
		}
	}
	// A returning pod stays on the Node without an eviction, unless it is protected or its budget needs it.
	pods = slices.DeleteFunc(pods, func(p corev1.Pod) bool {
		return returns(p) && len(Protected([]corev1.Pod{p}, o)) == 0 && (!podutils.IsPodReady(&p) || BlockingBudget(&p, budgets.Items) == nil)
	})
	slices.SortFunc(pods, func(a, b corev1.Pod) int { return strings.Compare(Name(&a), Name(&b)) })
	return pods, nil
}

// Name returns the namespace and the name of a pod.
func Name(p *corev1.Pod) string { return fmt.Sprintf("%s/%s", p.GetNamespace(), p.GetName()) }

// CordonedAt returns when a Node was cordoned, or the zero time if it is not cordoned or the time is unknown. For a cordon of another tool,
// the time comes from the taint that the node lifecycle controller adds.
func CordonedAt(n *corev1.Node) time.Time {
	if !n.Spec.Unschedulable {
		return time.Time{}
	}
	if at, err := time.Parse(time.RFC3339, n.GetAnnotations()[v1alpha1.AnnotationCordonedAt]); err == nil {
		return at
	}
	for _, t := range n.Spec.Taints {
		if t.Key == corev1.TaintNodeUnschedulable && t.TimeAdded != nil {
			return t.TimeAdded.Time
		}
	}
	return time.Time{}
}

// TerminatedBy returns when the last grace period of the pods ends. It is zero if there is no pod, or if a pod is not terminating.
func TerminatedBy(pods []corev1.Pod) time.Time {
	var last time.Time
	for i := range pods {
		switch deadline := pods[i].GetDeletionTimestamp(); {
		case deadline == nil:
			return time.Time{}
		case deadline.After(last):
			last = deadline.Time
		}
	}
	return last
}

// isScheduledDespiteCordon reports whether a pod was created after the cordon, and tolerates it or bypasses the scheduler. Each replacement
// of such a pod would return, because the scheduler prefers the emptiest Node, and the drain would never end.
func isScheduledDespiteCordon(p *corev1.Pod, cordonedAt time.Time) bool {
	// The timestamps have one-second precision, so equal is ambiguous.
	if cordonedAt.IsZero() || !p.GetCreationTimestamp().After(cordonedAt) {
		return false
	}
	return bypassesScheduler(p) || slices.ContainsFunc(p.Spec.Tolerations, func(t corev1.Toleration) bool {
		matchesKey := t.Key == "" || t.Key == corev1.TaintNodeUnschedulable
		return matchesKey && t.Value == "" && (t.Effect == "" || t.Effect == corev1.TaintEffectNoSchedule)
	})
}

// bypassesScheduler reports whether the creator of a pod has set spec.nodeName. No field manager owns that field after a binding by the
// scheduler.
func bypassesScheduler(p *corev1.Pod) bool {
	return slices.ContainsFunc(p.GetManagedFields(), func(e metav1.ManagedFieldsEntry) bool {
		var fields map[string]map[string]any
		return e.FieldsV1 != nil && json.Unmarshal(e.FieldsV1.GetRawBytes(), &fields) == nil && fields["f:spec"]["f:nodeName"] != nil
	})
}

// PodsOn returns all pods on a Node.
func PodsOn(ctx context.Context, k kubernetes.Interface, node string) ([]corev1.Pod, error) {
	l, err := k.CoreV1().Pods("").List(ctx, metav1.ListOptions{FieldSelector: fields.OneTermEqualSelector("spec.nodeName", node).String()})
	if err != nil {
		return nil, fmt.Errorf("cannot list the pods on Node %q: %w", node, err)
	}
	return slices.DeleteFunc(l.Items, func(p corev1.Pod) bool { return p.Spec.NodeName != node }), nil
}

// ClaimsOf returns the names of the PersistentVolumeClaims that a pod uses. Kubernetes names the claim of an ephemeral volume after
// the pod and the volume.
func ClaimsOf(p *corev1.Pod) []string {
	var claims []string
	for _, v := range p.Spec.Volumes {
		switch {
		case v.PersistentVolumeClaim != nil:
			claims = append(claims, v.PersistentVolumeClaim.ClaimName)
		case v.Ephemeral != nil:
			claims = append(claims, p.GetName()+"-"+v.Name)
		}
	}
	return claims
}
