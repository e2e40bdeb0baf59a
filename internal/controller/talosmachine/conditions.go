package talosmachine

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/crossplane/crossplane-runtime/v2/pkg/event"
	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/clock"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/install"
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

func setCondition(mg *v1alpha1.TalosMachine, t xpv2.ConditionType, s corev1.ConditionStatus, r xpv2.ConditionReason, message string) {
	if mg.GetCondition(t).Reason == reasons.LastKeyFailed && r != reasons.LastKeyFailed {
		return // Operations depend on this reason, so a failed read must not replace it. See clearKeyFailure.
	}
	mg.SetConditions(conditions.Stamp(conditions.New(t, s, r, message), mg, metav1.Now().Time))
}

// clearKeyFailure lets setCondition replace the reason LastKeyFailed. Call it only if the machine shows that the failure has ended.
func clearKeyFailure(mg *v1alpha1.TalosMachine) {
	if c := mg.GetCondition(v1alpha1.TypeConfigApplied); c.Reason == reasons.LastKeyFailed {
		c.Reason, c.Message = reasons.Verifying, "The volume STATE opens with its keys"
		mg.SetConditions(c)
	}
}

// keepTransitionTimes restores the transition time of unchanged conditions. Observe reports drift and Update then reports the wait. If
// that counted as a transition, every reconcile would write thousands of waiting machines and lose the start time of the wait.
func keepTransitionTimes(mg *v1alpha1.TalosMachine, before []xpv2.Condition) {
	for i, c := range mg.Status.Conditions {
		if same := slices.IndexFunc(before, c.Equal); same >= 0 {
			mg.Status.Conditions[i].LastTransitionTime = before[same].LastTransitionTime
		}
	}
}

// A phase selects the conditions of a machine. The zero value leaves them unchanged.
type phase int

const (
	phaseRemoved phase = 1 + iota
	phaseTeardown
	phaseRemovalResumed
	phaseAwaitingCluster
	phaseUnapproved
	phaseUnapprovedDuplicate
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
var notReady = map[phase]struct {
	reason  xpv2.ConditionReason
	message string
}{
	phaseRemoved:  {reasons.Removed, "The machine was removed from its cluster. If this object remains, delete it"},
	phaseTeardown: {reasons.Teardown, "The machine is being torn down with its cluster"},
	phaseRemovalResumed: {
		reasons.RemovalResumed,
		"The removal of the machine started before this object was restored from a backup; see the Removal condition for its progress",
	},
	phaseAwaitingCluster:     {reason: reasons.AwaitingCluster},
	phaseUnapproved:          {reasons.AwaitingApproval, "The machine is not configured before spec.forProvider.approved is true"},
	phaseUnapprovedDuplicate: {reason: xpv2.ReasonUnavailable},
	phaseUnconfigured:        {xpv2.ReasonCreating, "The machine is waiting for its configuration"},
	phaseClusterDeleting: {reasons.AwaitingCluster, "The TalosCluster is being deleted, so machines in maintenance mode are not " +
		"configured"},
	phaseClusterStarting:   {reasons.AwaitingCluster, "The machine receives its configuration when the cluster has started"},
	phaseMembershipUnknown: {reason: reasons.MembershipUnknown},
	phaseDiskLost:          {reason: reasons.DiskLost},
}

// report sets the conditions from the observation and from the error of Observe.
func (e *external) report(mg *v1alpha1.TalosMachine, err error) {
	o := &e.observed
	mg.Status.AtProvider.BlockedDrain = nil
	switch {
	case o.phase == phaseRemoved:
		e.marker.markRemoved(mg)
	case o.phase == phaseUnapproved, o.phase == phaseUnapprovedDuplicate:
		markRemovable(mg, facts.Cluster{}, facts.Machine{})
	case o.phase == phaseConfigured:
		e.setDriftStatus(mg)
		if markReady(mg, o.Observation, o.facts); err == nil {
			e.markConfig(mg, o.unfinished)
		}
	case o.phase >= phaseMaintenance:
		markUnconfigured(mg)
	}
	markPhase(mg, o.phase, o.detail)
	markError(mg, err)
}

func markPhase(mg *v1alpha1.TalosMachine, p phase, detail string) {
	if c, ok := notReady[p]; ok {
		setCondition(mg, xpv2.TypeReady, corev1.ConditionFalse, c.reason, cmp.Or(c.message, detail))
	}
	if p == phaseUnapprovedDuplicate {
		markStateUnknown(mg, reasons.DuplicateUUID, detail)
	}
	if p == phaseDiskLost {
		const see = "The machine was a cluster member and is now in maintenance mode; the Ready condition has the next step"
		clearKeyFailure(mg)
		setCondition(mg, v1alpha1.TypeReachable, corev1.ConditionFalse, reasons.DiskLost, see)
		setCondition(mg, v1alpha1.TypeConfigApplied, corev1.ConditionFalse, reasons.DiskLost, see)
	}
}

// waitingPhase returns the phase and the message of a machine in maintenance mode that is not configured now.
func waitingPhase(mg *v1alpha1.TalosMachine, f facts.Cluster, d step.Decision) (phase, string) {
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
	case refused && slices.Contains(etcdStartReasons, r.Refusal.Reason) && install.IsClusterStarting(f):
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
		setCondition(mg, v1alpha1.TypeConfigApplied, corev1.ConditionFalse, c.config, conditions.Sentence(c))
	default:
		setCondition(mg, xpv2.TypeReady, corev1.ConditionFalse, xpv2.ReasonUnavailable, c.Error())
		if c.reachable != "" {
			markStateUnknown(mg, c.reachable, c.Error())
		}
	}
}
