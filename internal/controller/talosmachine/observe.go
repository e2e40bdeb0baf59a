package talosmachine

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/controller/talosmachine/status"
	"github.com/maesh/provider-ichor/internal/controller/talosmachine/watch"
	"github.com/maesh/provider-ichor/internal/decide/configure"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/gate"
	"github.com/maesh/provider-ichor/internal/decide/rollout"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/identify"
	"github.com/maesh/provider-ichor/internal/kube/clusterlock"
	"github.com/maesh/provider-ichor/internal/kube/conditions"
	"github.com/maesh/provider-ichor/internal/spec"
	"github.com/maesh/provider-ichor/internal/survey"
	"github.com/maesh/provider-ichor/internal/survey/drift"
	"github.com/maesh/provider-ichor/internal/talos"
)

// An action is the work that Observe selects for Update.
type action int

const (
	noAction action = iota
	actionInstall
	// actionCorrectInstall sends the first configuration again, to a machine that is still installing Talos.
	actionCorrectInstall
	actionRejoin
	actionPullImages
	actionPullPathImages
	actionReconfigure
	// actionRecordKeys records that the failure of the last key of STATE has started or ended.
	actionRecordKeys
	actionTakeOut
	actionReturn
	actionRemove
	actionCancelRemoval
	// actionReleaseLock releases a lock that a crash has left behind after a completed removal.
	actionReleaseLock
)

// An observation is the result of Observe.
type observation struct {
	survey.Observation

	// phase selects the conditions, and detail is the variable part of their message.
	phase  readyPhase
	detail string
	action action
	// absent makes Crossplane call Create or, for a deleted TalosMachine, remove the finalizer.
	absent bool
	// annotated is true if Observe has added an annotation, which Crossplane saves as a late initialization.
	annotated bool
	// locked is true if the machine holds the cluster lock for a change, and lockedSince is the start of that change.
	locked      bool
	lockedSince time.Time
	// operated is true while an operation holds the cluster lock. The operation is then responsible for a cordon.
	operated bool
	// mayBeStopped is true if that operation may have stopped this machine.
	mayBeStopped bool
	// tolerated is an error of a machine that is out of service, which is reported but does not fail the reconcile.
	tolerated error

	// The remaining fields describe a configured machine.

	facts facts.Cluster
	drift drift.Result
	// cordoned is true if the provider had cordoned the Node before this reconcile.
	cordoned bool
	// unfinished is true if the change record, the lock, a cordon or the Node's metadata still needs a step.
	unfinished bool
	// hasKeyFailure is true if the machine may not boot again.
	hasKeyFailure bool
	// maxConcurrent is how many workers may be changed concurrently with this machine, or zero.
	maxConcurrent int
}

// observe fills e.observed.
func (e *external) observe(ctx context.Context, mg *v1alpha1.TalosMachine) error {
	record, err := mg.RemovalRecord()
	removed := record != nil && record.Completed
	if err == nil && !removed {
		err = e.followMove(ctx, mg)
	}
	switch {
	case err != nil:
		return err
	case meta.WasDeleted(mg): // Delete surveys the machine under the lock.
		e.observed.absent = removed || !mg.Spec.ForProvider.Approved
	case removed:
		e.observed.phase = phaseRemoved
		held, err := e.locks.HeldBy(ctx, mg.ClusterKey(), holderOf(mg, purposeRemoval))
		if held != nil {
			e.observed.action = actionReleaseLock
		}
		return err
	case e.isTearingDown(mg):
		e.observed.phase, e.observed.action = phaseTeardown, actionRemove
	case !mg.Spec.ForProvider.Approved:
		return e.observeUnapproved(ctx, mg)
	case mg.IsPreparingRemoval():
		e.observed.phase, e.observed.action = phasePreparingRemoval, actionRemove
	case record != nil:
		e.observed.phase, e.observed.action = phasePreparingRemoval, actionCancelRemoval
	case e.clients != nil:
		clearRemoval(mg)
		return e.observeApproved(ctx, mg)
	case meta.GetExternalName(mg) != "":
		return fmt.Errorf("cannot connect to the machine: %w", e.connectErr)
	default:
		e.observed.phase, e.observed.detail = phaseAwaitingCluster, conditions.Sentence(e.connectErr)
	}
	return nil
}

