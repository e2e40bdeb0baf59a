package disruption

import (
	"context"
	"errors"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	kerrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/act"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/kube/clusterlock"
	"github.com/maesh/provider-ichor/internal/kube/conditions"
	"github.com/maesh/provider-ichor/internal/talos"
)

// withoutLock returns the outcome of a run that did not get the lock.
func (r *Runner) withoutLock(ctx context.Context, w Work, held bool, err error) (step.Outcome, error) {
	if te, ok := errors.AsType[*TransitioningError](err); ok {
		o := step.Outcome{Result: step.Waits, Reason: reasons.ClusterTransitioning, Message: conditions.Sentence(te), Cause: err}
		return o, r.yieldLock(ctx, w, held)
	}
	if he, ok := errors.AsType[*clusterlock.HeldError](err); ok {
		reason := reasons.Reason(reasons.WaitingForLock)
		if he.Limit > 0 {
			reason = reasons.WaitingForTurn
		}
		return step.Outcome{Result: step.Waits, Reason: reason, Message: WaitsForLock(w.Cluster.Name, he), Cause: err}, nil
	}
	if w.Object != nil && kerrors.HasStatusCause(err, corev1.NamespaceTerminatingCause) {
		return terminatingOutcome(w), nil
	}
	return failedOutcome(fmt.Errorf("cannot acquire the cluster lock: %w", err))
}

// yieldLock uncordons the Node and releases the lock, so that a deferred workflow cannot block the removal that it waits for.
func (r *Runner) yieldLock(ctx context.Context, w Work, held bool) error {
	f, err := r.cache.WithTarget(ctx, w.Cluster, w.target())
	if err != nil {
		return fmt.Errorf("cannot determine whether the Node is cordoned: %w", err)
	}
	m, _ := f.Machine(w.target())
	node, _ := m.Node.Get()
	return r.Undo(ctx, w, node.OwnCordon || (held && m.Record != nil))
}

// act executes one step and returns its outcome. started is true if an earlier step may have changed the machine.
func (r *Runner) act(
	ctx context.Context, w Work, wf Workflow, lock *clusterlock.Held, started bool, f facts.Cluster, d step.Act,
) (step.Outcome, error) {
	o := step.Outcome{
		Result: step.Acted, Step: d.Step, Machine: d.Machine, Message: d.Message, Irreversible: d.Irreversible, Observed: f,
		LastCallErr: r.actor.CallFailed(w.Disruption()),
	}
	err := r.executeStep(ctx, w, wf, lock, f, d)
	if rollout, ok := wf.(Rollout); !ok || !w.shared || !rollout.IsLocal(d.Step) {
		r.cache.Invalidate(w.Cluster)
	}
	switch {
	case err != nil:
		return r.classifyError(ctx, w, o, started, err)
	case d.Final:
		o.Result = step.Finished
		return o, releaseLock(ctx, lock)
	}
	return o, nil
}

// classifyError turns the error of a step into a wait, a rejection or a failure.
func (r *Runner) classifyError(ctx context.Context, w Work, o step.Outcome, started bool, err error) (step.Outcome, error) {
	if blocked, ok := errors.AsType[act.Blocked](err); ok {
		reason, lock := blocked.Wait()
		o.Result, o.Reason, o.Message, o.Cause = step.Waits, reason, conditions.Sentence(blocked), blocked
		return o, r.applyLockAction(ctx, w, lock)
	}
	if lost, ok := errors.AsType[*clusterlock.LostError](err); ok { // As a failure, it would be retried with a growing backoff.
		o.Result, o.Reason, o.Message, o.Elsewhere = step.Waits, reasons.WaitingForLock, lostLockMessage(lost), lost.Elsewhere
		o.Cause = lost
		return o, nil
	}
	o.Result, o.Message = step.Failed, conditions.Sentence(err)
	switch talos.ClassOf(err) {
	case talos.Ambiguous:
		o.Result, o.Reason = step.Waits, reasons.OutcomeUnknown
		o.Message = fmt.Sprintf("The outcome of the last step (%s) is unknown: %s. The provider will observe the machine again",
			o.Step, talos.CauseOf(err))
		return o, nil
	case talos.Rejected:
		if o.Result = step.Rejected; !started { // The machine is unchanged, so the lock is released.
			err = errors.Join(err, r.applyLockAction(ctx, w, step.ReleaseLock))
		}
	default:
	}
	return o, err
}

