// Package clusterstate publishes the state of each TalosCluster. It reads only the cache, so it must never wait for a machine.
//
// Each status update of the TalosCluster controller includes the state. The controllers here cover the remaining cases: that controller
// is waiting for a machine, an operation has changed, or time has passed.
package clusterstate

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"k8s.io/apimachinery/pkg/api/equality"
	kerrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/utils/clock"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/kube/ratelimit"
	"github.com/maesh/provider-ichor/internal/kube/requeue"
	"github.com/maesh/provider-ichor/internal/kube/shard"
	"github.com/maesh/provider-ichor/internal/metrics"
	"github.com/maesh/provider-ichor/internal/migrate"
	"github.com/maesh/provider-ichor/internal/state"
	"github.com/maesh/provider-ichor/internal/survey"
)

const (
	// headStart delays an event as if the cluster had this many more machines. A fast reconcile of the TalosCluster then publishes first,
	// which saves a write and a conflict.
	headStart = 500
	// recheck is the interval at which a state that depends on the time is decided again.
	recheck = 10 * time.Second
)

// A Publisher decides the state of clusters. It is safe for concurrent use.
type Publisher struct {
	Kube  client.Client
	Cache *survey.Cache
	Clock clock.PassiveClock
	Shard shard.Shard
	// Heartbeat is the value of status.heartbeat.
	Heartbeat string

	// hasOperations is false while the kind TalosOperation is not activated.
	hasOperations atomic.Bool
}

// Set updates the summary in the status of c, and the metrics that follow it.
func (p *Publisher) Set(ctx context.Context, c *v1alpha1.TalosCluster) (err error) {
	objects, operations := state.Cluster{TalosCluster: c}, &v1alpha1.TalosOperationList{}
	if objects.Machines, err = p.Cache.Machines(ctx, client.ObjectKeyFromObject(c)); err != nil {
		return err
	}
	if p.hasOperations.Load() {
		if err := p.Kube.List(ctx, operations, client.InNamespace(c.GetNamespace()), client.UnsafeDisableDeepCopy); err != nil {
			return fmt.Errorf("cannot list TalosOperations: %w", err)
		}
	}
	for i := range operations.Items {
		if o := &operations.Items[i]; o.Spec.ClusterRef.Name == c.GetName() {
			objects.Operations = append(objects.Operations, o)
		}
	}
	c.Status.Summary, c.Status.Heartbeat = objects.Summarize(p.Clock.Now()), p.Heartbeat
	c.Status.AtProvider.Promotion.HealthySince = objects.HealthySince(p.Clock.Now())
	if c.GetDeletionTimestamp() == nil { // A teardown deletes the metrics before its last status update.
		metrics.State(c.GetNamespace(), c.GetName(), string(c.Status.State), len(c.Status.AtProvider.OutOfService))
	}
	return nil
}

// Reconcile publishes the state of a cluster if it has changed.
func (p *Publisher) Reconcile(ctx context.Context, req reconcile.Request) (reconcile.Result, error) {
	c := &v1alpha1.TalosCluster{}
	if err := p.Kube.Get(ctx, req.NamespacedName, c); err != nil || len(c.Status.Conditions) == 0 {
		return reconcile.Result{}, client.IgnoreNotFound(err)
	}
	if _, err := migrate.Check(c); err != nil {
		return reconcile.Result{}, nil //nolint:nilerr // The TalosCluster controller reports the error.
	}
	before := c.Status.Summary
	err := p.Set(ctx, c)
	if err == nil && !equality.Semantic.DeepEqual(before, c.Status.Summary) {
		err = client.IgnoreNotFound(p.Kube.Status().Update(ctx, c))
	}
	switch {
	case kerrors.IsConflict(err):
		return reconcile.Result{RequeueAfter: requeue.Soon}, nil
	case err != nil || c.Status.State == v1alpha1.StateHealthy:
		return reconcile.Result{}, err
	}
	return reconcile.Result{RequeueAfter: recheck}, nil
}

// WatchMachines adds the controller for the events of clusters and machines.
func (p *Publisher) WatchMachines(mgr ctrl.Manager, o controller.Options) error {
	return p.watch(mgr, o, "state.taloscluster", &v1alpha1.TalosCluster{}, &v1alpha1.TalosMachine{})
}

// WatchOperations adds the controller for the events of operations.
func (p *Publisher) WatchOperations(mgr ctrl.Manager, o controller.Options) error {
	p.hasOperations.Store(true)
	return p.watch(mgr, o, "operationstate", &v1alpha1.TalosOperation{})
}

func (p *Publisher) watch(mgr ctrl.Manager, o controller.Options, name string, kinds ...client.Object) error {
	o.MaxConcurrentReconciles = 2 // These reconciles never wait for a machine, and each idle worker costs a stack.
	b := ctrl.NewControllerManagedBy(mgr).Named(name + "." + v1alpha1.Group).WithOptions(o)
	for _, kind := range kinds {
		b = b.Watches(kind, Events(p.Kube, headStart),
			builder.WithPredicates(ratelimit.SkipInitialList(), predicate.ResourceVersionChangedPredicate{}))
	}
	if err := b.Complete(p.Shard.Wrap(p.Kube, &v1alpha1.TalosCluster{}, p)); err != nil {
		return fmt.Errorf("cannot set up the controller for the state of clusters: %w", err)
	}
	return nil
}

// Events returns the handler that enqueues the cluster of an object. It coalesces the events of a large cluster. extra is added to
// the number of machines, which determines the delay.
func Events(cached client.Client, extra int) handler.EventHandler {
	return ratelimit.Coalesce(handler.EnqueueRequestsFromMapFunc(ClusterOf), func(ctx context.Context, r reconcile.Request) int {
		c := &v1alpha1.TalosCluster{}
		if cached.Get(ctx, r.NamespacedName, c, client.UnsafeDisableDeepCopy) != nil || c.Status.AtProvider.Rollout == nil {
			return extra
		}
		return extra + c.Status.AtProvider.Rollout.Machines
	})
}

// ClusterOf maps an object to the TalosCluster that it belongs to.
func ClusterOf(_ context.Context, o client.Object) []reconcile.Request {
	if key := shard.ClusterOf(o); key.Name != "" {
		return []reconcile.Request{{NamespacedName: key}}
	}
	return nil
}