// observeUnapproved shows a user which machine an approval would affect. An unreachable or duplicate machine is not a failure yet.
func (e *external) observeUnapproved(ctx context.Context, mg *v1alpha1.TalosMachine) error {
	if e.observed.phase = phaseUnapproved; e.clients == nil {
		return nil
	}
	o, err := e.clients.Look(ctx, mg)
	if err != nil {
		status.MarkUnreachable(mg, facts.Node{}, err)
		return nil
	}
	status.SetLive(mg, e.cluster, o)
	e.setStorageStatus(ctx, mg, o)
	if pinned, err := e.pinHardwareAddress(ctx, mg); pinned || err != nil {
		return err
	}
	others, err := e.duplicates(ctx, mg)
	if duplicate := checkNoDuplicate(mg, others); duplicate != nil {
		e.observed.phase, e.observed.detail = phaseUnapprovedDuplicate, duplicate.Error()
	}
	return err
}

func (e *external) observeApproved(ctx context.Context, mg *v1alpha1.TalosMachine) error {
	lock, err := e.locks.Peek(ctx, mg.ClusterKey())
	if err != nil {
		return fmt.Errorf("cannot read the cluster lock: %w", err)
	}
	if own := lock.Of(holderOf(mg, purposeConfig)); own != nil {
		e.observed.locked, e.observed.lockedSince = true, own.Since
		e.requeueAfterWait(mg) // Poll a change in progress at the wait interval, especially during its reboot.
	}
	e.observed.operated = lock != nil && !lock.Expired && lock.Holder.Kind == v1alpha1.TalosOperationKind
	e.observed.mayBeStopped = e.observed.operated && mayStop(lock, mg)
	if err = e.observeMachine(ctx, mg); mg.Spec.ForProvider.OutOfService {
		e.observed.tolerated, err = err, e.observeOutOfService(ctx, mg)
	} else {
		e.observeReturn(mg, err != nil)
	}
	if e.observed.action != noAction || !lock.IsWaiting(holderOf(mg, purposeConfig)) {
		return err
	}
	// An abandoned request blocks all other work for five minutes, and Update does not run for a machine that is off.
	return cmp.Or(err, e.locks.Withdraw(ctx, mg.ClusterKey(), holderOf(mg, purposeConfig)))
}

// mayStop reports whether the operation that holds the lock may have stopped a machine. Only a worker is named in its holder.
func mayStop(lock *clusterlock.Info, mg *v1alpha1.TalosMachine) bool {
	return slices.ContainsFunc(append([]clusterlock.Info{*lock}, lock.Others...), func(held clusterlock.Info) bool {
		h := held.Holder
		isTarget := h.Part == mg.GetUID() || (h.Part == "" && mg.Spec.ForProvider.Role == v1alpha1.RoleControlPlane)
		return isTarget && slices.Contains([]step.Step{step.Reboot, step.Shutdown, step.Rollback, step.Reset}, step.Step(h.Purpose))
	})
}

func (e *external) observeMachine(ctx context.Context, mg *v1alpha1.TalosMachine) error {
	o, err := e.clients.Look(ctx, mg)
	e.recoverInstallRecord(mg, o)
	if err != nil {
		_, pinErr := e.pinHardwareAddress(ctx, mg) // A replacement with the same UUID must not wait for a dead machine.
		return cmp.Or(e.observeUnreachable(ctx, mg, err), pinErr)
	}
	first := identify.Pins(mg).IsFirst(o.Sighting())
	if e.cluster != nil && spec.HasBuildTag(e.cluster, mg) {
		o.Live = survey.WithoutBuild(o.Live)
	}
	e.observed.Observation = o
	status.SetLive(mg, e.cluster, o)
	e.setStorageStatus(ctx, mg, o)
	if pinned, err := e.pinHardwareAddress(ctx, mg); pinned || err != nil {
		return err
	}
	f, err := e.verifyIdentity(ctx, mg, first)
	switch {
	case err != nil:
		return err
	case o.Live.Mode == facts.Maintenance && first:
		e.observed.phase = phaseUnconfigured // The UUID must be in the status first. See identity.Recipient.CheckFirst.
		e.requeueSoon(mg)
		return nil
	case o.Live.Mode == facts.Maintenance:
		return e.observeMaintenance(ctx, mg, f)
	}
	e.watch(mg) //nolint:contextcheck // The watch outlives the reconcile.
	return e.observeConfigured(ctx, mg, f)
}