func (r *Runner) executeStep(ctx context.Context, w Work, wf Workflow, lock *clusterlock.Held, f facts.Cluster, d step.Act) error {
	target, ok := f.Machine(d.Machine)
	if !ok {
		return fmt.Errorf("the survey of cluster %q does not include machine %q", w.Cluster.Name, d.Machine)
	}
	if w.Clients == nil && !d.Final {
		return fmt.Errorf("cannot connect to the cluster: %w", w.ConnectErr)
	}
	w.Recorder, _ = wf.(act.Recorder)
	if p, ok := wf.(Preparer); ok {
		if err := p.Prepare(ctx, d, &w.Inputs); err != nil {
			return err
		}
	}
	return r.actor.Do(ctx, act.Job{By: w.Disruption(), Lock: lock, Facts: f, Target: target, Inputs: w.Inputs}, d)
}

// applyLockAction keeps or releases the lock as a wait or a refusal specifies. Past the point of no return, only step.Lend releases it.
func (r *Runner) applyLockAction(ctx context.Context, w Work, l step.Lock) error {
	if w.SingleStep {
		return nil // Run releases the lock.
	}
	var err error
	switch l {
	case step.Keep:
	case step.Lend:
		return r.locks.Release(ctx, w.Cluster, w.By)
	case step.ReleaseLock:
		err = r.locks.ReleaseIfReversible(ctx, w.Cluster, w.By)
	case step.Undo:
		err = r.Undo(ctx, w, true)
	}
	if ie := (*IrreversibleError)(nil); errors.As(err, &ie) {
		return nil
	}
	return err
}

// Undo reverts a blocked disruption and releases the lock. A Node that stayed cordoned without the lock would leave two machines out of
// service when the next disruption starts. If cordoned is false, Undo does not use the Kubernetes API of the workload cluster, which may
// be down. Past the point of no return, it reverts nothing and returns *IrreversibleError, because pods must not return to a machine that
// will be wiped.
func (r *Runner) Undo(ctx context.Context, w Work, cordoned bool) error {
	mine, err := r.locks.HeldBy(ctx, w.Cluster, w.By)
	switch {
	case err != nil:
		return err
	case mine != nil && mine.Irreversible:
		return &IrreversibleError{Holder: w.By}
	}
	if cordoned && w.Clients != nil {
		k, err := w.Clients.Kubernetes()
		if err != nil {
			return fmt.Errorf("cannot uncordon the Node: %w", err)
		}
		f, err := r.survey.Objects(ctx, w.Cluster)
		if err != nil {
			return fmt.Errorf("cannot determine which cordons the provider owns: %w", err)
		}
		if err := act.Uncordon(ctx, k, f, w.target()); err != nil {
			return err
		}
		r.cache.Invalidate(w.Cluster)
	}
	return r.locks.ReleaseIfReversible(ctx, w.Cluster, w.By)
}

// terminatingOutcome explains that the lock cannot be acquired in a terminating namespace. The Lease is deleted with the namespace, so a
// disruption in progress stops here too.
func terminatingOutcome(w Work) step.Outcome {
	return step.Outcome{Result: step.Waits, Reason: reasons.NamespaceTerminating, Message: fmt.Sprintf(
		"Namespace %q is being deleted, so the provider cannot create the cluster lock and makes no further changes to the machine. "+
			"Save the Secret with the cluster PKI first. Then remove Delete from spec.managementPolicies, which deletes only the object "+
			"and leaves the machine unchanged. If its removal was past the point of no return, also accept that the disk is not wiped: set "+
			"the annotation %s: %q",
		w.Cluster.Namespace, v1alpha1.AnnotationAcceptUnwipedDisk, w.Object.PinnedUUID())}
}

// WaitsForLock returns a message that names the lock holder and explains how to find out why it is not finishing. A holder from outside
// this provider may never release the lock or let it expire.
func WaitsForLock(cluster string, he *clusterlock.HeldError) string {
	if he.Limit > 0 { // Holder names are omitted, or every waiting machine would need a status update whenever a holder finishes.
		return fmt.Sprintf("The maximum number of workers (%d) is already in progress. Resumes automatically when one of them finishes",
			he.Limit)
	}
	own := []string{v1alpha1.TalosMachineKind, v1alpha1.TalosClusterKind, v1alpha1.TalosOperationKind}
	if he.Holder != (clusterlock.Holder{}) && !slices.Contains(own, he.Holder.Kind) {
		return conditions.Sentence(
			he,
		) + fmt.Sprintf(
			". The holder is not a resource of this provider. If no work is in progress on the cluster, delete Lease %q. Resumes "+
				"automatically when the Lease is deleted",
			clusterlock.LeaseName(cluster),
		)
	}
	return conditions.Sentence(he) + ". Resumes automatically when the lock is released. The conditions of the lock holder show its " +
		"progress"
}

// lostLockMessage returns the message for a disruption that lost the lock during a step.
func lostLockMessage(lost *clusterlock.LostError) string {
	return conditions.Sentence(lost) + ". Resumes automatically when the cluster lock is available"
}
