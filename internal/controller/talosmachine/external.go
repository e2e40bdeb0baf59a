// Package talosmachine reconciles TalosMachines: their installation, configuration changes, upgrades and removal. It must never decide
// whether a machine may be disrupted, and it changes machines only through package act.
//
// Observe builds one observation (observe.go) and reports it (the status files, and package status). Update and Delete then run one action.
package talosmachine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	"github.com/crossplane/crossplane-runtime/v2/pkg/reconciler/managed"
	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/act"
	"github.com/maesh/provider-ichor/internal/controller/talosmachine/status"
	"github.com/maesh/provider-ichor/internal/controller/talosmachine/watch"
	"github.com/maesh/provider-ichor/internal/controller/wiring"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/disruption"
	"github.com/maesh/provider-ichor/internal/imagefactory"
	"github.com/maesh/provider-ichor/internal/kube/requeue"
	"github.com/maesh/provider-ichor/internal/survey"
	"github.com/maesh/provider-ichor/internal/survey/drift"
	"github.com/maesh/provider-ichor/internal/talos"
)

// parts holds the dependencies that all reconciles share.
type parts struct {
	kube    client.Client
	reader  client.Reader // uncached
	survey  *survey.Surveyor
	cache   survey.CacheReader
	drift   *drift.Detector
	locks   *disruption.Locker
	runner  *disruption.Runner
	actor   *act.Actor
	hints   *requeue.Hints
	marker  *marker
	watches watch.Sources
	factory *imagefactory.Client
	// idleMaxAge is the maximum age of the cached state of an idle cluster. It exceeds the poll interval, so that the poll of the
	// TalosCluster refreshes the cache for all of its machines.
	idleMaxAge time.Duration
}

// external holds the state of one reconcile.
type external struct {
	parts

	// cluster is nil if the TalosCluster does not exist.
	cluster *v1alpha1.TalosCluster
	// clients is nil while the provider cannot connect to the cluster, and connectErr holds the cause.
	clients    wiring.Clients
	connectErr error
	// before holds the conditions from the start of the reconcile.
	before   []xpv2.Condition
	observed observation
}

// Observe changes no machine. An unreachable machine is an error, never a missing resource.
func (e *external) Observe(ctx context.Context, mg *v1alpha1.TalosMachine) (managed.ExternalObservation, error) {
	e.before = slices.Clone(mg.Status.Conditions)
	e.watches.Machines.StopProbe(mg.GetUID())
	err := e.observe(ctx, mg)
	e.report(mg, cmp.Or(err, e.observed.tolerated))
	defer e.stampConditions(mg)
	if e.markUnprovenReplacement(ctx, mg); err != nil {
		return managed.ExternalObservation{}, err
	}
	if e.observed.phase >= phaseConfigured && e.observed.action == noAction && !e.observed.absent {
		e.pollIfJoining(mg)
	}
	return managed.ExternalObservation{
		ResourceExists:          !e.observed.absent,
		ResourceUpToDate:        e.observed.action == noAction && (!e.observed.absent || meta.WasDeleted(mg)),
		ResourceLateInitialized: e.observed.annotated,
		Diff:                    mg.Status.AtProvider.Config.Diff,
	}, nil
}

// Create sends the first configuration, if the management policies lack Update or the machine has lost its disk.
func (e *external) Create(ctx context.Context, mg *v1alpha1.TalosMachine) (managed.ExternalCreation, error) {
	return managed.ExternalCreation{}, e.install(ctx, mg)
}

// Update runs the action that Observe has selected.
func (e *external) Update(ctx context.Context, mg *v1alpha1.TalosMachine) (_ managed.ExternalUpdate, err error) {
	defer e.stampConditions(mg)
	switch e.observed.action {
	case noAction:
	case actionInstall:
		if err = e.install(ctx, mg); isPostponed(err) {
			err = nil
		}
	case actionCorrectInstall:
		err = e.correctInstall(ctx, mg)
	case actionRejoin:
		err = e.run(ctx, mg, e.newWork(mg, purposeRejoin), rejoinWorkflow{e, mg})
	case actionPullImages:
		err = e.pullImages(ctx, mg)
	case actionPullPathImages:
		err = e.pullPathImages(ctx, mg)
	case actionReconfigure:
		err = e.reconfigure(ctx, mg)
	case actionRecordKeys:
		e.requeueSoon(mg)
		err = e.actor.RecordKeyFailure(ctx, mg, e.observed.hasKeyFailure)
	case actionTakeOut:
		err = e.run(ctx, mg, e.newWork(mg, purposeService), serviceWorkflow{e, mg})
	case actionReturn:
		err = e.returnToService(ctx, mg)
	case actionRemove:
		err = e.remove(ctx, mg)
	case actionCancelRemoval:
		err = e.cancelRemoval(ctx, mg)
	case actionReleaseLock:
		err = e.locks.Release(ctx, mg.ClusterKey(), holderOf(mg, purposeRemoval))
	}
	return managed.ExternalUpdate{}, err
}

// isPostponed reports whether an installation only waits, which is no failure of the reconcile.
func isPostponed(err error) bool {
	return errors.Is(err, errClusterStarting) || errors.Is(err, errLeftMaintenance) || errors.Is(err, drift.ErrNoMemory)
}

// Delete advances the removal by one step.
func (e *external) Delete(ctx context.Context, mg *v1alpha1.TalosMachine) (managed.ExternalDelete, error) {
	defer e.stampConditions(mg)
	return managed.ExternalDelete{}, e.remove(ctx, mg)
}

func (e *external) stampConditions(mg *v1alpha1.TalosMachine) {
	status.SetTransitionTimes(mg, e.before, e.marker.clock.Now())
}

// Disconnect does nothing, because connections are pooled.
func (e *external) Disconnect(context.Context) error { return nil }

// isTearingDown reports whether the machine is removed because its cluster is being deleted.
func (e *external) isTearingDown(mg *v1alpha1.TalosMachine) bool {
	return e.cluster != nil && e.cluster.TearingDown() && mg.Spec.ForProvider.Approved && !mg.LeftAlone()
}

func (e *external) subject(mg *v1alpha1.TalosMachine) drift.Subject {
	return drift.Subject{
		Reader: e.reader, Access: e.clients, Cluster: e.cluster, Machine: mg, Observation: e.observed.Observation,
		ReadConfig: func(ctx context.Context, at string) (talos.Config, error) { return e.clients.Machine(at).Config(ctx) },
	}
}

// surveyCluster returns uncached facts with the machine as the target.
func (p parts) surveyCluster(ctx context.Context, mg *v1alpha1.TalosMachine) (facts.Cluster, error) {
	f, err := p.survey.Cluster(ctx, mg.ClusterKey(), idOf(mg))
	if err != nil {
		return f, fmt.Errorf("cannot survey the cluster: %w", err)
	}
	return f, nil
}

// forget drops the watch and the cache entries of a machine.
func (p parts) forget(machine types.UID) {
	p.cache.Forget(machine)
	p.watches.Machines.Forget(machine)
	p.drift.Forget(machine)
}

func idOf(mg *v1alpha1.TalosMachine) facts.MachineID { return facts.MachineID(mg.GetUID()) }

// requeueAfterWait requeues the machine after the fixed wait interval.
func (e *external) requeueAfterWait(mg *v1alpha1.TalosMachine) {
	e.hints.Set(client.ObjectKeyFromObject(mg))
}

// requeueSoon requeues the machine as soon as the cache can reflect this reconcile's write.
func (e *external) requeueSoon(mg *v1alpha1.TalosMachine) {
	e.hints.SetSoon(client.ObjectKeyFromObject(mg))
}