// verifyIdentity returns the cached facts with the machine's current state, or an error if its identity is wrong or shared.
func (e *external) verifyIdentity(ctx context.Context, mg *v1alpha1.TalosMachine, first bool) (facts.Cluster, error) {
	if err := checkUUID(mg, e.observed.Live.UUID); err != nil {
		e.setReplacedStatus(ctx, mg)
		return facts.Cluster{}, err
	}
	f, err := e.cachedFacts(ctx, mg, first)
	if err != nil {
		mg.Status.AtProvider.NodeNotReadySince = nil
		return f, fmt.Errorf("cannot survey the cluster: %w", err)
	}
	f = e.trackInstall(mg, e.withLiveState(f, mg, e.observed.Live))
	status.SetSurveyed(mg, e.withLocalVolumes(ctx, mg, f), e.marker.clock.Now())
	m, _ := f.Machine(idOf(mg))
	if mg.PinnedUUID() == "" { // The cached facts may be older than the first observation of this machine.
		if m.SameMachine, err = e.duplicates(ctx, mg); err != nil {
			return f, err
		}
	}
	return f, checkNoDuplicate(mg, m.SameMachine)
}

func (e *external) duplicates(ctx context.Context, mg *v1alpha1.TalosMachine) ([]string, error) {
	others, err := e.cache.Duplicates(ctx, mg)
	if err != nil {
		return nil, fmt.Errorf("cannot check for duplicate TalosMachines: %w", err)
	}
	return others, nil
}

// cachedFacts accepts the long-lived entry of an idle cluster only for a known machine, because that entry may predate a new one.
func (e *external) cachedFacts(ctx context.Context, mg *v1alpha1.TalosMachine, first bool) (f facts.Cluster, err error) {
	e.expireCacheIfJoining(mg)
	switch {
	case e.observed.Live.Mode != facts.Configured:
		f, err = e.cache.Cluster(ctx, mg.ClusterKey(), 0)
	case first:
		f, err = e.cache.ForMachine(ctx, mg.ClusterKey(), idOf(mg), 0)
	default:
		f, err = e.cache.ForMachine(ctx, mg.ClusterKey(), idOf(mg), e.idleMaxAge)
	}
	m, known := f.Machine(idOf(mg))
	if err == nil && known && m.HardwareAddress != mg.PinnedHardwareAddress() {
		e.cache.Invalidate(mg.ClusterKey())
		return e.surveyCluster(ctx, mg) // The cached facts may hold the Node of another machine with the same UUID.
	}
	if err == nil && (!known || m.UUID != mg.PinnedUUID() || f.Generation < e.cluster.GetGeneration()) {
		e.requeueAfterWait(mg) // The facts are older than the spec, and the next poll may be half an hour away.
	}
	return f, err
}

func (e *external) observeUnreachable(ctx context.Context, mg *v1alpha1.TalosMachine, cause error) (err error) {
	f, _ := e.cache.Cluster(ctx, mg.ClusterKey(), 0) // The machine's own error matters more.
	f = f.WithMachine(idOf(mg), func(m *facts.Machine) { e.cache.RefreshNode(mg.ClusterKey(), m, mg) })
	if talos.ClassOf(cause) == talos.ProxyFailed { // The cached Node may be outdated, and must not start a repair.
		f = f.WithMachine(idOf(mg), func(m *facts.Machine) { m.Node = facts.Unknown[facts.Node](cause.Error()) })
	}
	isSilent := slices.Contains([]talos.Class{talos.Unreachable, talos.Timeout, talos.ProxyFailed}, talos.ClassOf(cause))
	// After an upgrade, Talos 1.14 denies all calls for some seconds.
	if !mg.Spec.ForProvider.OutOfService && (isSilent || e.observed.locked) {
		api := e.clients.Machine(mg.Address())
		e.watches.Machines.AwaitReturn(mg, func(ctx context.Context) error { //nolint:contextcheck // The probe outlives the reconcile.
			_, err := api.System(ctx)
			return err
		})
	}
	switch expected := e.reportUnreachable(mg, e.withLocalVolumes(ctx, mg, f), cause); {
	case e.observed.locked: // The change may be the cause. Update keeps the lock, so that no other machine is changed meanwhile.
		e.observed.drift.Config, err = e.drift.LastChange(mg, e.clients.Drain())
		e.observed.action, e.observed.drift.Config.Underway, e.observed.lockedSince = actionReconfigure, true, time.Time{}
		e.observed.cordoned = mg.Status.AtProvider.Cordoned
	case expected:
		e.pollIfJoining(mg)
	case e.observed.mayBeStopped:
		e.requeueAfterWait(mg)
	default:
		if meta.GetExternalName(mg) == "" { // A new VM reports its address before Talos accepts connections.
			e.pollIfJoining(mg)
		}
		err = fmt.Errorf("cannot observe the machine: %w", cause)
	}
	return err
}

