package talosmachine

import (
	"github.com/crossplane/crossplane-runtime/v2/pkg/event"
	"github.com/crossplane/crossplane-runtime/v2/pkg/reconciler/managed"
	"github.com/crossplane/crossplane-runtime/v2/pkg/resource"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/controller/talosmachine/watch"
	"github.com/maesh/provider-ichor/internal/controller/wiring"
	"github.com/maesh/provider-ichor/internal/imagefactory"
	"github.com/maesh/provider-ichor/internal/kube/requeue"
	"github.com/maesh/provider-ichor/internal/kube/shard"
	"github.com/maesh/provider-ichor/internal/survey/drift"
)

// settleIntervals is how many wait intervals a machine is monitored after a change.
const settleIntervals = 4

// Setup adds the TalosMachine controller.
func Setup(mgr ctrl.Manager, o wiring.Options, d wiring.Dependencies) error {
	name := managed.ControllerName(v1alpha1.TalosMachineGroupKind.String())
	hints, record, cache := requeue.NewHints(o.Wait), wiring.NewRecorder(mgr, o, name), d.Survey.Cache()
	hinted := hints.Manager(mgr)
	engine, err := wiring.NewEngine(mgr, hinted.GetClient(), o, d)
	if err != nil {
		return err
	}
	watches := watch.New(mgr.GetClient(), mgr.GetCache(), o.Clock, d.Idle)
	cache.UseNodes(watches.Nodes.Of) // Listing thousands of Nodes would transfer tens of megabytes.
	if err := watches.Start(mgr, o.Clock, o.PollInterval); err != nil {
		return err
	}
	c := &connector{
		kube: hinted.GetClient(), reader: mgr.GetAPIReader(), survey: d.Survey, cache: cache, locks: d.Locks,
		runner: engine.Runner, actor: engine.Actor, hints: hints, marker: &marker{record: record, clock: o.Clock}, watches: watches,
		drift:       &drift.Detector{Clock: o.Clock, Settle: settleIntervals * hints.Interval(), TryFor: wiring.TryTimeout(hints)},
		factory:     imagefactory.NewClient(o.Clock),
		idleMaxAge:  o.PollInterval + o.PollInterval/4,
		usage:       resource.NewProviderConfigUsageTracker(mgr.GetClient(), &v1alpha1.ProviderConfigUsage{}),
		openCluster: d.Open,
	}
	o.Shard.OnRelease(func(of client.Object) bool {
		if m, ok := of.(*v1alpha1.TalosMachine); ok {
			watches.Nodes.Forget(m.ClusterKey())
			c.forget(m.GetUID())
		}
		return engine.Background.Leave(string(of.GetUID()))
	})
	kind := resource.ManagedKind(v1alpha1.TalosMachineGroupVersionKind)
	r := managed.NewReconciler(hinted, kind, reconcilerOptions(hinted, o, name, c, record)...)
	if err := shard.CountStates(mgr, o.Options, o.Shard, &v1alpha1.TalosMachineList{}); err != nil {
		return err
	}
	return watches.AddTo(ctrl.NewControllerManagedBy(mgr), cache).
		Named(name).
		WithOptions(o.Pace.Options(mgr.GetClient(), &v1alpha1.TalosMachine{}, o.ForControllerRuntime())).
		For(&v1alpha1.TalosMachine{}, builder.WithPredicates(wiring.NeedsReconcile())).
		Complete(o.Shard.Wrap(mgr.GetClient(), &v1alpha1.TalosMachine{}, drift.LimitMemory(requeue.Wrap(r, hints))))
}

func reconcilerOptions(mgr ctrl.Manager, o wiring.Options, name string, c *connector, record event.Recorder) []managed.ReconcilerOption {
	f := &finalizer{parts: c.parts, api: resource.NewAPIFinalizer(mgr.GetClient(), v1alpha1.FinalizerMachine), connector: c}
	return append(
		wiring.ManagedOptions(o, name, record, c.reader),
		managed.WithTypedExternalConnector[*v1alpha1.TalosMachine](c),
		managed.WithFinalizer(f),
		managed.WithReferenceResolver(resolveOnce(mgr.GetClient())),
		managed.WithInitializers(
			&initializer{kube: mgr.GetClient(), migrator: wiring.NewMigrator(mgr.GetClient(), c.reader, c.marker.clock, c.hints)},
		),
		managed.WithPollIntervalHook(c.watches.Machines.PollInterval),
	)
}
