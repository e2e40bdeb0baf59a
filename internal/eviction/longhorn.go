package eviction

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
)

// isInstanceManager reports whether a pod serves the Longhorn volumes of its Node. Its budget stays while any of them is attached there.
func isInstanceManager(p *corev1.Pod) bool {
	return p.Labels["longhorn.io/component"] == "instance-manager"
}

// ExplainInstanceManager returns why the budget of a pod can never open, or an empty string. evictable are the pods that the drain
// evicts. The result only improves a message, so failed reads are ignored.
func ExplainInstanceManager(ctx context.Context, k kubernetes.Interface, manager *corev1.Pod, evictable []corev1.Pod) string {
	if !isInstanceManager(manager) {
		return ""
	}
	pods, _ := PodsOn(ctx, k, manager.Spec.NodeName)
	for i := range pods {
		p := &pods[i]
		stays := p.Status.Phase == corev1.PodRunning && !slices.ContainsFunc(evictable, func(e corev1.Pod) bool { return Name(&e) == Name(p) })
		if stays && usesLonghorn(ctx, k, p) {
			return fmt.Sprintf("stays while a Longhorn volume is attached, and pod %s has one and is not evicted. Add the instance "+
				"manager to drain.skip.pods, so that the volume stops with the machine", Name(p))
		}
	}
	return ""
}

func usesLonghorn(ctx context.Context, k kubernetes.Interface, p *corev1.Pod) bool {
	return slices.ContainsFunc(ClaimsOf(p), func(claim string) bool { return isOnLonghorn(ctx, k, p.Namespace, claim) })
}

func isOnLonghorn(ctx context.Context, k kubernetes.Interface, namespace, claim string) bool {
	c, err := k.CoreV1().PersistentVolumeClaims(namespace).Get(ctx, claim, metav1.GetOptions{})
	if err != nil {
		return false
	}
	v, err := k.CoreV1().PersistentVolumes().Get(ctx, c.Spec.VolumeName, metav1.GetOptions{})
	return err == nil && v.Spec.CSI != nil && v.Spec.CSI.Driver == "driver.longhorn.io"
}
