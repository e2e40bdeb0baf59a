package shard

import (
	"context"
	"fmt"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/kube/optimistic"
)

// A tracker tracks the active reconciles and release callbacks of this replica. A cluster may be released only when no work is in
// progress for it.
type tracker struct {
	mu         sync.Mutex
	reconciles map[client.ObjectKey]int
	callbacks  []func(client.Object) bool
}

// OnRelease registers a callback for objects that another replica owns. The callback must drop the cached state and watches of the
// object, and report whether all work for the object has finished.
func (s Shard) OnRelease(callback func(o client.Object) (settled bool)) {
	if s.part == nil {
		return
	}
	s.work.mu.Lock()
	defer s.work.mu.Unlock()
	s.work.callbacks = append(s.work.callbacks, callback)
}

// startReconcile counts an active reconcile for a cluster until the returned function is called.
func (w *tracker) startReconcile(cluster client.ObjectKey) (end func()) {
	w.add(cluster, 1)
	return func() { w.add(cluster, -1) }
}

func (w *tracker) add(cluster client.ObjectKey, n int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.reconciles == nil {
		w.reconciles = map[client.ObjectKey]int{}
	}
	if w.reconciles[cluster] += n; w.reconciles[cluster] == 0 {
		delete(w.reconciles, cluster)
	}
}

// release calls all release callbacks for an object and reports whether all work for the object has finished.
func (w *tracker) release(o client.Object) bool {
	w.mu.Lock()
	leaving := w.callbacks
	w.mu.Unlock()
	settled := true
	for _, callback := range leaving {
		settled = callback(o) && settled
	}
	return settled
}

// releaseCluster returns a cluster to the ring after all work for it has finished. Meanwhile, no new reconcile starts. Background calls
// run to completion, because an interrupted call would leave the next replica with an unknown outcome.
func (s Shard) releaseCluster(ctx context.Context, kube client.Client, c *v1alpha1.TalosCluster) (reconcile.Result, error) {
	key := client.ObjectKeyFromObject(c)
	s.work.mu.Lock()
	settled := s.work.reconciles[key] == 1 // Only the current reconcile is active.
	s.work.mu.Unlock()
	all, err := listClusterObjects(ctx, kube, key)
	if err != nil {
		return reconcile.Result{}, err
	}
	for _, o := range append(all, c) {
		settled = s.work.release(o) && settled
	}
	if !settled {
		return reconcile.Result{RequeueAfter: time.Second}, nil
	}
	released := c.DeepCopy()
	delete(released.Labels, labelShardPrefix+s.ring.name)
	delete(released.Labels, labelDrainPrefix+s.ring.name)
	err = optimistic.Patch(ctx, kube, c, released)
	if client.IgnoreNotFound(err) != nil {
		return reconcile.Result{}, fmt.Errorf("cannot release TalosCluster %q to ring %q: %w", key.Name, s.ring.name, err)
	}
	return reconcile.Result{}, nil
}

// listClusterObjects returns the machines and operations of a cluster. It ignores kinds that the API server does not serve.
func listClusterObjects(ctx context.Context, kube client.Client, cluster client.ObjectKey) ([]client.Object, error) {
	machines, operations := &v1alpha1.TalosMachineList{}, &v1alpha1.TalosOperationList{}
	for _, l := range []client.ObjectList{machines, operations} {
		err := kube.List(ctx, l, client.InNamespace(cluster.Namespace), client.UnsafeDisableDeepCopy)
		if err != nil && !meta.IsNoMatchError(err) {
			return nil, fmt.Errorf("cannot list the machines and operations of cluster %q: %w", cluster.Name, err)
		}
	}
	var all []client.Object
	for i := range machines.Items {
		if machines.Items[i].ClusterName() == cluster.Name {
			all = append(all, &machines.Items[i])
		}
	}
	for i := range operations.Items {
		if operations.Items[i].Spec.ClusterRef.Name == cluster.Name {
			all = append(all, &operations.Items[i])
		}
	}
	return all, nil
}
