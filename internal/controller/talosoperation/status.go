package talosoperation

import (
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
	"github.com/maesh/provider-ichor/internal/decide/guard"
	"github.com/maesh/provider-ichor/internal/decide/operation"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/kube/conditions"
	"github.com/maesh/provider-ichor/internal/kube/requeue"
)

// Reasons of events.
const (
	eventStep     event.Reason = "OperationStep"
	eventFinished event.Reason = "OperationFinished"
)

// show writes the status if it has changed.
func (p *pass) show(ctx context.Context, before *v1alpha1.TalosOperationStatus) error {
	s := &p.op.Status
	s.Turns, s.Snapshot = p.record.Turns, p.record.Snapshot
	if s.FinishedAt == nil {
		s.Progress = p.asked.Progress()
	}
	if equality.Semantic.DeepEqual(before, s) {
		return nil
	}
	if err := client.IgnoreNotFound(p.kube.Status().Update(ctx, p.op)); err != nil {
		return fmt.Errorf("cannot write the status of TalosOperation %q: %w", p.op.GetName(), err)
	}
	return nil
}

// A report is what became of the turn of one machine in a pass.
type report struct {
	machine string
	// reason why the operation is paused for it; empty if it runs.
	reason  xpv2.ConditionReason
	message string
	refusal *guard.Refusal
	drain   *v1alpha1.BlockedDrain
	// soon is true if there may be more to do at once.
	soon bool
}

// told makes a report of an outcome. The error is that somebody else has written the object meanwhile.
func (p *pass) told(machine string, o step.Outcome, err error) (report, error) {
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
		r.reason, r.message = reasons.StepFailed, fmt.Sprintf("%s: %s. It is tried again by itself", machine, err)
		p.events.Event(p.op, event.Warning(eventStep, err))
	case o.Result == step.Underway:
		r.message = fmt.Sprintf("%s: %s is under way. That can take some minutes", machine, o.Step)
	case o.Result == step.Acted:
		if o.Before != nil {
			r.message += fmt.Sprintf(". The last attempt failed: %s", o.Before)
		}
		r.soon = true
		p.events.Event(p.op, event.Normal(eventStep, r.message))
	case o.Result == step.Finished:
		r.soon, r.message = true, machine+" had its turn"
	case o.Reason == reasons.WaitingForLock, o.Reason == reasons.WaitingForTurn:
		r.reason = reasons.LockHeld
	case o.Reason == reasons.ClusterTransitioning:
		r.reason = reasons.ClusterTransitioning
	}
	return r, nil
}

// tellOne shows what became of the only turn in a pass.
func (p *pass) tellOne(machine string, o step.Outcome, err error) (reconcile.Result, error) {
	r, err := p.told(machine, o, err)
	if err != nil {
		return reconcile.Result{}, err
	}
	return p.tell(r), nil
}

// tell shows what became of turns, and says when the next pass follows. Of several machines it shows what is in the way of one of them.
func (p *pass) tell(all ...report) reconcile.Result {
	shown, after := all[0], p.wait
	paused := !slices.ContainsFunc(all, func(r report) bool { return r.reason == "" })
	var names []string
	for _, r := range all {
		names = append(names, r.machine)
		if (shown.refusal == nil && r.refusal != nil) || (shown.reason == "" && r.reason == reasons.StepFailed) {
			shown = r
		}
		if r.soon {
			after = min(requeue.Soon, p.wait)
		}
	}
	if len(all) > 1 {
		shown.message = fmt.Sprintf("%d workers have their turns: %s. %s", len(all), step.Some(names), shown.message)
	}
	p.op.Status.BlockedDrain = shown.drain
	if p.planned(shown.refusal); paused {
		p.waits(v1alpha1.OperationPaused, shown.reason, shown.message)
	} else {
		p.running(shown.message)
	}
	return reconcile.Result{RequeueAfter: after}
}

// mark a condition of the generation that was looked at.
func (p *pass) mark(t xpv2.ConditionType, status corev1.ConditionStatus, reason xpv2.ConditionReason, message string) {
	p.op.Status.SetConditions(conditions.Stamp(conditions.New(t, status, reason, message), p.op, p.clock.Now()))
}

// planned shows whether the operation may begin, or go on with its next machine.
func (p *pass) planned(r *guard.Refusal) {
	plan := &v1alpha1.OperationPlan{Verdict: v1alpha1.PlanReady, Steps: p.steps}
	if p.op.Status.Plan = plan; r == nil {
		p.mark(v1alpha1.TypePlanned, corev1.ConditionTrue, reasons.PlanReady, "")
		return
	}
	plan.Verdict, plan.Reason, plan.Message, plan.WayOut = v1alpha1.PlanBlocked, string(r.Reason), r.Message, r.WayOut
	p.mark(v1alpha1.TypePlanned, corev1.ConditionFalse, xpv2.ConditionReason(r.Reason), r.Error())
}

