// Package truth compares the published state of each cluster with what its simulated machines do. It must never use the code that decides
// that state, or the conditions of a machine.
package truth

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
)

// A Watch takes a sample every second.
type Watch struct {
	probe.Watch

	fleet *lab.Fleet
	kube  client.Reader
	heard uint64

	mu      sync.Mutex
	checker checker
}

// Start starts a watch. Samples do not count while isStopped returns true, because a provider that does not run cannot publish a state.
func Start(ctx context.Context, fleet *lab.Fleet, kube client.Reader, isStopped func() bool) *Watch {
	w := &Watch{fleet: fleet, kube: kube}
	w.Watch = probe.Again(ctx, time.Second, func(ctx context.Context) {
		s, err := w.sample(ctx)
		w.mu.Lock()
		defer w.mu.Unlock()
		if err != nil || isStopped() {
			w.checker.excuse(time.Now())
			return
		}
		w.checker.see(s)
	})
	return w
}

// Result returns the number of samples of each state, and the contradictions so far.
func (w *Watch) Result() (map[v1alpha1.State]int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return maps.Clone(w.checker.seen), errors.Join(w.checker.found...)
}

func (w *Watch) sample(ctx context.Context) (s sample, err error) {
	clusters, machines, operations := &v1alpha1.TalosClusterList{}, &v1alpha1.TalosMachineList{}, &v1alpha1.TalosOperationList{}
	if err := errors.Join(w.kube.List(ctx, clusters), w.kube.List(ctx, machines), w.kube.List(ctx, operations)); err != nil {
		return s, err
	}
	s = sample{at: time.Now(), clusters: clusters.Items, machines: machines.Items, operations: operations.Items}
	if s.topologies, err = w.readTopologies(ctx); err != nil {
		return s, err
	}
	if s.fleet, err = w.fleet.Machines(ctx); err != nil {
		return s, err
	}
	if s.calls, err = w.fleet.RPCs(ctx, w.heard); len(s.calls) > 0 {
		w.heard = s.calls[len(s.calls)-1].Seq
	}
	s.calls = slices.DeleteFunc(s.calls, func(c lab.RPC) bool { return !c.Mutating })
	return s, err
}

// readTopologies returns the summaries of all topologies and claims, by the key of their cluster.
func (w *Watch) readTopologies(ctx context.Context) (map[client.ObjectKey]v1alpha1.Summary, error) {
	all := map[client.ObjectKey]v1alpha1.Summary{}
	for _, kind := range []string{topology.KindTopology, topology.KindClaim} {
		list := &unstructured.UnstructuredList{}
		list.SetGroupVersionKind(topology.SchemeGroupVersion.WithKind(kind + "List"))
		if err := w.kube.List(ctx, list); meta.IsNoMatchError(err) {
			break
		} else if err != nil {
			return nil, err
		}
		for _, u := range list.Items {
			var o struct {
				Status v1alpha1.Summary `json:"status"`
			}
			if err := runtime.DefaultUnstructuredConverter.FromUnstructured(u.Object, &o); err != nil {
				return nil, err
			}
			if u.GetDeletionTimestamp() == nil && u.GetAnnotations()["crossplane.io/paused"] != "true" { // Otherwise the function does not run.
				all[client.ObjectKeyFromObject(&u)] = o.Status
			}
		}
	}
	return all, nil
}
