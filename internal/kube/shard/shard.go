// Package shard distributes clusters across concurrently active provider replicas. Machine safety must never depend on it. Two replicas
// may both claim a cluster during a handover, and only the cluster lock provides mutual exclusion.
package shard

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"sync"
	"time"

	kerrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// A Shard selects the clusters that one replica reconciles, including their machines and operations. The zero value selects all clusters.
type Shard struct{ *part }

type part struct {
	selector labels.Selector
	// ring assigns the clusters. It is nil if an administrator assigns them.
	ring *ring
	work tracker
}

// Parse returns the shard for a TalosCluster label selector. An empty selector selects all clusters.
func Parse(selector string) (Shard, error) {
	if selector == "" {
		return Shard{}, nil
	}
	s, err := labels.Parse(selector)
	return Shard{&part{selector: s}}, err
}

// Suffix returns the suffix of the leader election ID, so that each shard elects its own leader.
func (s Shard) Suffix() string {
	if s.part == nil {
		return ""
	}
	const enough = 4 // bytes
	sum := sha256.Sum256([]byte(s.selector.String()))
	return "-" + hex.EncodeToString(sum[:enough])
}

// Wrap returns a reconciler that calls next only for objects in the shard. The kind argument is an empty object of the reconciled type.
func (s Shard) Wrap(kube client.Client, kind client.Object, next reconcile.Reconciler) reconcile.Reconciler {
	if s.part == nil {
		return next
	}
	return reconcile.Func(func(ctx context.Context, r reconcile.Request) (reconcile.Result, error) {
		o, _ := kind.DeepCopyObject().(client.Object)
		if err := kube.Get(ctx, r.NamespacedName, o); err != nil {
			return reconcile.Result{}, client.IgnoreNotFound(err)
		}
		// Register the reconcile before checking ownership. Either a concurrent release sees this reconcile, or this reconcile sees the drain
		// label.
		defer s.work.startReconcile(ClusterOf(o))()
		ours, err := s.Has(ctx, kube, o)
		switch c, isCluster := o.(*v1alpha1.TalosCluster); {
		case err != nil:
			return reconcile.Result{}, err
		case ours:
			return next.Reconcile(ctx, r)
		case isCluster && s.ring.isDraining(c):
			return s.releaseCluster(ctx, kube, c)
		}
		return s.releaseObject(o), nil
	})
}

// releaseObject drops the local state of an object that another replica owns. It requeues the object if work is still in progress or if
// ownership can change without an event.
func (s Shard) releaseObject(o client.Object) reconcile.Result {
	if settled := s.work.release(o); !settled || (s.ring != nil && ClusterOf(o).Name == "") {
		return reconcile.Result{RequeueAfter: time.Minute}
	}
	return reconcile.Result{}
}

// Has reports whether an object belongs to a cluster in the shard. An object without a cluster, such as a machine whose cluster was
// deleted, is assigned by its own labels. In a ring, the first replica owns such objects.
func (s Shard) Has(ctx context.Context, kube client.Client, o client.Object) (bool, error) {
	return s.has(ctx, kube, o, func() (bool, error) { return s.ring.isFirst(ctx, kube) })
}

// has implements Has. The first function reports whether this replica is the first in its ring.
func (s Shard) has(ctx context.Context, kube client.Client, o client.Object, first func() (bool, error)) (bool, error) {
	if s.part == nil {
		return true, nil
	}
	c, isCluster := o.(*v1alpha1.TalosCluster)
	if key := ClusterOf(o); !isCluster && key.Name != "" {
		c = &v1alpha1.TalosCluster{}
		err := kube.Get(ctx, key, c, client.UnsafeDisableDeepCopy)
		if client.IgnoreNotFound(err) != nil {
			return false, fmt.Errorf("cannot determine the shard of cluster %q: %w", key.Name, err)
		}
		if kerrors.IsNotFound(err) {
			c = nil
		}
	}
	switch {
	case c != nil:
		return s.selector.Matches(labels.Set(c.GetLabels())), nil
	case s.ring != nil:
		return first()
	}
	return s.selector.Matches(labels.Set(o.GetLabels())), nil
}

// Filter removes the objects of other replicas from a list.
func (s Shard) Filter(ctx context.Context, kube client.Client, l client.ObjectList) error {
	if s.part == nil {
		return nil
	}
	var kept []runtime.Object
	first := sync.OnceValues(func() (bool, error) { return s.ring.isFirst(ctx, kube) }) // This queries the API server.
	err := meta.EachListItem(l, func(item runtime.Object) error {
		o, _ := item.(client.Object)
		ours, err := s.has(ctx, kube, o, first)
		if ours {
			kept = append(kept, item)
		}
		return err
	})
	if err != nil {
		return err
	}
	return meta.SetList(l, kept)
}

// ClusterOf returns the key of the cluster that an object belongs to. The name is empty if there is no cluster.
func ClusterOf(o client.Object) client.ObjectKey {
	key := client.ObjectKey{Namespace: o.GetNamespace()}
	switch o := o.(type) {
	case *v1alpha1.TalosCluster:
		key.Name = o.GetName()
	case *v1alpha1.TalosMachine:
		key.Name = o.ClusterName()
	case *v1alpha1.TalosOperation:
		key.Name = o.Spec.ClusterRef.Name
	}
	return key
}
