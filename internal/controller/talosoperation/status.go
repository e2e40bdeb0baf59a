package talosoperation

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/crossplane/crossplane-runtime/v2/pkg/event"
	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	kerrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/act"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/guard"
	"github.com/maesh/provider-ichor/internal/decide/operation"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/kube/conditions"
	"github.com/maesh/provider-ichor/internal/kube/requeue"
)

// These are the event reasons.
const (
	eventStep     event.Reason = "OperationStep"
	eventFinished event.Reason = "OperationFinished"
)

// updateStatus writes the status if it has changed.
func (p *reconcileState) updateStatus(ctx context.Context, before *v1alpha1.TalosOperationStatus) error {
	s := &p.op.Status
	s.Turns, s.Snapshot = p.record.Turns, p.record.Snapshot
	if s.FinishedAt == nil {
		s.Progress = p.request.Progress()
	}
	if equality.Semantic.DeepEqual(before, s) {
		return nil
	}
	if err := client.IgnoreNotFound(p.kube.Status().Update(ctx, p.op)); err != nil {
		return fmt.Errorf("cannot write the status of TalosOperation %q: %w", p.op.GetName(), err)
	}
	return nil
}

// A report is the result of one reconcile for one machine.
type report struct {
	machine string
	// reason is why the machine is blocked, or empty if it is making progress.
	reason  xpv2.ConditionReason
	message string
	refusal *guard.Refusal
	// obstacle is a wait for something other than the progress of requested work.
	obstacle *guard.Refusal
	drain    *v1alpha1.BlockedDrain
	// soon is true if the next step may be possible immediately.
	soon bool
}

// newReport converts an outcome into a report. It returns an error only for an update conflict.
func (p *reconcileState) newReport(machine string, o step.Outcome, err error) (report, error) {
	r := report{machine: machine, message: o.Message, drain: act.BlockedDrain(o.Cause)}
	switch {
	case errors.As(err, &r.refusal):
		r.message = r.refusal.Error()
		if r.refusal.Reason == reasons.ClusterTransitioning {
			r.reason = reasons.ClusterTransitioning
		}
	case kerrors.IsConflict(err):
		return r, err
	case err != nil:
		r.reason, r.message = reasons.StepFailed, fmt.Sprintf("%s: %s. The provider retries automatically", machine, err)
		p.events.Event(p.op, event.Warning(eventStep, err))
	case o.Result == step.Underway:
		r.message = fmt.Sprintf("%s: %s is in progress and can take several minutes", machine, o.Step)
	case o.Result == step.Acted:
		if o.LastCallErr != nil {
			r.message += fmt.Sprintf(". The last attempt failed: %s", o.LastCallErr)
		}
		r.soon = true
		p.events.Event(p.op, event.Normal(eventStep, r.message))
	case o.Result == step.Finished:
		r.soon, r.message = true, "Finished with "+machine
	case o.Reason == reasons.WaitingForLock, o.Reason == reasons.WaitingForTurn:
		r.reason = reasons.LockHeld
	case o.Reason == reasons.ClusterTransitioning:
		r.reason = reasons.ClusterTransitioning
	case reasons.ClassOf(o.Reason) >= reasons.Waiting:
		r.obstacle = &guard.Refusal{Reason: o.Reason, Message: o.Message}
	}
	return r, nil
}

// applyOutcome sets the status from the outcome of a single machine.
func (p *reconcileState) applyOutcome(machine string, o step.Outcome, err error) (reconcile.Result, error) {
	r, err := p.newReport(machine, o, err)
	if err != nil {
		return reconcile.Result{}, err
	}
	return p.applyReports(r), nil
}

// applyReports sets the status from the reports and returns when to requeue. With several reports, it prefers a refusal or a failure.
func (p *reconcileState) applyReports(all ...report) reconcile.Result {
	shown, after := all[0], p.wait
	paused := !slices.ContainsFunc(all, func(r report) bool { return r.reason == "" })
	var names []string
	for _, r := range all {
		names = append(names, r.machine)
		if (cmp.Or(shown.refusal, shown.obstacle) == nil && r.obstacle != nil) || (shown.refusal == nil && r.refusal != nil) ||
			(shown.reason == "" && r.reason == reasons.StepFailed) {
			shown = r
		}
		if r.soon {
			after = min(requeue.Soon, p.wait)
		}
	}
	if len(all) > 1 {
		shown.message = fmt.Sprintf("%d workers are in progress: %s. %s", len(all), step.Summarize(names), shown.message)
	}
	p.op.Status.BlockedDrain = shown.drain
	if p.markPlanned(cmp.Or(shown.refusal, shown.obstacle)); paused {
		p.setPhase(v1alpha1.OperationPaused, shown.reason, shown.message)
	} else {
		p.markRunning(shown.message)
	}
	return reconcile.Result{RequeueAfter: after}
}

// setCondition sets a condition with the observed generation.
func (p *reconcileState) setCondition(t xpv2.ConditionType, status corev1.ConditionStatus, reason xpv2.ConditionReason, message string) {
	p.op.Status.SetConditions(conditions.Stamp(conditions.New(t, status, reason, message), p.op, p.clock.Now()))
}

// markPlanned reports whether the operation may start or continue with its next machine.
func (p *reconcileState) markPlanned(r *guard.Refusal) {
	plan := &v1alpha1.OperationPlan{Verdict: v1alpha1.PlanReady, Targets: p.targetNames(), Steps: p.steps}
	if p.op.Status.Plan = plan; r == nil {
		p.setCondition(v1alpha1.TypePlanned, corev1.ConditionTrue, reasons.PlanReady, "")
		return
	}
	plan.Verdict, plan.Reason, plan.Message, plan.WayOut = v1alpha1.PlanBlocked, string(r.Reason), r.Message, r.NextStep
	p.setCondition(v1alpha1.TypePlanned, corev1.ConditionFalse, xpv2.ConditionReason(r.Reason), r.Error())
}

