package talosmachine

import (
	"sync"
	"time"

	"github.com/crossplane/crossplane-runtime/v2/pkg/controller"
	"github.com/crossplane/crossplane-runtime/v2/pkg/errors"
	"github.com/crossplane/crossplane-runtime/v2/pkg/event"
	"github.com/crossplane/crossplane-runtime/v2/pkg/feature"
	"github.com/crossplane/crossplane-runtime/v2/pkg/reconciler/managed"
	"github.com/crossplane/crossplane-runtime/v2/pkg/resource"
	coordinationv1 "k8s.io/api/coordination/v1"
	"k8s.io/utils/clock"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/manager"
	"sigs.k8s.io/controller-runtime/pkg/source"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/act"
	"github.com/maesh/provider-ichor/internal/disruption"
	"github.com/maesh/provider-ichor/internal/kube/ratelimit"
	"github.com/maesh/provider-ichor/internal/kube/requeue"
	"github.com/maesh/provider-ichor/internal/kube/shard"
	"github.com/maesh/provider-ichor/internal/survey"
)

const (
	// unreadyPoll is how often a machine that is not ready is looked at: installing and joining take minutes, and a
	// person watches.
	unreadyPoll = 15 * time.Second

	// pollJitter keeps the machines of a large fleet from being asked all at once. A part of the poll interval.
	pollJitter = 0.1

	// settlePasses is for how many passes a machine is watched after a change: a minute at the usual pace.
	settlePasses = 4

	// tryPasses is for how many passes a machine tries another configuration: five minutes at the usual pace. A kubelet that restarts, its
	// static pods and the watch above have to fit in. Shorter would take changes back that work; longer keeps a machine broken.
	tryPasses = 20
)

// Options of the controller.
type Options struct {
	controller.Options

	// Shard is the clusters that this replica works on.
	Shard shard.Shard
	// Pace of all controllers.
	Pace *ratelimit.Pace
	// Clock of everything that takes the time.
	Clock clock.WithTicker
	// Wait is how long a pass that waits is put off; requeue.Interval if it is not positive.
	Wait time.Duration
	// Survey reads what is decided on, and single machines.
	Survey *survey.Surveyor
	// Locks of clusters.
	Locks *disruption.Locker
	// Open clusters: see Through.
	Open Opener
}

