package talosoperation

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/survey"
)

// isEnding reports whether the operation was canceled or has failed, and must end without processing its remaining machines.
func (p *reconcileState) isEnding() bool { return p.isCanceled() || p.failureMessage() != "" }

func (p *reconcileState) isCanceled() bool { return p.op.Spec.Cancel || meta.WasDeleted(p.op) }

// isPaused reports whether a user has paused the operation, in its spec or with the Crossplane annotation.
func (p *reconcileState) isPaused() bool { return p.op.Spec.Paused || meta.IsPaused(p.op) }

// recoveryTime is how long an operation that is ending waits for a disrupted machine to recover.
const recoveryTime = 5 * time.Minute

// recordEnding records when an operation with a machine in progress was first observed to be ending.
func (p *reconcileState) recordEnding(ctx context.Context) error {
	inProgress := slices.ContainsFunc(p.record.Turns, func(t v1alpha1.OperationTurn) bool { return t.Ended == nil })
	if !p.isEnding() || !inProgress || !p.record.EndingSince.IsZero() {
		return nil
	}
	p.record.EndingSince = metav1.NewTime(p.clock.Now())
	return p.write(ctx, func() {})
}

// hasWaitedEnough reports whether an operation that is ending should stop waiting for its machines.
func (p *reconcileState) hasWaitedEnough() bool {
	return !p.record.EndingSince.IsZero() && p.clock.Since(p.record.EndingSince.Time) > recoveryTime
}

// failureMessage returns why the operation has failed, or an empty string.
func (p *reconcileState) failureMessage() string {
	if why := p.firstMachineFailure(); why != "" {
		return why
	}
	since := p.op.GetCreationTimestamp().Time
	if p.record.RetriedAt.After(since) {
		since = p.record.RetriedAt.Time
	}
	if s := p.op.Spec.ActiveDeadlineSeconds; s != nil && p.clock.Since(since) > time.Duration(*s)*time.Second {
		return fmt.Sprintf("The operation did not finish within %d seconds (spec.activeDeadlineSeconds)", *s)
	}
	return ""
}

// firstMachineFailure returns the failure message of the first failed machine, or an empty string.
func (p *reconcileState) firstMachineFailure() string {
	t, _ := facts.Find(p.record.Turns, func(t v1alpha1.OperationTurn) bool { return t.Failed != "" })
	return t.Failed
}

// stop ends the operation early, as Failed or Cancelled. The deletion of its cluster counts as a cancellation.
func (p *reconcileState) stop(ctx context.Context) error {
	if p.record.Why = p.failureMessage(); p.record.Why == "" || p.isCanceled() {
		return p.end(ctx, v1alpha1.OperationCancelled)
	}
	return p.end(ctx, v1alpha1.OperationFailed)
}

// end releases the locks, records the final phase and removes the finalizer.
func (p *reconcileState) end(ctx context.Context, phase v1alpha1.OperationPhase) error {
	if err := p.releaseAllLocks(ctx); err != nil {
		return err
	}
	p.background.CancelOperation(p.op.GetNamespace(), p.op.GetName())
	now := metav1.NewTime(p.clock.Now())
	p.record.Phase, p.record.At, p.record.Retry = phase, &now, p.op.GetAnnotations()[v1alpha1.AnnotationRetry]
	p.markFinished()
	return p.write(ctx, func() { meta.RemoveFinalizer(p.op, v1alpha1.FinalizerOperation) })
}

// retryIfRequested restarts a failed operation if its retry annotation has a new value, and reports whether it did. The retry covers the
// machines that failed or were not processed.
func (p *reconcileState) retryIfRequested(ctx context.Context) (bool, error) {
	if !survey.IsRetryPending(p.op, p.record) {
		return false, nil
	}
	p.record.Turns = slices.DeleteFunc(p.record.Turns, func(t v1alpha1.OperationTurn) bool { return t.Failed != "" })
	p.record.Phase, p.record.At, p.record.Why, p.record.EndingSince = "", nil, "", metav1.Time{}
	p.record.Retry, p.record.RetriedAt = p.op.GetAnnotations()[v1alpha1.AnnotationRetry], metav1.NewTime(p.clock.Now())
	return true, p.write(ctx, func() {})
}

// deleteAfterTTL has a finished operation deleted when its TTL has expired. A provider may not delete its own kinds, so it adds a
// reference to a nonexistent owner. The garbage collector then deletes the operation, unless it has another owner.
func (p *reconcileState) deleteAfterTTL(ctx context.Context) (reconcile.Result, error) {
	before := p.op.Status.DeepCopy()
	p.markFinished() // The provider may have stopped before it updated the status.
	ttl := p.op.Spec.TTLSecondsAfterFinished
	if err := p.updateStatus(ctx, before); err != nil || ttl == nil || meta.WasDeleted(p.op) {
		return reconcile.Result{}, err
	}
	if left := time.Duration(*ttl)*time.Second - p.clock.Since(p.record.At.Time); left > 0 {
		return reconcile.Result{RequeueAfter: left}, nil
	}
	gone := metav1.OwnerReference{APIVersion: "v1", Kind: "ConfigMap", Name: "finished", UID: types.UID("finished-" + string(p.op.GetUID()))}
	return reconcile.Result{}, p.write(ctx, func() { meta.AddOwnerReference(p.op, gone) })
}