// blocked shows what keeps the next machine from having its turn.
func (p *pass) blocked(r *guard.Refusal) {
	if r.Reason == reasons.ClusterTransitioning {
		p.waits(v1alpha1.OperationPaused, reasons.ClusterTransitioning, r.Error())
	} else {
		p.running(r.Error())
	}
	p.planned(r)
}

// paused shows that a person keeps the next machine from having its turn, and whether it could have it.
func (p *pass) paused(r *guard.Refusal) {
	p.planned(r)
	message := "No machine is taken down before spec.paused is false"
	if meta.IsPaused(p.op) {
		message = "The operation is paused. Remove its crossplane.io/paused annotation to resume"
	}
	p.waits(v1alpha1.OperationPaused, reasons.PausedByUser, message)
}

// holds reports whether a person, or what was found, keeps the next machine from having its turn, and shows that. An operation that can
// never begin ends here, so that it is in nobody's way.
func (p *pass) holds(ctx context.Context, r *guard.Refusal) (bool, error) {
	switch {
	case operation.Never(r) && len(p.record.Turns) == 0:
		return true, p.reject(ctx, r)
	case p.isPaused():
		p.paused(r)
	case r != nil:
		p.blocked(r)
	default:
		return false, nil
	}
	return true, nil
}

// reject ends an operation that is not to begin any more, and says why.
func (p *pass) reject(ctx context.Context, r *guard.Refusal) error {
	p.planned(r)
	p.record.Why = r.Error()
	return p.end(ctx, v1alpha1.OperationRejected)
}

// running shows what happens now, or what is waited for.
func (p *pass) running(message string) {
	phase := v1alpha1.OperationRunning
	if len(p.record.Turns) == 0 && p.record.Replaces == "" {
		phase = v1alpha1.OperationPending
	}
	p.waits(phase, reasons.NotPaused, message)
}

func (p *pass) waits(phase v1alpha1.OperationPhase, reason xpv2.ConditionReason, message string) {
	status, told := corev1.ConditionFalse, ""
	if phase == v1alpha1.OperationPaused {
		status, told = corev1.ConditionTrue, message
	}
	p.op.Status.Phase, p.op.Status.Message = phase, message
	p.mark(v1alpha1.TypePaused, status, reason, told)
	if p.record.Phase != "" {
		return
	}
	for _, t := range []xpv2.ConditionType{v1alpha1.TypeSucceeded, xpv2.TypeReady} {
		p.mark(t, corev1.ConditionFalse, reasons.OperationRunning, "")
	}
}

// finished shows how the operation ended. Whoever composes it knows that by Ready.
func (p *pass) finished() {
	status, reason, message := corev1.ConditionTrue, xpv2.ConditionReason(reasons.OperationSucceeded), "Every machine had its turn"
	switch {
	case p.record.Phase == v1alpha1.OperationCancelled:
		status, reason, message = corev1.ConditionFalse, reasons.OperationCancelled, "It was called off. Who had a turn stays as it is"
	case p.record.Phase == v1alpha1.OperationRejected:
		status, reason, message = corev1.ConditionFalse, reasons.OperationRejected, p.record.Why
	case p.record.Phase == v1alpha1.OperationFailed:
		status, reason, message = corev1.ConditionFalse, reasons.OperationFailed, fmt.Sprintf(
			"%s. To have it tried again, set the annotation %s of this operation to a new value, such as the date",
			p.record.Why, v1alpha1.AnnotationRetry)
	case p.record.Notice != "":
		message += ". " + p.record.Notice
	case p.record.Replaces != "":
		message = fmt.Sprintf("The new authority of the %s API is the only one", p.op.Spec.Authority)
	case p.record.Restore.Founder != "":
		message = fmt.Sprintf("Etcd serves what snapshot %s had. Reboot the workers if their pods behave as if nothing had happened",
			p.record.Restore.Snapshot)
	case p.record.Snapshot != nil:
		message = fmt.Sprintf("Snapshot %s was kept, with %d bytes", p.record.Snapshot.Name, p.record.Snapshot.Size)
	}
	p.waits(p.record.Phase, reasons.NotPaused, message)
	for _, t := range []xpv2.ConditionType{v1alpha1.TypeSucceeded, xpv2.TypeReady} {
		p.mark(t, status, reason, message)
	}
	if s := &p.op.Status; s.FinishedAt == nil {
		s.Progress = p.asked.Progress()
		s.FinishedAt = p.record.At
		p.events.Event(p.op, event.Normal(eventFinished, message))
	}
}
