package demo

import (
	"context"
	"errors"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/maesh/provider-ichor/internal/test/lab/probe"
)

// A podWatch counts the ready pods of an application.
type podWatch struct {
	probe.Watch

	samples, fewest int
}

func watchPods(ctx context.Context, kube kubernetes.Interface, selector string) *podWatch {
	w := &podWatch{}
	w.Watch = probe.Again(ctx, probe.AskEvery, func(ctx context.Context) {
		pods, err := kube.CoreV1().Pods(namespace).List(ctx, metav1.ListOptions{LabelSelector: selector})
		if err == nil { // Other checks cover API availability.
			w.record(pods.Items)
		}
	})
	return w
}

// record counts the ready pods. Like a PodDisruptionBudget, it excludes terminating pods.
func (w *podWatch) record(pods []corev1.Pod) {
	serve := 0
	for i := range pods {
		if pods[i].DeletionTimestamp == nil && probe.Serves(&pods[i]) {
			serve++
		}
	}
	if w.samples == 0 || serve < w.fewest {
		w.fewest = serve
	}
	w.samples++
}

// verdict returns an error if fewer than want pods were ready in any sample. Stop the watch first.
func (w *podWatch) verdict(want int) error {
	if w.samples == 0 {
		return errors.New("the pods were never sampled")
	}
	if w.fewest < want {
		return fmt.Errorf("only %d pods were ready at one point, but the PodDisruptionBudget requires %d", w.fewest, want)
	}
	return nil
}
