package talosmachine

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/crossplane/crossplane-runtime/v2/pkg/event"
	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/clock"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/controller/talosmachine/status"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/rejoin"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/kube/conditions"
)

// These are the event reasons.
const (
	eventRemoval       event.Reason = "MachineRemoval"
	eventRemovalWaits  event.Reason = "MachineRemovalWaits"
	eventReboot        event.Reason = "MachineReboot"
	eventRebootWaits   event.Reason = "MachineRebootWaits"
	eventUpgrade       event.Reason = "MachineUpgrade"
	eventConfigChanged event.Reason = "ChangedMachineConfig"
	eventDiskPatched   event.Reason = "InstallDiskPatched"
	// eventConfigReverted indicates a problem with either the desired configuration or the machine.
	eventConfigReverted event.Reason = "RevertedMachineConfig"
	eventRejoin         event.Reason = "MachineRejoins"
)

// A marker converts decisions into conditions, events and metrics. Its recorder omits repeated events, so a wait produces only one event.
type marker struct {
	record event.Recorder
	clock  clock.PassiveClock
}

// A readyPhase selects the conditions of a machine. The zero value leaves them unchanged.
type readyPhase int

const (
	phaseRemoved readyPhase = 1 + iota
	phaseTeardown
	phasePreparingRemoval
	phaseRemovalResumed
	phaseAwaitingCluster
	phaseUnapproved
	phaseUnapprovedDuplicate
	phaseReturned
	phaseConfigured
	// In this phase and all later ones, the machine is in maintenance mode.
	phaseMaintenance
	phaseUnconfigured
	phaseClusterDeleting
	phaseClusterStarting
	phaseMembershipUnknown
	phaseDiskLost
)

// notReady holds the Ready condition of each phase. An empty message stands for the detail of the observation.
var notReady = map[readyPhase]struct {
	reason  xpv2.ConditionReason
	message string
}{
	phaseRemoved:          {reasons.Removed, "The machine was removed from its cluster. If this object remains, delete it"},
	phaseTeardown:         {reasons.Teardown, "The machine is being torn down with its cluster"},
	phasePreparingRemoval: {reasons.PreparingRemoval, "The removal of the machine has started; see the Removal condition for its progress"},
	phaseRemovalResumed: {
		reasons.RemovalResumed,
		"The removal of the machine started before this object was restored from a backup; see the Removal condition for its progress",
	},
	phaseAwaitingCluster:     {reason: reasons.AwaitingCluster},
	phaseUnapproved:          {reasons.AwaitingApproval, "The machine is not configured before spec.forProvider.approved is true"},
	phaseUnapprovedDuplicate: {reason: xpv2.ReasonUnavailable},
	phaseReturned: {reasons.ReturnedUnwiped, "The machine was removed without a wipe and has returned with its old data, so it cannot " +
		"rejoin. To wipe it, add it to spec.removals of its topology, or delete this TalosMachine"},
	phaseUnconfigured: {xpv2.ReasonCreating, "The machine is waiting for its configuration"},
	phaseClusterDeleting: {reasons.AwaitingCluster, "The TalosCluster is being deleted, so machines in maintenance mode are not " +
		"configured"},
	phaseClusterStarting:   {reasons.AwaitingCluster, "The machine receives its configuration when the cluster has started"},
	phaseMembershipUnknown: {reason: reasons.MembershipUnknown},
	phaseDiskLost:          {reason: reasons.DiskLost},
}

