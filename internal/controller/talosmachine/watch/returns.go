package watch

import (
	"context"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

const (
	// probeInterval is how often an unreachable machine is probed. Its reconciles back off to a minute.
	probeInterval = 2 * time.Second
	// probeRate limits the probes of all machines per second, because an outage can affect thousands.
	probeRate = 50
)

// AwaitReturn enqueues an unreachable machine as soon as a probe succeeds. It replaces an earlier probe of that machine.
func (w *Machines) AwaitReturn(mg *v1alpha1.TalosMachine, probe func(context.Context) error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.stopProbe(mg.GetUID()); w.base == nil {
		return
	}
	ctx, stop := context.WithCancel(w.base)
	w.probes[mg.GetUID()] = stop
	ref := &metav1.PartialObjectMetadata{Namespace: mg.GetNamespace(), Name: mg.GetName()}
	responds := func(ctx context.Context) (bool, error) {
		err := w.probeLimit.Wait(ctx)
		ctx, cancel := context.WithTimeout(ctx, probeInterval)
		defer cancel()
		return err == nil && probe(ctx) == nil, err
	}
	go func() {
		defer stop()
		if wait.PollUntilContextCancel(ctx, probeInterval, false, responds) == nil {
			enqueue(ctx, w.events, ref)
		}
	}()
}

// StopProbe ends the probe of a machine that has responded, or that is no longer expected to.
func (w *Machines) StopProbe(id types.UID) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.stopProbe(id)
}

func (w *Machines) stopProbe(id types.UID) {
	if stop := w.probes[id]; stop != nil {
		stop()
		delete(w.probes, id)
	}
}
