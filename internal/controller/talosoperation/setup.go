// Package talosoperation reconciles TalosOperations, which are one-time actions that users request. It must never decide whether a
// machine may be disrupted, and it changes machines only through the disruption runner.
package talosoperation

import (
	"context"
	"fmt"

	"github.com/crossplane/crossplane-runtime/v2/pkg/resource"
	kerrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/controller/wiring"
	"github.com/maesh/provider-ichor/internal/kube/ratelimit"
	"github.com/maesh/provider-ichor/internal/kube/requeue"
	"github.com/maesh/provider-ichor/internal/kube/shard"
)

const name = "talosoperation." + v1alpha1.Group

// Setup adds the TalosOperation controller.
func Setup(mgr ctrl.Manager, o wiring.Options, d wiring.Dependencies) error {
	engine, err := wiring.NewEngine(mgr, mgr.GetClient(), o, d)
	if err != nil {
		return err
	}
	if err := mgr.Add(shutdownReporter{reader: mgr.GetAPIReader(), kube: mgr.GetClient(), clock: o.Clock, shard: o.Shard}); err != nil {
		return fmt.Errorf("cannot add a runnable of the %s controller: %w", v1alpha1.TalosOperationKind, err)
	}
	o.Shard.OnRelease(func(of client.Object) bool { return engine.Background.Leave(string(of.GetUID())) })
	hints := requeue.NewHints(o.Wait)
	r := &reconciler{
		kube: mgr.GetClient(), reader: mgr.GetAPIReader(), survey: d.Survey, cache: d.Survey.Cache(), locks: d.Locks, open: d.Open,
		snapshots: d.Snapshots, runner: engine.Runner, background: engine.Background,
		clock: o.Clock, wait: hints.Interval(), hints: hints, events: wiring.NewRecorder(mgr, o, name),
		migrator: wiring.NewMigrator(mgr.GetClient(), mgr.GetAPIReader(), o.Clock, requeue.NewHints(o.Wait)),
	}
	err = ctrl.NewControllerManagedBy(mgr).
		Named(name).
		WithOptions(o.Pace.Options(mgr.GetClient(), &v1alpha1.TalosOperation{}, o.ForControllerRuntime())).
		For(&v1alpha1.TalosOperation{}, builder.WithPredicates(resource.DesiredStateChanged())).
		// The checkpoint of a cluster covers its operations, and an idle cluster would not record them for half an hour.
		Watches(
			&v1alpha1.TalosOperation{},
			handler.EnqueueRequestsFromMapFunc(func(_ context.Context, of client.Object) []reconcile.Request {
				if op, ok := of.(*v1alpha1.TalosOperation); ok && op.Spec.Kind.Disturbs() {
					d.Idle.Wake(clusterOf(op))
				}
				return nil
			}),
			builder.WithPredicates(resource.DesiredStateChanged(), ratelimit.SkipInitialList()),
		).
		Watches(
			&v1alpha1.TalosMachine{},
			handler.EnqueueRequestsFromMapFunc(r.unfinishedOperations),
			builder.WithPredicates(resource.DesiredStateChanged(), ratelimit.SkipInitialList()),
		).
		// The labels of a cluster determine which replica runs its operations.
		Watches(
			&v1alpha1.TalosCluster{},
			handler.EnqueueRequestsFromMapFunc(r.unfinishedOperations),
			builder.WithPredicates(resource.DesiredStateChanged()),
		).
		Complete(r.inShard(o.Shard))
	if err != nil {
		return fmt.Errorf("cannot set up the %s controller: %w", v1alpha1.TalosOperationKind, err)
	}
	return d.States.WatchOperations(mgr, o.Pace.Options(mgr.GetClient(), &v1alpha1.TalosCluster{}, o.ForControllerRuntime()))
}

// inShard returns the reconciler for the operations of a shard. A deleted operation is in no shard, so every replica cancels its transfers.
func (r *reconciler) inShard(s shard.Shard) reconcile.Reconciler {
	own := s.Wrap(r.kube, &v1alpha1.TalosOperation{}, r)
	return reconcile.Func(func(ctx context.Context, req reconcile.Request) (reconcile.Result, error) {
		if kerrors.IsNotFound(r.kube.Get(ctx, req.NamespacedName, &v1alpha1.TalosOperation{})) {
			r.background.CancelOperation(req.Namespace, req.Name)
		}
		return own.Reconcile(ctx, req)
	})
}

// unfinishedOperations maps a TalosCluster or a TalosMachine to the unfinished operations of that cluster, which may be waiting for the
// control plane count to change.
func (r *reconciler) unfinishedOperations(ctx context.Context, o client.Object) []reconcile.Request {
	l := &v1alpha1.TalosOperationList{}
	if err := r.kube.List(ctx, l, client.InNamespace(o.GetNamespace())); err != nil {
		return nil // Unfinished operations are requeued periodically.
	}
	var requests []reconcile.Request
	for i := range l.Items {
		if op := &l.Items[i]; clusterOf(op) == shard.ClusterOf(o) && op.Status.FinishedAt == nil {
			requests = append(requests, reconcile.Request{NamespacedName: client.ObjectKeyFromObject(op)})
		}
	}
	return requests
}

func clusterOf(op *v1alpha1.TalosOperation) types.NamespacedName {
	return types.NamespacedName{Namespace: op.GetNamespace(), Name: op.Spec.ClusterRef.Name}
}
