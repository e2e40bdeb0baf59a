package probe

import (
	"context"
	"fmt"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
)

// VersionSkew checks that no kubelet, controller manager or scheduler runs the next Kubernetes version before all API servers do. It
// ignores API errors, because the caller polls.
func VersionSkew(ctx context.Context, kube kubernetes.Interface, next string) error {
	nodes, err := kube.CoreV1().Nodes().List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil //nolint:nilerr // See above.
	}
	pods, err := kube.CoreV1().Pods(metav1.NamespaceSystem).List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil //nolint:nilerr // See above.
	}
	var oldServers, newClients []string
	for _, n := range nodes.Items {
		if n.Status.NodeInfo.KubeletVersion == next {
			newClients = append(newClients, "the kubelet of "+n.Name)
		}
	}
	for _, p := range pods.Items {
		switch isNew := strings.HasSuffix(p.Spec.Containers[0].Image, ":"+next); {
		case !isNew && strings.HasPrefix(p.Name, "kube-apiserver"):
			oldServers = append(oldServers, p.Name)
		case isNew && (strings.HasPrefix(p.Name, "kube-controller-manager") || strings.HasPrefix(p.Name, "kube-scheduler")):
			newClients = append(newClients, p.Name)
		}
	}
	if len(oldServers) > 0 && len(newClients) > 0 {
		return fmt.Errorf("%s runs %s, but %s does not", newClients[0], next, oldServers[0])
	}
	return nil
}
