package talosmachine

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/crossplane/crossplane-runtime/v2/pkg/event"
	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/controller/talosmachine/status"
	"github.com/maesh/provider-ichor/internal/decide/guard"
	"github.com/maesh/provider-ichor/internal/decide/removal"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/metrics"
	"github.com/maesh/provider-ichor/internal/survey"
)

func (m *marker) markWaiting(mg *v1alpha1.TalosMachine, o step.Outcome) {
	status.SetCondition(mg, v1alpha1.TypeRemoval, corev1.ConditionFalse, xpv2.ConditionReason(o.Reason), o.Message)
	m.setStep(mg, cmp.Or(string(o.Step), string(o.Reason)), o.Message, o.Irreversible)
	m.record.Event(mg, event.Normal(eventRemovalWaits, fmt.Sprintf("%s: %s", o.Reason, o.Message)))
}

// markRefused reports a removal that a guard refuses. Crossplane records the event, because the refusal is returned as an error.
func (m *marker) markRefused(mg *v1alpha1.TalosMachine, o step.Outcome) {
	reason := xpv2.ConditionReason(o.Reason)
	if was := mg.GetCondition(v1alpha1.TypeRemoval); was.Status != corev1.ConditionFalse || was.Reason != reason {
		metrics.Refusal(string(reason))
	}
	message := o.Message
	canCancel := meta.WasDeleted(mg) && !o.Irreversible && survey.SpecFacts(mg).CanOrphan()
	if r, ok := errors.AsType[*guard.Refusal](o.Cause); ok && canCancel && !r.CoversPolicies {
		// The refusal's advice completes the removal. A user who deleted the object by mistake needs different advice.
		message += " If the deletion was a mistake, remove Delete from spec.managementPolicies. Only the object is then deleted, and " +
			"you can create it again."
	}
	status.SetCondition(mg, v1alpha1.TypeRemoval, corev1.ConditionFalse, reason, message)
	m.setStep(mg, string(reason), message, o.Irreversible)
}

func (m *marker) markActed(mg *v1alpha1.TalosMachine, o step.Outcome) {
	name := string(o.Step)
	if !m.isAt(mg, o.Step) {
		metrics.Removal(name)
	}
	status.SetCondition(mg, v1alpha1.TypeRemoval, corev1.ConditionTrue, xpv2.ConditionReason(name), o.Message)
	m.setStep(mg, name, o.Message, o.Irreversible)
	m.record.Event(mg, event.Normal(eventRemoval, o.Message))
}

// markFailed reports a removal step that failed. Crossplane records the event from the returned error.
func (m *marker) markFailed(mg *v1alpha1.TalosMachine, o step.Outcome) {
	status.SetCondition(mg, v1alpha1.TypeRemoval, corev1.ConditionFalse, xpv2.ConditionReason(o.Step), o.Message)
	m.setStep(mg, string(o.Step), o.Message, o.Irreversible)
}

// isAt reports whether the previous reconcile left the removal at step s.
func (m *marker) isAt(mg *v1alpha1.TalosMachine, s step.Step) bool {
	was := mg.Status.AtProvider.Removal
	return was != nil && was.Step == string(s)
}

// overdueMessage returns a sentence with the time limit if step s has exceeded it, or an empty string.
func (m *marker) overdueMessage(mg *v1alpha1.TalosMachine, s step.Step, limit time.Duration) string {
	if !m.isAt(mg, s) || m.clock.Since(mg.Status.AtProvider.Removal.Since.Time) <= limit {
		return ""
	}
	return fmt.Sprintf(". This step has taken longer than %s", limit)
}

func (m *marker) markLeavingEtcd(mg *v1alpha1.TalosMachine) {
	const message = "The machine is leaving etcd, which takes up to nine minutes. The provider then verifies the result with the " +
		"other members."
	status.SetCondition(mg, v1alpha1.TypeRemoval, corev1.ConditionTrue, reasons.LeaveEtcd, message)
	m.setStep(mg, reasons.LeaveEtcd, message, true)
}

func (m *marker) markRemoved(mg *v1alpha1.TalosMachine) {
	const message = "The machine was removed from its cluster"
	status.SetCondition(mg, v1alpha1.TypeRemoval, corev1.ConditionTrue, reasons.Removed, message)
	m.setStep(mg, reasons.Removed, message, true)
}

