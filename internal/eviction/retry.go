package eviction

import (
	"context"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
)

// Next returns the pods whose eviction is requested now. Longhorn releases its instance manager only after its users have left.
func Next(ctx context.Context, k kubernetes.Interface, pods []corev1.Pod, o Options) []corev1.Pod {
	first := slices.DeleteFunc(slices.Clone(pods), func(p corev1.Pod) bool { return !slices.Contains(o.First, Name(&p)) })
	switch {
	case len(first) == 0:
		return pods
	case slices.ContainsFunc(first, func(p corev1.Pod) bool { return !isInstanceManager(&p) }):
		return first
	}
	return slices.DeleteFunc(slices.Clone(pods), func(p corev1.Pod) bool { return !isInstanceManager(&p) && !usesLonghorn(ctx, k, &p) })
}

// BlockersRemain reports whether a pod in o.First is still on a Node, and visibly cannot be evicted.
func BlockersRemain(ctx context.Context, k kubernetes.Interface, node string, o Options) (bool, error) {
	pods, err := Pods(ctx, k, node, time.Time{}, o)
	if err != nil {
		return false, fmt.Errorf("cannot list the pods of Node %q: %w", node, err)
	}
	pods = slices.DeleteFunc(pods, func(p corev1.Pod) bool { return !slices.Contains(o.First, Name(&p)) })
	if len(Protected(pods, o)) > 0 {
		return true, nil
	}
	for i := range pods {
		budgets, err := k.PolicyV1().PodDisruptionBudgets(pods[i].Namespace).List(ctx, metav1.ListOptions{})
		if err != nil {
			return false, fmt.Errorf("cannot list PodDisruptionBudgets: %w", err)
		}
		if pods[i].DeletionTimestamp != nil || BlockingBudget(&pods[i], budgets.Items) != nil {
			return true, nil
		}
	}
	return false, nil
}
