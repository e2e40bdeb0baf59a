package disruption

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	kerrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/act"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/kube/clusterlock"
	"github.com/maesh/provider-ichor/internal/talos"
)

// withoutLock is what becomes of a pass that did not get the lock.
func (r *Runner) withoutLock(ctx context.Context, w Work, held bool, err error) (step.Outcome, error) {
	if te := (*TransitioningError)(nil); errors.As(err, &te) {
		// What is parked holds nothing, or it would block its own cure.
		o := step.Outcome{Result: step.Waits, Reason: reasons.ClusterTransitioning, Message: sentence(te)}
		return o, r.park(ctx, w, held)
	}
	if he := (*clusterlock.HeldError)(nil); errors.As(err, &he) {
		reason := reasons.Reason(reasons.WaitingForLock)
		if he.Limit > 0 {
			reason = reasons.WaitingForTurn
		}
		return step.Outcome{Result: step.Waits, Reason: reason, Message: WaitsForLock(w.Cluster.Name, he)}, nil
	}
	if kerrors.HasStatusCause(err, corev1.NamespaceTerminatingCause) {
		return terminating(w), nil
	}
	return failed(fmt.Errorf("cannot take the lock of the cluster: %w", err))
}

// park undoes what was begun, with the lock or before it was lost.
func (r *Runner) park(ctx context.Context, w Work, held bool) error {
	f, err := r.survey.Snapshot(ctx, w.Cluster, w.target())
	if err != nil {
		return fmt.Errorf("cannot tell whether the Node is cordoned: %w", err)
	}
	m, _ := f.Machine(w.target())
	node, _ := m.Node.Get()
	return r.Undo(ctx, w, node.Ours || (held && m.Record != nil))
}

// act carries out one step, and says what became of it.
func (r *Runner) act(ctx context.Context, w Work, lock *clusterlock.Held, begun bool, f facts.Cluster, d step.Act) (step.Outcome, error) {
	o := step.Outcome{
		Result: step.Acted, Step: d.Step, Message: d.Message, Irreversible: d.Irreversible, Seen: f, Before: r.actor.CallFailed(w.Disruption()),
	}
	err := r.do(ctx, w, lock, f, d)
	if !w.shares || (d.Step != step.Try && d.Step != step.Confirm) { // Dozens of workers at a time change nothing that others tell.
		r.survey.Changed(w.Cluster)
	}
	blocked, pull, save, lost := (*act.DrainBlockedError)(nil), (*act.PullError)(nil), (*act.SaveError)(nil), (*clusterlock.LostError)(nil)
	switch {
	case err == nil && d.Step == step.Release:
		o.Result, err = step.Finished, lock.Release(ctx)
		if err != nil {
			return o, fmt.Errorf("cannot release the lock of the cluster: %w", err)
		}
		return o, nil
	case err == nil:
		return o, nil
	case errors.As(err, &blocked):
		o.Result, o.Reason, o.Message, o.Cause = step.Waits, reasons.DrainBlocked, sentence(blocked), blocked
		return o, nil
	case errors.As(err, &pull):
		// Nothing has happened to the machine, so others may have the lock.
		o.Result, o.Reason, o.Message = step.Waits, reasons.ImageUnavailable, sentence(pull)
		return o, r.settle(ctx, w, step.GiveBack)
	case errors.As(err, &save):
		o.Result, o.Reason, o.Message = step.Waits, reasons.WaitingForSnapshot, sentence(save)
		return o, r.settle(ctx, w, step.GiveBack)
	case errors.As(err, &lost):
		// Whoever has it now is met in the next pass. It is a wait and no failure: one that failed is tried again ever later.
		o.Result, o.Reason, o.Message, o.Elsewhere = step.Waits, reasons.WaitingForLock, lostLock(lost), lost.Elsewhere
		return o, nil
	case talos.ClassOf(err) == talos.Ambiguous:
		o.Result, o.Reason = step.Waits, reasons.OutcomeUnknown
		o.Message = fmt.Sprintf("The outcome of the last step (%s) is not known: %s. It is looked at again", d.Step, talos.Says(err))
		return o, nil
	case talos.ClassOf(err) == talos.Rejected:
		o.Result, o.Message = step.Rejected, sentence(err)
		if begun {
			return o, err
		}
		// Nothing has happened to the machine, so others may have the lock.
		return o, errors.Join(err, r.settle(ctx, w, step.GiveBack))
	}
	o.Result, o.Message = step.Failed, sentence(err)
	return o, err
}

