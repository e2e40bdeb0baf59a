package demo

import (
	"context"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/maesh/provider-ichor/internal/test/lab/probe"
)

// checkNodes checks that the cluster has the given number of Nodes and that all of them are Ready.
func (d *Demo) checkNodes(ctx context.Context, want int) error {
	kube, err := d.workload(ctx)
	if err != nil {
		return err
	}
	return probe.NodesReady(ctx, kube, want)
}

// isDrained reports whether a Node is cordoned and has no evictable pods.
func isDrained(ctx context.Context, kube kubernetes.Interface, node string) (bool, error) {
	n, err := kube.CoreV1().Nodes().Get(ctx, node, metav1.GetOptions{})
	if err != nil {
		return false, err
	}
	pods, err := kube.CoreV1().Pods("").List(ctx, metav1.ListOptions{FieldSelector: "spec.nodeName=" + node})
	if err != nil {
		return false, err
	}
	for i := range pods.Items {
		if isEvictable(&pods.Items[i]) {
			return false, nil
		}
	}
	return n.Spec.Unschedulable, nil
}

// isEvictable reports whether a drain evicts a pod. A drain skips static pods and DaemonSet pods.
func isEvictable(p *corev1.Pod) bool {
	if _, static := p.Annotations[corev1.MirrorPodAnnotationKey]; static {
		return false
	}
	owner := metav1.GetControllerOf(p)
	return owner == nil || owner.Kind != "DaemonSet"
}