// setStep records the removal step in the status. The timestamp changes only with the step. The Removable condition is dropped from a
// leaving machine, because it would be stale once the removal has started.
func (m *marker) setStep(mg *v1alpha1.TalosMachine, step, message string, irreversible bool) {
	if mg.IsLeaving() {
		dropCondition(mg, v1alpha1.TypeRemovable)
	}
	since := metav1.NewTime(m.clock.Now().Truncate(time.Second))
	if was := mg.Status.AtProvider.Removal; was != nil && was.Step == step {
		since = was.Since
	}
	o := &v1alpha1.RemovalObservation{Step: step, Since: since, Irreversible: irreversible, Message: message}
	if r, err := mg.RemovalRecord(); err == nil && r != nil {
		o.MemberID = r.MemberID
	}
	mg.Status.AtProvider.Removal = o
}

// clearRemoval removes the status of a canceled removal.
func clearRemoval(mg *v1alpha1.TalosMachine) {
	dropCondition(mg, v1alpha1.TypeRemoval)
	mg.Status.AtProvider.Removal = nil
}

func dropCondition(mg *v1alpha1.TalosMachine, t xpv2.ConditionType) {
	mg.Status.Conditions = slices.DeleteFunc(mg.Status.Conditions, func(c xpv2.Condition) bool { return c.Type == t })
}

func (v removalWorkflow) report(o step.Outcome) {
	if _, surveyed := o.Observed.Machine(idOf(v.mg)); surveyed {
		v.setTargetStatus(v.mg, o.Observed)
	}
	switch o.Result {
	case step.Underway:
		v.marker.markLeavingEtcd(v.mg)
	case step.Acted:
		again := v.marker.isAt(v.mg, o.Step)
		o.Message += v.retryAdvice(o, again)
		v.marker.markActed(v.mg, o)
		if again && o.Step == step.Reset {
			v.requeueAfterWait(v.mg) // Retrying every second would not unblock the reset sooner.
		}
	case step.Waits:
		if o.Reason == reasons.DrainBlocked {
			o.Message += v.marker.overdueMessage(v.mg, o.Step, v.drainTimeout(v.mg))
		}
		if slices.Contains([]reasons.Reason{reasons.WaitingForLock, reasons.WaitingForTurn, reasons.WaitingForCapacity}, o.Reason) {
			// The step did not run, and a lost lock no longer shows whether the removal is irreversible.
			o.Irreversible = removal.Irreversible(o.Observed, idOf(v.mg)) || wasIrreversible(v.mg)
		}
		v.marker.markWaiting(v.mg, o)
	case step.Refused:
		v.marker.markRefused(v.mg, o)
	case step.Rejected, step.Failed:
		if o.Step != "" {
			v.marker.markFailed(v.mg, o)
		}
	case step.Finished:
		v.marker.markRemoved(v.mg)
	}
	if slices.Contains([]step.Result{step.Underway, step.Waits, step.Refused}, o.Result) && !o.Elsewhere {
		v.pollRemoval(v.mg)
	}
}

// retryAdvice returns the part of the message that the facts cannot provide: that a repeated step has not worked yet, and the next step.
func (v removalWorkflow) retryAdvice(o step.Outcome, again bool) string {
	name := v.mg.GetName()
	switch {
	case o.Step == step.Drain:
		late := v.marker.overdueMessage(v.mg, o.Step, v.drainTimeout(v.mg))
		if late == "" {
			return ""
		}
		return late + ". See why these pods are not terminating. If the containers of a pod are permanently gone, delete the pod: " +
			"kubectl delete pod --force"
	case o.Step == step.LeaveEtcd && o.LastCallErr != nil:
		return fmt.Sprintf(". The last attempt failed: %s. If it fails again, see the etcd service of %s "+
			"and of the other control planes", o.LastCallErr, name)
	case o.Step == step.Reset && again:
		return fmt.Sprintf(". The last reset did not start, because Talos was busy with another operation. If it does not start now, "+
			"see the console of %s and power-cycle it", name)
	}
	return ""
}

// wasIrreversible reports whether the status or the removal record shows that the removal is past the point of no return.
func wasIrreversible(mg *v1alpha1.TalosMachine) bool {
	was := mg.Status.AtProvider.Removal
	record, err := mg.RemovalRecord()
	return (was != nil && was.Irreversible) || (err == nil && record != nil && record.Reset)
}
