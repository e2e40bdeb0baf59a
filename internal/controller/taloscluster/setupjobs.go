package taloscluster

import (
	"context"
	"errors"
	"fmt"

	"github.com/crossplane/crossplane-runtime/v2/pkg/resource"
	corev1 "k8s.io/api/core/v1"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/connect"
	"github.com/maesh/provider-ichor/internal/controller/clusterstate"
	"github.com/maesh/provider-ichor/internal/controller/wiring"
	"github.com/maesh/provider-ichor/internal/kube/ratelimit"
)

// setupJobs adds one controller for each job. Their watches select only the events that can give a job work.
func setupJobs(mgr ctrl.Manager, o wiring.Options, d wiring.Dependencies, e external) error {
	o.MaxConcurrentReconciles = min(o.MaxConcurrentReconciles, ratelimit.FewWorkers)
	kube, changes := mgr.GetClient(), builder.WithPredicates(ratelimit.SkipInitialList())
	newJob := func(name string, events ...predicate.Predicate) *builder.Builder {
		return ctrl.NewControllerManagedBy(mgr).Named(name+".taloscluster."+v1alpha1.Group).
			WithOptions(o.Pace.Options(kube, &v1alpha1.TalosCluster{}, o.ForControllerRuntime())).
			For(&v1alpha1.TalosCluster{}, builder.WithPredicates(events...))
	}
	run := func(j job) reconcile.Reconciler {
		return o.Shard.Wrap(kube, &v1alpha1.TalosCluster{}, jobReconciler{kube, j})
	}
	specs := builder.WithPredicates(predicate.GenerationChangedPredicate{}, ratelimit.SkipInitialList())
	starts := predicate.Or(resource.DesiredStateChanged(), predicate.Funcs{UpdateFunc: hasStartedOrStopped})
	err := errors.Join(
		newJob("snapshots", starts).
			WatchesMetadata(&corev1.Secret{}, handler.EnqueueRequestsFromMapFunc(clusterOfPKI), changes).
			Watches(&v1alpha1.ProviderConfig{}, clustersOfConfig(kube), specs).
			Watches(&v1alpha1.ClusterProviderConfig{}, clustersOfConfig(kube), specs).
			Complete(
				run(snapshotJob{kube: kube, uncached: e.uncached, pkiStore: e.pkiStore, open: d.Snapshots, clock: o.Clock, poll: o.PollInterval}),
			),
		newJob("credentials", only(hasLimitedCredentials), starts).
			WatchesMetadata(&corev1.Secret{}, withCredentials(kube, clusterOfLabel), changes).
			Watches(&v1alpha1.TalosMachine{}, withCredentials(kube, clusterstate.ClusterOf), specs).
			Complete(
				run(credentialsJob{kube: kube, uncached: e.uncached, pkiStore: e.pkiStore, clock: o.Clock, record: e.record, poll: o.PollInterval}),
			),
		newJob("addons", only(hasAddons), starts).Complete(run(newAddonsJob(e, d.Open))),
		newJob("manifests", only(mayNeedManifests), predicate.Funcs{UpdateFunc: func(u event.UpdateEvent) bool {
			return !matches(u.ObjectOld, mayNeedManifests) // The job requeues itself while it has work.
		}}).
			Complete(run(manifestsJob{
				kube: kube, cache: e.cache, locks: e.locks, runner: e.runner, open: d.Open, clock: o.Clock, record: e.record, wait: e.hints.Interval(),
			})),
	)
	if err != nil {
		return fmt.Errorf("cannot set up the controllers for the jobs of a TalosCluster: %w", err)
	}
	return nil
}

func matches(o client.Object, is func(*v1alpha1.TalosCluster) bool) bool {
	c, ok := o.(*v1alpha1.TalosCluster)
	return ok && is(c)
}

func only(is func(*v1alpha1.TalosCluster) bool) predicate.Predicate {
	return predicate.NewPredicateFuncs(func(o client.Object) bool { return matches(o, is) })
}

// hasStartedOrStopped reports whether a cluster has got its PKI, or whether its readiness has changed.
func hasStartedOrStopped(u event.UpdateEvent) bool {
	hasPKI := func(c *v1alpha1.TalosCluster) bool { return c.Status.AtProvider.ClusterID != "" }
	return matches(u.ObjectOld, hasPKI) != matches(u.ObjectNew, hasPKI) || matches(u.ObjectOld, isReady) != matches(u.ObjectNew, isReady)
}

func clusterOfPKI(ctx context.Context, o client.Object) []reconcile.Request {
	if o.GetName() != connect.PKISecretName(o.GetLabels()[v1alpha1.LabelCluster]) {
		return nil
	}
	return clusterOfLabel(ctx, o)
}

// withCredentials enqueues the cluster that an object belongs to, if that cluster has limited credentials.
func withCredentials(cached client.Client, clusterOf handler.MapFunc) handler.EventHandler {
	return handler.EnqueueRequestsFromMapFunc(func(ctx context.Context, o client.Object) []reconcile.Request {
		requests, c := clusterOf(ctx, o), &v1alpha1.TalosCluster{}
		if len(requests) == 0 || cached.Get(ctx, requests[0].NamespacedName, c, client.UnsafeDisableDeepCopy) != nil ||
			!hasLimitedCredentials(c) {
			return nil
		}
		return requests
	})
}

// clustersOfConfig enqueues the clusters that may use a provider config.
func clustersOfConfig(cached client.Client) handler.EventHandler {
	return handler.EnqueueRequestsFromMapFunc(func(ctx context.Context, config client.Object) []reconcile.Request {
		l := &v1alpha1.TalosClusterList{}
		_ = cached.List(ctx, l, client.InNamespace(config.GetNamespace()), client.UnsafeDisableDeepCopy) // The job also runs periodically.
		var requests []reconcile.Request
		for i := range l.Items {
			if ref := l.Items[i].GetProviderConfigReference(); ref == nil || ref.Name == config.GetName() {
				requests = append(requests, reconcile.Request{NamespacedName: name(&l.Items[i])})
			}
		}
		return requests
	})
}
