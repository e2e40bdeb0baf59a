package e2etalos

import (
	"context"
	"errors"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/maesh/provider-ichor/internal/test/lab/probe"
)

// workload returns a client of the guests' cluster that uses the published kubeconfig.
func (s *suite) workload(ctx context.Context) (*kubernetes.Clientset, error) {
	config, err := s.workloadConfig(ctx)
	if err != nil {
		return nil, err
	}
	return kubernetes.NewForConfig(config)
}

func (s *suite) workloadConfig(ctx context.Context) (*rest.Config, error) {
	kubeconfig, err := s.credential(ctx, "kubeconfig")
	if err != nil {
		return nil, err
	}
	return clientcmd.RESTConfigFromKubeConfig(kubeconfig)
}

// hasReadyDaemonSets is met when Flannel and kube-proxy have a running pod on each Node, or when the profile has neither.
func (s *suite) hasReadyDaemonSets(ctx context.Context) error {
	if s.profile != withPods {
		return nil
	}
	return errors.Join(s.hasReadyPods(metav1.NamespaceSystem, "k8s-app=flannel", len(s.guests))(ctx),
		s.hasReadyPods(metav1.NamespaceSystem, "k8s-app=kube-proxy", len(s.guests))(ctx))
}

// hasReadyPods is met when exactly this number of the selected pods is ready.
func (s *suite) hasReadyPods(namespace, selector string, want int) condition {
	return func(ctx context.Context) error {
		pods, err := s.pods(ctx, namespace, selector)
		ready := slices.DeleteFunc(pods, func(p corev1.Pod) bool { return !probe.Serves(&p) })
		return errors.Join(err, expect("the number of ready pods with "+selector, len(ready), want))
	}
}

func (s *suite) pods(ctx context.Context, namespace, selector string) ([]corev1.Pod, error) {
	c, err := s.workload(ctx)
	if err != nil {
		return nil, err
	}
	pods, err := c.CoreV1().Pods(namespace).List(ctx, metav1.ListOptions{LabelSelector: selector})
	if err != nil {
		return nil, err
	}
	return pods.Items, nil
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
