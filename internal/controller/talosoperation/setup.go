// Package talosoperation adapts the kind TalosOperation to survey, decide and act: what people ask for once. It must never decide whether a
// machine may be disturbed, nor send it anything but through the one runner of all disruptions.
package talosoperation

import (
	"context"
	"fmt"
	"time"

	"github.com/crossplane/crossplane-runtime/v2/pkg/controller"
	"github.com/crossplane/crossplane-runtime/v2/pkg/event"
	"github.com/crossplane/crossplane-runtime/v2/pkg/resource"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/clock"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/act"
	"github.com/maesh/provider-ichor/internal/disruption"
	"github.com/maesh/provider-ichor/internal/kube/ratelimit"
	"github.com/maesh/provider-ichor/internal/kube/requeue"
	"github.com/maesh/provider-ichor/internal/kube/shard"
	"github.com/maesh/provider-ichor/internal/talos/machineconfig"
)

const name = "talosoperation." + v1alpha1.Group

// Clients open the machines of one cluster.
type Clients interface {
	act.Clients
	// Drain is what a drain may do where a machine does not say.
	Drain() v1alpha1.MachineDrain
	// Bundle is the PKI of the cluster; nil if the provider does not have it.
	Bundle() *machineconfig.Bundle
	// GivenCredentials reports whether machines are reached with credentials that a person gave.
	GivenCredentials() bool
	// TakenOn returns an error unless a machine has taken on the phase of the rotation that the PKI is in.
	TakenOn(ctx context.Context, machine string) error
}

// An Opener opens clusters.
type Opener func(ctx context.Context, cluster *v1alpha1.TalosCluster) (Clients, error)

// Options of the controller.
type Options struct {
	controller.Options

	// Shard is the clusters that this replica works on.
	Shard shard.Shard
	// Pace of all controllers.
	Pace *ratelimit.Pace
	// Clock of everything that takes the time.
	Clock clock.PassiveClock
	// Wait is how long a pass that waits is put off; requeue.Interval if it is not positive.
	Wait time.Duration
	// Survey reads what is decided on.
	Survey disruption.Surveyor
	// Locks of clusters.
	Locks *disruption.Locker
	// Open clusters.
	Open Opener
	// Snapshots opens what keeps the snapshots of a cluster.
	Snapshots func(ctx context.Context, cluster *v1alpha1.TalosCluster) (Keeper, error)
}

// Setup adds a controller that carries out TalosOperations.
func Setup(mgr ctrl.Manager, o Options) error {
	background := act.NewBackground()
	if err := mgr.Add(background); err != nil {
		return fmt.Errorf("cannot add a runnable of the controller of %s: %w", v1alpha1.TalosOperationKind, err)
	}
	if err := mgr.Add(farewell{reader: mgr.GetAPIReader(), kube: mgr.GetClient(), clock: o.Clock, shard: o.Shard}); err != nil {
		return fmt.Errorf("cannot add a runnable of the controller of %s: %w", v1alpha1.TalosOperationKind, err)
	}
	o.Shard.Leaving(func(of client.Object) bool { return background.Leave(string(of.GetUID())) })
	r := &reconciler{
		kube: mgr.GetClient(), reader: mgr.GetAPIReader(), survey: o.Survey, clock: o.Clock, open: o.Open,
		snapshots: o.Snapshots, background: background,
		wait: requeue.NewHints(o.Wait).Interval(), locks: o.Locks,
		runner: disruption.NewRunner(o.Locks, o.Survey, act.New(mgr.GetClient(), o.Clock, background)),
		// Crossplane grants providers core events, not those of events.k8s.io.
		events: requeue.NewRecorder(event.NewAPIRecorder(mgr.GetEventRecorderFor(name)), o.Clock), //nolint:staticcheck // See above.
	}
	err := ctrl.NewControllerManagedBy(mgr).
		Named(name).
		WithOptions(o.Pace.Options(mgr.GetClient(), &v1alpha1.TalosOperation{}, o.ForControllerRuntime())).
		For(&v1alpha1.TalosOperation{}, builder.WithPredicates(resource.DesiredStateChanged())).
		Watches(
			&v1alpha1.TalosMachine{},
			handler.EnqueueRequestsFromMapFunc(r.ofMachine),
			builder.WithPredicates(resource.DesiredStateChanged(), ratelimit.Later()),
		).
		// Labels of a cluster say which replica carries out its operations.
		Watches(
			&v1alpha1.TalosCluster{},
			handler.EnqueueRequestsFromMapFunc(r.ofCluster),
			builder.WithPredicates(resource.DesiredStateChanged()),
		).
		Complete(o.Shard.Only(mgr.GetClient(), &v1alpha1.TalosOperation{}, r))
	if err != nil {
		return fmt.Errorf("cannot set up the controller of %s: %w", v1alpha1.TalosOperationKind, err)
	}
	return nil
}

// ofMachine wakes the operations of the cluster of a machine up, such as those that wait for another number of control planes.
func (r *reconciler) ofMachine(ctx context.Context, o client.Object) []reconcile.Request {
	m, ok := o.(*v1alpha1.TalosMachine)
	if !ok {
		return nil
	}
	return r.of(ctx, m.GetNamespace(), m.ClusterName())
}

// ofCluster wakes the operations of a cluster up.
func (r *reconciler) ofCluster(ctx context.Context, c client.Object) []reconcile.Request {
	return r.of(ctx, c.GetNamespace(), c.GetName())
}

func (r *reconciler) of(ctx context.Context, namespace, cluster string) []reconcile.Request {
	l := &v1alpha1.TalosOperationList{}
	if err := r.kube.List(ctx, l, client.InNamespace(namespace)); err != nil {
		return nil // They look again by themselves.
	}
	var requests []reconcile.Request
	for i := range l.Items {
		if op := &l.Items[i]; op.Spec.ClusterRef.Name == cluster && op.Status.FinishedAt == nil {
			requests = append(requests, reconcile.Request{NamespacedName: client.ObjectKeyFromObject(op)})
		}
	}
	return requests
}

func clusterOf(op *v1alpha1.TalosOperation) types.NamespacedName {
	return types.NamespacedName{Namespace: op.GetNamespace(), Name: op.Spec.ClusterRef.Name}
}
