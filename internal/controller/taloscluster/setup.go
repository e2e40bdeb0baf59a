package taloscluster

import (
	"context"
	"errors"
	"fmt"

	"github.com/crossplane/crossplane-runtime/v2/pkg/event"
	"github.com/crossplane/crossplane-runtime/v2/pkg/reconciler/managed"
	"github.com/crossplane/crossplane-runtime/v2/pkg/resource"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	ctrlevent "sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/controller/clusterstate"
	"github.com/maesh/provider-ichor/internal/controller/wiring"
	"github.com/maesh/provider-ichor/internal/kube/ratelimit"
	"github.com/maesh/provider-ichor/internal/kube/requeue"
	"github.com/maesh/provider-ichor/internal/kube/shard"
	"github.com/maesh/provider-ichor/internal/metrics"
)

// Setup adds a controller that reconciles TalosClusters.
func Setup(mgr ctrl.Manager, o wiring.Options, d wiring.Dependencies) error {
	controllerName := managed.ControllerName(v1alpha1.TalosClusterGroupKind.String())
	hints, record := requeue.NewHints(o.Wait), wiring.NewRecorder(mgr, o, controllerName)
	hinted := hints.Manager(mgr)
	engine, err := wiring.NewEngine(mgr, hinted.GetClient(), o, d)
	if err != nil {
		return err
	}
	conn := &connector{
		usage: resource.NewProviderConfigUsageTracker(mgr.GetClient(), &v1alpha1.ProviderConfigUsage{}),
		open:  d.Open,
		with: external{
			kube: hinted.GetClient(), uncached: mgr.GetAPIReader(), pkiStore: &pkiStore{kube: mgr.GetClient(), uncached: mgr.GetAPIReader()},
			survey: d.Survey, cache: d.Survey.Cache(), locks: d.Locks, runner: engine.Runner, clock: o.Clock, record: record, hints: hints,
			snapshots: d.Snapshots, managementCA: o.ManagementCA, probeOf: d.Survey.Cache().Probe, started: o.Clock.Now(),
			poll: o.PollInterval,
		},
	}
	o.Shard.OnRelease(func(of client.Object) bool {
		if _, ok := of.(*v1alpha1.TalosCluster); ok {
			metrics.Forget(of.GetNamespace(), of.GetName())
		}
		return true
	})
	r := newReconciler(summarizingManager{hinted, d.States}, o, conn, record)
	if err := shard.CountStates(mgr, o.Options, o.Shard, &v1alpha1.TalosClusterList{}); err != nil {
		return err
	}
	err = ctrl.NewControllerManagedBy(mgr).
		Named(controllerName).
		WithOptions(o.Pace.Options(mgr.GetClient(), &v1alpha1.TalosCluster{}, o.ForControllerRuntime())).
		For(&v1alpha1.TalosCluster{}, builder.WithPredicates(wiring.NeedsReconcile())).
		Watches(&v1alpha1.TalosMachine{}, clusterstate.Events(mgr.GetClient(), 0), builder.WithPredicates(ratelimit.SkipInitialList())).
		Watches(&v1alpha1.TalosCluster{}, orderHandler(mgr.GetClient()), builder.WithPredicates(orderChanged(), ratelimit.SkipInitialList())).
		Watches(&coordinationv1.Lease{}, handler.EnqueueRequestsFromMapFunc(clusterOfLabel),
			builder.WithPredicates(holderChanged(), ratelimit.SkipInitialList())).
		// Watch only metadata, so that private keys are never cached.
		WatchesMetadata(&corev1.Secret{}, handler.EnqueueRequestsFromMapFunc(clusterOfLabel),
			builder.WithPredicates(ratelimit.SkipInitialList())).
		WatchesRawSource(d.Idle.Clusters()).
		Complete(d.Idle.Wrap(o.Shard.Wrap(mgr.GetClient(), &v1alpha1.TalosCluster{}, requeue.Wrap(r, hints))))
	if err != nil {
		return fmt.Errorf("cannot set up the TalosCluster controller: %w", err)
	}
	return errors.Join(
		d.States.WatchMachines(mgr, o.Pace.Options(mgr.GetClient(), &v1alpha1.TalosCluster{}, o.ForControllerRuntime())),
		setupJobs(mgr, o, d, conn.with),
	)
}

func newReconciler(mgr ctrl.Manager, o wiring.Options, conn *connector, record event.Recorder) *managed.Reconciler {
	opts := append(wiring.ManagedOptions(o, managed.ControllerName(v1alpha1.TalosClusterGroupKind.String()), record, conn.with.uncached),
		managed.WithTypedExternalConnector[*v1alpha1.TalosCluster](conn),
		managed.WithFinalizer(resource.NewAPIFinalizer(mgr.GetClient(), v1alpha1.FinalizerCluster)),
		// This replaces the initializer of the external name, which is the cluster ID from the PKI.
		managed.WithInitializers(managed.InitializerFn(func(ctx context.Context, mg resource.Managed) error {
			c, _ := mg.(*v1alpha1.TalosCluster) // The reconciler has only this kind.
			return wiring.NewMigrator(mgr.GetClient(), conn.with.uncached, conn.with.clock, conn.with.hints).Run(ctx, c)
		})),
		managed.WithCreationGracePeriod(0), // The PKI is read back uncached.
		managed.WithPollJitterHook(o.PollInterval/10),
	)
	return managed.NewReconciler(publishingManager{mgr}, resource.ManagedKind(v1alpha1.TalosClusterGroupVersionKind), opts...)
}

// clusterOfLabel maps a Secret or a Lease to the TalosCluster in its cluster label.
func clusterOfLabel(_ context.Context, o client.Object) []reconcile.Request {
	cluster := o.GetLabels()[v1alpha1.LabelCluster]
	if cluster == "" {
		return nil
	}
	return []reconcile.Request{{Namespace: o.GetNamespace(), Name: cluster}}
}

// holderChanged filters out Lease updates that do not change the holder, such as renewals.
func holderChanged() predicate.Predicate {
	holder := func(o client.Object) string {
		l, ok := o.(*coordinationv1.Lease)
		if !ok || l.Spec.HolderIdentity == nil {
			return ""
		}
		return *l.Spec.HolderIdentity
	}
	return predicate.Funcs{
		UpdateFunc: func(e ctrlevent.UpdateEvent) bool { return holder(e.ObjectOld) != holder(e.ObjectNew) },
	}
}
