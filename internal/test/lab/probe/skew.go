package probe

import (
	"context"
	"fmt"
	"strings"

	"golang.org/x/mod/semver"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
)

// VersionSkew checks that no kubelet, controller manager or scheduler runs a newer Kubernetes version than an API server. It ignores API
// errors, because the caller polls.
func VersionSkew(ctx context.Context, kube kubernetes.Interface) error {
	nodes, err := kube.CoreV1().Nodes().List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil //nolint:nilerr // See above.
	}
	pods, err := kube.CoreV1().Pods(metav1.NamespaceSystem).List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil //nolint:nilerr // See above.
	}
	servers, clients := map[string]string{}, map[string]string{}
	for _, n := range nodes.Items {
		clients[n.Status.NodeInfo.KubeletVersion] = "the kubelet of " + n.Name
	}
	for _, p := range pods.Items {
		switch _, version, _ := strings.Cut(p.Spec.Containers[0].Image, ":"); {
		case strings.HasPrefix(p.Name, "kube-apiserver"):
			servers[version] = p.Name
		case strings.HasPrefix(p.Name, "kube-controller-manager"), strings.HasPrefix(p.Name, "kube-scheduler"):
			clients[version] = p.Name
		}
	}
	for newer, client := range clients {
		for older, server := range servers {
			if semver.Compare(newer, older) > 0 {
				return fmt.Errorf("%s runs %s, but %s runs %s", client, newer, server, older)
			}
		}
	}
	return nil
}