// report sets the conditions from the observation and from the error of Observe.
func (e *external) report(mg *v1alpha1.TalosMachine, err error) {
	o := &e.observed
	mg.Status.AtProvider.BlockedDrain, mg.Status.AtProvider.Config.WaitsFor = nil, ""
	switch {
	case o.phase == phaseRemoved:
		e.marker.markRemoved(mg)
	case o.phase == phaseUnapproved, o.phase == phaseUnapprovedDuplicate:
		status.MarkRemovable(mg, facts.Cluster{}, facts.Machine{})
	case o.phase == phaseConfigured:
		e.setDriftStatus(mg)
		if status.MarkReady(mg, o.Observation, o.facts); err == nil {
			e.markConfig(mg, o.unfinished)
		}
	case o.phase >= phaseMaintenance:
		status.MarkUnconfigured(mg)
	}
	markPhase(mg, o.phase, o.detail)
	markError(mg, err)
	if p := mg.Spec.ForProvider; p.OutOfService && p.Approved && !mg.IsLeaving() {
		status.SetCondition(mg, xpv2.TypeReady, corev1.ConditionFalse, reasons.OutOfService, "The condition InService has the details")
	}
}

func markPhase(mg *v1alpha1.TalosMachine, p readyPhase, detail string) {
	if c, ok := notReady[p]; ok {
		status.SetCondition(mg, xpv2.TypeReady, corev1.ConditionFalse, c.reason, cmp.Or(c.message, detail))
	}
	if p == phaseUnapprovedDuplicate {
		status.MarkStateUnknown(mg, reasons.DuplicateUUID, detail)
	}
	if p == phaseDiskLost {
		const see = "The machine was a cluster member and is now in maintenance mode; the Ready condition has the next step"
		status.SetCondition(mg, v1alpha1.TypeReachable, corev1.ConditionFalse, reasons.DiskLost, see)
		status.SetCondition(mg, v1alpha1.TypeConfigApplied, corev1.ConditionFalse, reasons.DiskLost, see)
	}
}

// waitingPhase returns the phase and the message of a machine in maintenance mode that is not configured now.
func waitingPhase(mg *v1alpha1.TalosMachine, f facts.Cluster, d step.Decision) (readyPhase, string) {
	wait, waits := d.(step.Wait)
	r, refused := d.(step.Refuse)
	if refused {
		wait.Message = r.Refusal.Error()
	}
	switch {
	case !waits && !refused:
		return phaseMaintenance, ""
	case rejoin.Lost(f, idOf(mg)):
		return phaseDiskLost, wait.Message
	case refused && status.IsClusterStarting(f, r.Refusal):
		return phaseClusterStarting, ""
	}
	return phaseMembershipUnknown, wait.Message
}

func (v rejoinWorkflow) report(o step.Outcome) {
	switch {
	case o.Result == step.Finished || o.Message == "":
	case o.Result == step.Refused && !rejoin.Lost(o.Observed, idOf(v.mg)):
		markPhase(v.mg, phaseMembershipUnknown, o.Message)
	default:
		markPhase(v.mg, phaseDiskLost, o.Message)
	}
	if o.Result == step.Acted {
		v.marker.record.Event(v.mg, event.Normal(eventRejoin, o.Message))
		if o.Step == step.Install {
			v.startInstall(v.mg)
		}
	}
}

// A conditionError is an error that is reported in other conditions in addition to Synced.
type conditionError struct {
	error
	// config, if set, is the reason for ConfigApplied. Otherwise Ready becomes false, and reachable, if set, is the reason for Reachable.
	config, reachable xpv2.ConditionReason
}

func (e *conditionError) Unwrap() error { return e.error }

func unavailableError(reachable xpv2.ConditionReason, format string, args ...any) error {
	return &conditionError{error: fmt.Errorf(format, args...), reachable: reachable}
}

// markError sets the conditions of a conditionError, and ignores other errors.
func markError(mg *v1alpha1.TalosMachine, err error) {
	switch c, ok := errors.AsType[*conditionError](err); {
	case !ok:
	case c.config != "":
		status.SetCondition(mg, v1alpha1.TypeConfigApplied, corev1.ConditionFalse, c.config, conditions.Sentence(c))
	default:
		status.SetCondition(mg, xpv2.TypeReady, corev1.ConditionFalse, xpv2.ReasonUnavailable, c.Error())
		if c.reachable != "" {
			status.MarkStateUnknown(mg, c.reachable, c.Error())
		}
	}
}
