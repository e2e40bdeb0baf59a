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

// A work is what this replica does for clusters. Whoever gives one back must know that nothing is done for it any more.
type work struct {
	mu      sync.Mutex
	passes  map[client.ObjectKey]int
	leaving []func(client.Object) bool
}

// Leaving has a controller let go of each object that is another replica's: of what it remembers of it, and of what it watches for it. It
// reports whether nothing is under way for the object any more.
func (s Shard) Leaving(letGo func(o client.Object) (settled bool)) {
	if s.part == nil {
		return
	}
	s.work.mu.Lock()
	defer s.work.mu.Unlock()
	s.work.leaving = append(s.work.leaving, letGo)
}

// begin a pass for a cluster, which lasts until it is ended.
func (w *work) begin(cluster client.ObjectKey) (end func()) {
	w.add(cluster, 1)
	return func() { w.add(cluster, -1) }
}

func (w *work) add(cluster client.ObjectKey, n int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.passes == nil {
		w.passes = map[client.ObjectKey]int{}
	}
	if w.passes[cluster] += n; w.passes[cluster] == 0 {
		delete(w.passes, cluster)
	}
}

// leave has every controller let go of an object, and reports whether nothing is under way for it any more.
func (w *work) leave(o client.Object) bool {
	w.mu.Lock()
	leaving := w.leaving
	w.mu.Unlock()
	settled := true
	for _, letGo := range leaving {
		settled = letGo(o) && settled
	}
	return settled
}

// giveBack tells the ring that this replica has nothing to do with a cluster any more, once that is so. No new pass begins meanwhile, and
// what runs in the background comes to its end: a call that is cut off leaves the next replica to find out what became of it.
func (s Shard) giveBack(ctx context.Context, kube client.Client, c *v1alpha1.TalosCluster) (reconcile.Result, error) {
	key := client.ObjectKeyFromObject(c)
	s.work.mu.Lock()
	settled := s.work.passes[key] == 1 // This one.
	s.work.mu.Unlock()
	all, err := belonging(ctx, kube, key)
	if err != nil {
		return reconcile.Result{}, err
	}
	for _, o := range append(all, c) {
		settled = s.work.leave(o) && settled
	}
	if !settled {
		return reconcile.Result{RequeueAfter: time.Second}, nil
	}
	released := c.DeepCopy()
	delete(released.Labels, labelShardPrefix+s.ring.name)
	delete(released.Labels, labelDrainPrefix+s.ring.name)
	err = optimistic.Patch(ctx, kube, c, released)
	if client.IgnoreNotFound(err) != nil {
		return reconcile.Result{}, fmt.Errorf("cannot give TalosCluster %q back to ring %q: %w", key.Name, s.ring.name, err)
	}
	return reconcile.Result{}, nil
}

// belonging are the machines and operations of a cluster. A kind that is not served has none.
func belonging(ctx context.Context, kube client.Client, cluster client.ObjectKey) ([]client.Object, error) {
	machines, operations := &v1alpha1.TalosMachineList{}, &v1alpha1.TalosOperationList{}
	for _, l := range []client.ObjectList{machines, operations} {
		err := kube.List(ctx, l, client.InNamespace(cluster.Namespace), client.UnsafeDisableDeepCopy)
		if err != nil && !meta.IsNoMatchError(err) {
			return nil, fmt.Errorf("cannot list what belongs to cluster %q: %w", cluster.Name, err)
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