// watch starts the watch of the machine. Credentials that cannot read the configuration cannot watch it either.
func (e *external) watch(mg *v1alpha1.TalosMachine) {
	if config, known := e.observed.Config.Get(); known {
		state := talos.StateDigestOf(config, talos.Status{Stage: e.observed.Live.Stage, Ready: e.observed.Live.Ready, Unmet: e.observed.Unmet})
		e.watches.Machines.Ensure(mg, state, watch.WatcherOf(mg, e.clients, e.cache))
	}
}

// observeConfigured compares a configured machine with its spec.
func (e *external) observeConfigured(ctx context.Context, mg *v1alpha1.TalosMachine, f facts.Cluster) (err error) {
	o := &e.observed
	if o.annotated, err = e.adopt(mg); err != nil {
		return err
	}
	if e.cluster.IsUnwiped(o.Live.UUID) { // The machine is pinned nevertheless, so that a removal can wipe it.
		o.phase = phaseReturned
		return nil
	}
	o.phase, o.facts, o.annotated = phaseConfigured, f, annotateJoined(mg, f, o.Live) || o.annotated
	o.drift, err = e.drift.Detect(ctx, drift.Input{
		Subject: e.subject(mg), API: e.clients.Machine(mg.Address()), Facts: f, Locked: o.locked, LockedSince: o.lockedSince,
		TracksInstaller: e.actor.HasUnrecordedResult(disruptionOf(mg, purposeConfig)), FailedPull: e.failedPull(f, mg),
	})
	if err != nil {
		e.retryInstallerPull(mg)
		return &conditionError{error: err, config: reasons.ConfigRejected}
	}
	m, _ := f.Machine(idOf(mg))
	node, known := m.Node.Get()
	e.watches.Machines.SetNodeObserved(mg.GetUID(), known)
	status.SetCordoned(mg, step.Outcome{Observed: f})
	if held, _ := gate.Closed(f, m, gate.Step); held != "" {
		o.drift.Images, o.drift.Path.Images = nil, nil
	}
	config := o.drift.Config
	o.cordoned = mg.Status.AtProvider.Cordoned
	o.unfinished = (o.cordoned && !o.operated) || node.Outdated || node.Former != "" || o.locked || config.Last.Phase.IsOpen()
	if config.ID() != "" { // The limit depends on all other machines.
		all, err := e.cache.Cluster(ctx, mg.ClusterKey(), e.idleMaxAge)
		if err != nil {
			return fmt.Errorf("cannot survey the cluster: %w", err)
		}
		o.maxConcurrent = rollout.MaxConcurrent(all, m, config.ID())
	}
	if o.cordoned && o.operated {
		e.requeueAfterWait(mg) // The operation may end without removing the cordon.
	}
	recorded := mg.KeyRecord().Failed
	if o.action, o.hasKeyFailure = o.nextChange(), config.HasKeyFailure(recorded); o.hasKeyFailure != recorded {
		o.action = actionRecordKeys
	}
	e.observePath(mg)
	return nil
}

// nextChange returns the action for a configured machine that was compared with its spec.
func (o *observation) nextChange() action {
	switch state := configure.Verdict(o.drift.Config); {
	case o.Live.Installation == facts.PreparingInstaller && state == configure.Drifted:
		return actionCorrectInstall
	case runsInstaller(o.Live) && !o.locked: // Other changes follow the reboot. The lock of a reinstall must be renewed until then.
		return noAction
	case o.drift.Images != nil && !o.drift.Config.PrecedesPull():
		return actionPullImages
	case o.unfinished || (state != configure.InSync && state != configure.Unknown):
		return actionReconfigure
	}
	return noAction
}