func (r *Runner) do(ctx context.Context, w Work, lock *clusterlock.Held, f facts.Cluster, d step.Act) error {
	target, ok := f.Machine(d.Machine)
	if !ok {
		return fmt.Errorf("the survey of cluster %q does not know machine %q", w.Cluster.Name, w.Object.GetName())
	}
	if w.Clients == nil && d.Step != step.Release {
		return fmt.Errorf("cannot open the cluster: %w", w.Shut)
	}
	if own := map[step.Step]func(context.Context) error{
		step.Install: w.Install,
		step.Rotate:  w.Rotate,
		step.Note:    func(ctx context.Context) error { return w.Note(ctx, target) },
	}[d.Step]; own != nil {
		if err := lock.Check(ctx); err != nil {
			return err
		}
		return own(ctx)
	}
	if d.Step == step.Try {
		// A machine that is corrected, too, gets its time to show whether it works now.
		if err := lock.Begin(ctx); err != nil {
			return fmt.Errorf("cannot renew the lock of the cluster: %w", err)
		}
	}
	return r.actor.Do(ctx, act.Job{
		By: w.Disruption(), Lock: lock, Clients: w.Clients, Object: w.Object, Facts: f, Target: target, Drain: w.Drain, Change: w.Change,
		Snapshot: w.Snapshot,
	}, d)
}

// settle does with the lock what a decision says, while nothing can be done. Past the point of no return it is kept.
func (r *Runner) settle(ctx context.Context, w Work, l step.Lock) error {
	var err error
	switch l {
	case step.Keep:
	case step.Lend:
		return r.locks.Release(ctx, w.Cluster, w.By)
	case step.GiveBack:
		err = r.locks.ReleaseIfReversible(ctx, w.Cluster, w.By)
	case step.Undo:
		err = r.Undo(ctx, w, true)
	}
	if ie := (*IrreversibleError)(nil); errors.As(err, &ie) {
		return nil
	}
	return err
}

// Undo undoes what a disruption that may not go on has done so far, and gives the lock back: a machine that stayed cordoned without the
// lock would be a second one out of service as soon as another disruption began. Without a cordon the Kubernetes API of the cluster,
// which may be down, is not needed. Past the point of no return nothing is undone, and the error is *IrreversibleError: pods that came
// back would go down with the machine.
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
			return fmt.Errorf("cannot tell which cordons are ours: %w", err)
		}
		if err := act.Uncordon(ctx, k, f, w.target()); err != nil {
			return err
		}
		r.survey.Changed(w.Cluster)
	}
	return r.locks.ReleaseIfReversible(ctx, w.Cluster, w.By)
}

// terminating says why no lock can be had any more. The Lease of a lock that was held goes with the namespace, so that a disruption
// that was half done when it went ends here as well.
func terminating(w Work) step.Outcome {
	return step.Outcome{Result: step.Waits, Reason: reasons.NamespaceTerminating, Message: fmt.Sprintf(
		"Namespace %q is being deleted, so the lock of the cluster cannot be created in it, and nothing more is "+
			"sent to the machine. Save the Secret with the PKI of the cluster first. Then take Delete out of spec.managementPolicies: "+
			"only the object is deleted, and the "+
			"machine stays as it is. If its removal was past the point of no return, also accept that the disk is not wiped: "+
			"set the annotation %s: %q",
		w.Cluster.Namespace, v1alpha1.AnnotationAcceptUnwipedDisk, w.Object.PinnedUUID())}
}

// WaitsForLock says for whom a disruption waits, and where a person sees why that one does not end. A holder that is none of
// ours may never give the lock back, nor let it expire.
func WaitsForLock(cluster string, he *clusterlock.HeldError) string {
	if he.Limit > 0 { // Without their names: the others would each be written anew whenever one of them is done.
		return fmt.Sprintf("As many workers are being changed as may be at the same time (%d). This goes on by itself when one of them is done",
			he.Limit)
	}
	if !slices.Contains([]string{v1alpha1.TalosMachineKind, v1alpha1.TalosClusterKind, v1alpha1.TalosOperationKind}, he.Holder.Kind) {
		return sentence(he) + fmt.Sprintf(". That is not an object of this provider. If nobody works on the cluster, delete Lease %q. "+
			"This goes on by itself then",
			clusterlock.LeaseName(cluster))
	}
	return sentence(he) + ". This goes on by itself when that is over. The conditions of that object say what it waits for"
}

// lostLock says what becomes of a disruption whose lock went away under it.
func lostLock(lost *clusterlock.LostError) string {
	return sentence(lost) + ". Nothing is sent without the lock. This goes on by itself when the lock is free"
}

// sentence makes a sentence of an error.
func sentence(err error) string {
	text := err.Error()
	return strings.ToUpper(text[:1]) + text[1:]
}