// markBlocked reports the refusal that blocks the next machine.
func (p *reconcileState) markBlocked(r *guard.Refusal) {
	if r.Reason == reasons.ClusterTransitioning {
		p.setPhase(v1alpha1.OperationPaused, reasons.ClusterTransitioning, r.Error())
	} else {
		p.markRunning(r.Error())
	}
	p.markPlanned(r)
}

// markPaused reports that a user has paused the operation, and whether the next machine could otherwise start.
func (p *reconcileState) markPaused(r *guard.Refusal) {
	p.markPlanned(r)
	message := "The operation is paused. No machine is disrupted before spec.paused is false"
	if meta.IsPaused(p.op) {
		message = "The operation is paused. Remove its crossplane.io/paused annotation to resume"
	}
	p.setPhase(v1alpha1.OperationPaused, reasons.PausedByUser, message)
}

// reportIfBlocked returns true and updates the status if a pause or a refusal blocks the next machine. It rejects an operation that can
// never start, so that the operation does not block others.
func (p *reconcileState) reportIfBlocked(ctx context.Context, r *guard.Refusal) (bool, error) {
	switch r = p.withConfirmation(r); {
	case operation.IsPermanent(r) && len(p.record.Turns) == 0:
		return true, p.reject(ctx, r)
	case p.isPaused():
		p.markPaused(r)
	case r != nil:
		p.markBlocked(r)
	default:
		return false, nil
	}
	return true, nil
}

var errNeedsSurvey = errors.New("cached facts cannot reject an operation")

// reject ends an operation that can no longer start, and records the reason. That is final, so it returns errNeedsSurvey for cached facts,
// which may predate the outage or the machine for which the operation was created.
func (p *reconcileState) reject(ctx context.Context, r *guard.Refusal) error {
	if p.source != facts.Survey {
		return errNeedsSurvey
	}
	p.markPlanned(r)
	p.record.Why = r.Error()
	return p.end(ctx, v1alpha1.OperationRejected)
}

// markRunning reports the current activity or wait.
func (p *reconcileState) markRunning(message string) {
	phase := v1alpha1.OperationRunning
	if len(p.record.Turns) == 0 && p.record.Replaces == "" {
		phase = v1alpha1.OperationPending
	}
	p.setPhase(phase, reasons.NotPaused, message)
}

func (p *reconcileState) setPhase(phase v1alpha1.OperationPhase, reason xpv2.ConditionReason, message string) {
	status, pausedMessage := corev1.ConditionFalse, ""
	if phase == v1alpha1.OperationPaused {
		status, pausedMessage = corev1.ConditionTrue, message
	}
	p.op.Status.Phase, p.op.Status.Message, p.op.Status.Deferred = phase, message, reason == reasons.ClusterTransitioning
	p.setCondition(v1alpha1.TypePaused, status, reason, pausedMessage)
	if p.record.Phase != "" {
		return
	}
	for _, t := range []xpv2.ConditionType{v1alpha1.TypeSucceeded, xpv2.TypeReady} {
		p.setCondition(t, corev1.ConditionFalse, reasons.OperationRunning, "")
	}
}

// markFinished reports the result of the operation. It also sets Ready, which Compositions use to detect success.
func (p *reconcileState) markFinished() {
	status, reason, message := corev1.ConditionTrue, xpv2.ConditionReason(reasons.OperationSucceeded), "All machines were processed"
	switch {
	case p.record.Phase == v1alpha1.OperationCancelled:
		status, reason, message = corev1.ConditionFalse, reasons.OperationCancelled, "The operation was canceled. Machines that were "+
			"already processed are not reverted"
	case p.record.Phase == v1alpha1.OperationRejected:
		status, reason, message = corev1.ConditionFalse, reasons.OperationRejected, p.record.Why
	case p.record.Phase == v1alpha1.OperationFailed:
		status, reason, message = corev1.ConditionFalse, reasons.OperationFailed, fmt.Sprintf(
			"%s. To retry, set the annotation %s of this operation to a new value, such as the date",
			p.record.Why, v1alpha1.AnnotationRetry)
	case p.op.Spec.Kind == v1alpha1.OperationRenewCredentials:
		message = "Renewed the credentials of TalosCluster " + p.op.Spec.ClusterRef.Name
	case p.record.Replaces != "":
		message = fmt.Sprintf("The CA of the %s API was rotated, and only the new CA is trusted", p.op.Spec.Authority)
	case p.record.Restore.Founder != "":
		message = fmt.Sprintf("etcd was restored from snapshot %s", p.record.Restore.Snapshot)
	case p.record.Snapshot != nil:
		message = fmt.Sprintf("Stored snapshot %s (%d bytes)", p.record.Snapshot.Name, p.record.Snapshot.Size)
	}
	if p.record.Notice != "" && status == corev1.ConditionTrue {
		message += ". " + p.record.Notice
	}
	p.setPhase(p.record.Phase, reasons.NotPaused, message)
	for _, t := range []xpv2.ConditionType{v1alpha1.TypeSucceeded, xpv2.TypeReady} {
		p.setCondition(t, status, reason, message)
	}
	if s := &p.op.Status; s.FinishedAt == nil {
		s.Progress = p.request.Progress()
		s.FinishedAt = p.record.At
		p.events.Event(p.op, event.Normal(eventFinished, message))
	}
}