// Setup adds a controller that reconciles TalosMachines.
func Setup(mgr ctrl.Manager, o Options) error {
	name := managed.ControllerName(v1alpha1.TalosMachineGroupKind.String())
	background := act.NewBackground()
	find := newFinder(mgr.GetClient(), mgr.GetFieldIndexer())
	nodes, machines := newNodeWatches(find, o.Survey), newMachineWatches(o.Clock)
	secrets := newPatchSecrets(find, mgr.GetAPIReader(), machines, o.Clock, o.PollInterval)
	agreed := &sync.Map{}
	for _, r := range []manager.Runnable{background, nodes, machines, secrets} {
		if err := mgr.Add(r); err != nil {
			return errors.Wrap(err, "cannot add a runnable of the TalosMachine controller")
		}
	}

	o.Shard.Leaving(func(of client.Object) bool {
		if m, ok := of.(*v1alpha1.TalosMachine); ok {
			nodes.Forget(clusterOf(m))
			machines.Forget(m.GetUID())
			o.Survey.Forget(m.GetUID())
			agreed.Delete(m.GetUID())
		}
		return background.Leave(string(of.GetUID()))
	})

	// The provider's role grants events of the core API only.
	record := requeue.NewRecorder(event.NewAPIRecorder(mgr.GetEventRecorderFor(name)), o.Clock) //nolint:staticcheck // See above.
	hints := requeue.NewHints(o.Wait)
	noticing := hints.Manager(mgr)
	actor := act.New(noticing.GetClient(), o.Clock, background)
	c := &connector{
		parts: parts{
			kube:    noticing.GetClient(),
			reader:  mgr.GetAPIReader(),
			survey:  o.Survey,
			locks:   o.Locks,
			runner:  disruption.NewRunner(o.Locks, o.Survey, actor),
			actor:   actor,
			hints:   hints,
			marker:  &marker{record: record, clock: o.Clock},
			watches: machines,
			agreed:  agreed,
			rest:    o.PollInterval + o.PollInterval/4,
			settle:  settlePasses * hints.Interval(),
			tryFor:  tryPasses * hints.Interval(),
		},
		usage: resource.NewProviderConfigUsageTracker(mgr.GetClient(), &v1alpha1.ProviderConfigUsage{}),
		knock: o.Open,
		nodes: nodes,
	}
	r := managed.NewReconciler(
		noticing,
		resource.ManagedKind(v1alpha1.TalosMachineGroupVersionKind),
		reconcilerOptions(noticing, o, name, c, record)...)
	if err := shard.CountStates(mgr, o.Options, o.Shard, &v1alpha1.TalosMachineList{}); err != nil {
		return err
	}
	return ctrl.NewControllerManagedBy(mgr).
		Named(name).
		WithOptions(o.Pace.Options(mgr.GetClient(), &v1alpha1.TalosMachine{}, o.ForControllerRuntime())).
		For(&v1alpha1.TalosMachine{}, builder.WithPredicates(resource.DesiredStateChanged())).
		Watches(&v1alpha1.TalosCluster{}, find.ofCluster(), builder.WithPredicates(resource.DesiredStateChanged(), ratelimit.Later())).
		Watches(&v1alpha1.ProviderConfig{}, find.ofConfig(v1alpha1.ProviderConfigKind)).
		Watches(&v1alpha1.ClusterProviderConfig{}, find.ofConfig(v1alpha1.ClusterProviderConfigKind)).
		Watches(&v1alpha1.TalosMachine{}, find.nextInTurn(), builder.WithPredicates(movesOn())).
		Watches(&v1alpha1.TalosMachine{}, ofTwin(o.Survey)).
		Watches(&coordinationv1.Lease{}, find.waitingForLock(), builder.WithPredicates(released())).
		WatchesRawSource(source.Channel(nodes.events, &handler.EnqueueRequestForObject{})).
		WatchesRawSource(source.Channel(machines.events, &handler.EnqueueRequestForObject{})).
		Complete(o.Shard.Only(mgr.GetClient(), &v1alpha1.TalosMachine{}, requeue.Wrap(r, hints)))
}

func reconcilerOptions(mgr ctrl.Manager, o Options, name string, c *connector, record event.Recorder) []managed.ReconcilerOption {
	f := &finalizer{
		parts:     c.parts,
		api:       resource.NewAPIFinalizer(mgr.GetClient(), v1alpha1.FinalizerMachine),
		connector: c,
	}
	opts := []managed.ReconcilerOption{
		managed.WithTypedExternalConnector[*v1alpha1.TalosMachine](c),
		managed.WithFinalizer(f),
		managed.WithReferenceResolver(resolveOnce(mgr.GetClient())),
		managed.WithInitializers(&initializer{kube: mgr.GetClient()}),
		// A machine is known by its UUID and adopted by its configuration, so a pass that ended in the middle of Create
		// leaves nothing behind that the next one would not find.
		managed.WithDeterministicExternalName(true),
		managed.WithLogger(o.Logger.WithValues("controller", name)),
		managed.WithRecorder(record),
		managed.WithTimeout(survey.ReconcileTimeout),
		managed.WithPollInterval(o.PollInterval),
		managed.WithPollIntervalHook(c.watches.pollInterval),
	}
	if o.Features.Enabled(feature.EnableBetaManagementPolicies) {
		opts = append(opts, managed.WithManagementPolicies())
	}
	if o.MetricOptions != nil && o.MetricOptions.MRMetrics != nil {
		opts = append(opts, managed.WithMetricRecorder(o.MetricOptions.MRMetrics))
	}
	return opts
}
