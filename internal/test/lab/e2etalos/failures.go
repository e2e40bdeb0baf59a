package e2etalos

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/watch"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// A failureWatch collects warning events and failure conditions. It uses watches, because a poll would miss a short failure.
type failureWatch struct {
	watches   []watch.Interface
	readers   sync.WaitGroup
	isStopped atomic.Bool

	mu   sync.Mutex
	seen []string
}

func (w *failureWatch) start(s *suite) func(context.Context) error {
	return func(ctx context.Context) error {
		kube, err := client.NewWithWatch(s.lab.Config(), client.Options{Scheme: s.kube.Scheme()})
		if err != nil {
			return err
		}
		for _, list := range []client.ObjectList{&corev1.EventList{}, &v1alpha1.TalosClusterList{}, &v1alpha1.TalosMachineList{}} {
			// The watch outlasts the check that starts it. Without a timeout, the API server would end it after 30 to 60 minutes.
			options := &client.ListOptions{Namespace: s.namespace, Raw: &metav1.ListOptions{TimeoutSeconds: new(int64(24 * 60 * 60))}}
			events, err := kube.Watch(context.WithoutCancel(ctx), list, options)
			if err != nil {
				return err
			}
			w.watches = append(w.watches, events)
			w.readers.Go(func() {
				for e := range events.ResultChan() {
					w.add(failuresOf(e.Object))
				}
				if !w.isStopped.Load() {
					w.add([]string{"a watch has ended early"})
				}
			})
		}
		return nil
	}
}

func (w *failureWatch) add(failures []string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.seen = append(w.seen, failures...)
}

func (w *failureWatch) stop(context.Context) error {
	w.isStopped.Store(true)
	for _, events := range w.watches {
		events.Stop()
	}
	w.readers.Wait()
	return nil
}

// check returns an error that lists the failures. It must follow stop.
func (w *failureWatch) check(context.Context) error {
	if len(w.seen) == 0 {
		return nil
	}
	slices.Sort(w.seen)
	return errors.New(strings.Join(slices.Compact(w.seen), "\n"))
}

func failuresOf(object runtime.Object) (failures []string) {
	var name string
	var conditions []xpv2.Condition
	switch o := object.(type) {
	case *corev1.Event:
		if o.Type == corev1.EventTypeWarning {
			return []string{fmt.Sprintf("%s has the warning %s: %s", o.InvolvedObject.Name, o.Reason, o.Message)}
		}
	case *v1alpha1.TalosCluster:
		name, conditions = o.Name, o.Status.Conditions
	case *v1alpha1.TalosMachine:
		name, conditions = o.Name, o.Status.Conditions
	}
	for _, c := range conditions {
		if isFailure(c) {
			failures = append(failures, fmt.Sprintf("%s has %s=%s %s: %s", name, c.Type, c.Status, c.Reason, c.Message))
		}
	}
	return failures
}

// isFailure reports whether a condition would make a user suspect that an installation has failed.
func isFailure(c xpv2.Condition) bool {
	return slices.Contains([]xpv2.ConditionReason{
		xpv2.ReasonReconcileError, reasons.Unreachable, reasons.MembershipUnknown, reasons.InstallStalled, reasons.ConfigRejected,
	}, c.Reason)
}
