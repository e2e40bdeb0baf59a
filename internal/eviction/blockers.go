package eviction

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/kubernetes"
	"k8s.io/kubectl/pkg/util/podutils"
	"k8s.io/utils/ptr"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// Preview describes the pods that would block the drain of a Node now. It changes nothing.
func Preview(ctx context.Context, k kubernetes.Interface, node string, o Options) ([]string, error) {
	pods, err := Pods(ctx, k, node, time.Time{}, o)
	if err != nil {
		return nil, fmt.Errorf("cannot list the pods of Node %q: %w", node, err)
	}
	budgets, err := k.PolicyV1().PodDisruptionBudgets(metav1.NamespaceAll).List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, fmt.Errorf("cannot list PodDisruptionBudgets: %w", err)
	}
	blockers := Protected(pods, o)
	for i := range pods {
		// The eviction API ignores budgets for pods that are pending or finished.
		p := &pods[i]
		b := BlockingBudget(p, budgets.Items)
		if b == nil || p.Status.Phase != corev1.PodRunning {
			continue
		}
		b.Message = cmp.Or(ExplainInstanceManager(ctx, k, p, pods), describeRelease(p), b.Message)
		blockers = append(blockers, b.String())
	}
	return blockers, nil
}

// describeRelease describes a budget that allows no disruption until the drain has started. It is empty for other pods.
func describeRelease(p *corev1.Pod) string {
	switch {
	case isInstanceManager(p):
		return "Longhorn removes after the cordon, unless the Node has the last healthy replica of a volume"
	case p.Labels["cnpg.io/instanceRole"] == "primary":
		return "CloudNativePG moves to another instance after the cordon, unless the database has no other ready instance"
	}
	return ""
}

// Protected describes the pods that the options do not allow to evict, because the pod or its local data would be lost.
func Protected(pods []corev1.Pod, o Options) []string {
	var unmanaged, withData, all []string
	for i := range pods {
		p := &pods[i]
		if p.Status.Phase == corev1.PodSucceeded || p.Status.Phase == corev1.PodFailed {
			continue
		}
		if !o.Force && metav1.GetControllerOf(p) == nil {
			unmanaged = append(unmanaged, Name(p))
		}
		if !o.DeleteEmptyDirData && slices.ContainsFunc(p.Spec.Volumes, func(v corev1.Volume) bool { return v.EmptyDir != nil }) {
			withData = append(withData, Name(p))
		}
	}
	if len(unmanaged) > 0 {
		all = append(all, "Pods without a controller (spec.forProvider.drain.force evicts them): "+strings.Join(unmanaged, ", "))
	}
	if len(withData) > 0 {
		all = append(all, "Pods with local storage (spec.forProvider.drain.deleteEmptyDirData evicts them): "+strings.Join(withData, ", "))
	}
	return all
}

// BlockingBudget describes the PodDisruptionBudget that allows no disruption of a pod, with the next step. It is nil if there is none.
func BlockingBudget(pod *corev1.Pod, budgets []policyv1.PodDisruptionBudget) *v1alpha1.DrainBlocker {
	var matching []*policyv1.PodDisruptionBudget
	for i := range budgets {
		s, err := metav1.LabelSelectorAsSelector(budgets[i].Spec.Selector)
		if err == nil && budgets[i].GetNamespace() == pod.GetNamespace() && s.Matches(labels.Set(pod.GetLabels())) {
			matching = append(matching, &budgets[i])
		}
	}
	if len(matching) == 0 || (len(matching) == 1 && matching[0].Status.DisruptionsAllowed > 0) {
		return nil
	}
	b := matching[0]
	blocker := &v1alpha1.DrainBlocker{Namespace: pod.GetNamespace(), Pod: pod.GetName(), Budget: b.GetName()}
	if len(matching) > 1 {
		blocker.Message = fmt.Sprintf(
			"overlaps with %q, and Kubernetes evicts no pod with two budgets: delete one of them",
			matching[1].GetName(),
		)
		blocker.Permanent = true
		return blocker
	}
	blocker.Permanent = !isOperated(pod, b) && b.Status.ExpectedPods > 0 && b.Status.DesiredHealthy >= b.Status.ExpectedPods
	blocker.Message = fmt.Sprintf("allows %d disruptions now (%d healthy, %d needed): %s",
		b.Status.DisruptionsAllowed, b.Status.CurrentHealthy, b.Status.DesiredHealthy, remediation(pod, b))
	return blocker
}

// remediation returns the next step for a pod that a budget protects. Storage and database operators use budgets to protect the last copy
// of data, so editing such a budget is unsafe.
func remediation(pod *corev1.Pod, b *policyv1.PodDisruptionBudget) string {
	if isOperated(pod, b) {
		return "an operator manages it, so do not edit the budget. Resumes automatically when the operator has another healthy replica"
	}
	advice := "run more replicas on other Nodes, or change the budget"
	if !podutils.IsPodReady(pod) && ptr.Deref(b.Spec.UnhealthyPodEvictionPolicy, "") != policyv1.AlwaysAllow {
		advice += ". The pod is not Ready: if the budget should only protect healthy pods, set its spec.unhealthyPodEvictionPolicy to " +
			"AlwaysAllow"
	}
	return advice
}

// isOperated reports whether an operator manages a pod or its budget.
func isOperated(pod *corev1.Pod, b *policyv1.PodDisruptionBudget) bool {
	owner := metav1.GetControllerOf(pod)
	isBuiltIn := owner == nil || slices.Contains([]string{"apps/v1", "batch/v1", "v1"}, owner.APIVersion)
	return !isBuiltIn || len(b.GetOwnerReferences()) > 0
}
