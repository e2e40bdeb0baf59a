// Package shard has several replicas of the provider work at the same time, each on clusters of its own. It must never be what keeps a
// machine safe: while a cluster goes from one replica to another, both may take it for theirs, and its lock keeps them apart.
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

// A Shard is the clusters that one replica works on, with all that belongs to them. The zero Shard is all of them.
type Shard struct{ *part }

type part struct {
	selector labels.Selector
	// ring says who assigns clusters; nil if people do.
	ring *ring
	// namespaces take the place of labels, unless they are nil.
	namespaces *hashRange
	work       work
}

// Parse a selector of the labels of TalosClusters; empty selects all.
func Parse(selector string) (Shard, error) {
	if selector == "" {
		return Shard{}, nil
	}
	s, err := labels.Parse(selector)
	return Shard{&part{selector: s}}, err
}

// Suffix tells the leader election of this shard from that of others: each has a leader of its own.
func (s Shard) Suffix() string {
	if s.part == nil {
		return ""
	}
	const enough = 4 // bytes
	picks := s.selector.String()
	if s.namespaces != nil {
		picks = s.namespaces.selector()
	}
	sum := sha256.Sum256([]byte(picks))
	return "-" + hex.EncodeToString(sum[:enough])
}

// Only has a reconciler see what belongs to the clusters of the shard, and nothing else. Kind is an object of the kind that it is for.
func (s Shard) Only(kube client.Client, kind client.Object, next reconcile.Reconciler) reconcile.Reconciler {
	if s.part == nil {
		return next
	}
	return reconcile.Func(func(ctx context.Context, r reconcile.Request) (reconcile.Result, error) {
		o, ok := kind.DeepCopyObject().(client.Object)
		if !ok {
			return reconcile.Result{}, fmt.Errorf("%T is no object", kind)
		}
		if err := kube.Get(ctx, r.NamespacedName, o); err != nil {
			return reconcile.Result{}, client.IgnoreNotFound(err)
		}
		// It counts before it asks: whoever gives a cluster back sees this pass, or this pass sees that.
		defer s.work.begin(clusterOf(o))()
		ours, err := s.Has(ctx, kube, o)
		switch c, isCluster := o.(*v1alpha1.TalosCluster); {
		case err != nil:
			return reconcile.Result{}, err
		case ours:
			return next.Reconcile(ctx, r)
		case isCluster && s.ring.wantsBack(c):
			return s.giveBack(ctx, kube, c)
		}
		return s.letGo(o), nil
	})
}

// letGo forgets an object that is another replica's, and looks again where that may change without an event.
func (s Shard) letGo(o client.Object) reconcile.Result {
	if settled := s.work.leave(o); !settled || (s.ring != nil && clusterOf(o).Name == "") {
		return reconcile.Result{RequeueAfter: time.Minute}
	}
	return reconcile.Result{}
}

// Has reports whether an object belongs to a cluster of the shard. Somebody has to work on what belongs to none, such as a machine whose
// cluster is gone: its own labels or its namespace count then, and in a ring the first replica takes it.
func (s Shard) Has(ctx context.Context, kube client.Client, o client.Object) (bool, error) {
	return s.has(ctx, kube, o, func() (bool, error) { return s.ring.isFirst(ctx, kube) })
}

// has is Has for who knows whether this replica is the first of its ring, or can find out.
func (s Shard) has(ctx context.Context, kube client.Client, o client.Object, first func() (bool, error)) (bool, error) {
	if s.part == nil {
		return true, nil
	}
	if s.namespaces != nil {
		return s.namespaces.has(o.GetNamespace()), nil
	}
	c, isCluster := o.(*v1alpha1.TalosCluster)
	if key := clusterOf(o); !isCluster && key.Name != "" {
		c = &v1alpha1.TalosCluster{}
		err := kube.Get(ctx, key, c, client.UnsafeDisableDeepCopy)
		if client.IgnoreNotFound(err) != nil {
			return false, fmt.Errorf("cannot tell whose cluster %q is: %w", key.Name, err)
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

// Filter leaves those in a list that this replica works on.
func (s Shard) Filter(ctx context.Context, kube client.Client, l client.ObjectList) error {
	if s.part == nil {
		return nil
	}
	var kept []runtime.Object
	first := sync.OnceValues(func() (bool, error) { return s.ring.isFirst(ctx, kube) }) // It asks the API server.
	err := meta.EachListItem(l, func(item runtime.Object) error {
		o, ok := item.(client.Object)
		if !ok {
			return fmt.Errorf("%T is no object", item)
		}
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

// clusterOf is the cluster that an object belongs to, without a name if there is none.
func clusterOf(o client.Object) client.ObjectKey {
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
