package e2etalos

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/clientcmd"
)

// workload returns a client of the guests' cluster that uses the published kubeconfig.
func (s *suite) workload(ctx context.Context) (*kubernetes.Clientset, error) {
	kubeconfig, err := s.credential(ctx, "kubeconfig")
	if err != nil {
		return nil, err
	}
	config, err := clientcmd.RESTConfigFromKubeConfig(kubeconfig)
	if err != nil {
		return nil, fmt.Errorf("cannot parse the kubeconfig: %w", err)
	}
	return kubernetes.NewForConfig(config)
}

// hasNodes is met when exactly the named Nodes exist, and all of them are Ready and schedulable.
func (s *suite) hasNodes(want ...string) condition {
	return func(ctx context.Context) error {
		c, err := s.workload(ctx)
		if err != nil {
			return err
		}
		nodes, err := c.CoreV1().Nodes().List(ctx, metav1.ListOptions{})
		if err != nil {
			return err
		}
		var names []string
		for _, node := range nodes.Items {
			ready := slices.ContainsFunc(node.Status.Conditions, func(c corev1.NodeCondition) bool {
				return c.Type == corev1.NodeReady && c.Status == corev1.ConditionTrue
			})
			if !ready || node.Spec.Unschedulable {
				return fmt.Errorf("the Node %s is not Ready or is cordoned", node.Name)
			}
			names = append(names, node.Name)
		}
		return expect("the list of Nodes", fmt.Sprint(names), fmt.Sprint(want))
	}
}
