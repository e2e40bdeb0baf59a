// Package disruption runs every workflow that changes a running machine, one step in each reconcile. It must never depend on the steps or
// reasons of a specific workflow.
//
//	precheck on cached facts, acquire the lock, survey, decide, execute one step, report the outcome
//
// Progress is derived from observed state, so a crash only delays a workflow. An even control plane count tolerates no more failures than
// the odd count below it. Workflows are therefore deferred before they take the lock, so that they cannot block the removal that ends it.
package disruption

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/internal/act"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/kube/clusterlock"
	"github.com/maesh/provider-ichor/internal/kube/conditions"
	"github.com/maesh/provider-ichor/internal/survey"
)

// releaseTimeout bounds the lock release after a single step. The release may outlast the reconcile.
const releaseTimeout = 10 * time.Second

// A Runner advances workflows.
type Runner struct {
	locks  *Locker
	survey survey.Reader
	cache  survey.CacheReader
	actor  *act.Actor
}

// NewRunner returns a Runner.
func NewRunner(l *Locker, s survey.Reader, c survey.CacheReader, a *act.Actor) *Runner {
	return &Runner{locks: l, survey: s, cache: c, actor: a}
}

// Run advances a workflow by one step. It returns an error for a failure or a refusal, but not for a wait.
func (r *Runner) Run(ctx context.Context, w Work, wf Workflow) (step.Outcome, error) {
	switch s, own := r.actor.RunningStep(w.Disruption()); {
	case own: // The background call renews the lock.
		return step.Outcome{Result: step.Underway, Step: s}, nil
	case s != "":
		return step.Outcome{Result: step.Waits, Reason: reasons.MachineBusy, Message: fmt.Sprintf(
			"A step of another disruption (%s) is still running on the machine. This can take several minutes", s)}, nil
	}
	now, err := r.locks.Peek(ctx, w.Cluster)
	if err != nil {
		return failedOutcome(fmt.Errorf("cannot read the lock of cluster %q: %w", w.Cluster.Name, err))
	}
	mine := now.Of(w.By)
	w.shared = w.MaxConcurrent > 0 || (mine != nil && mine.Shared)
	lock, o, err := r.acquire(ctx, w, wf, now)
	if lock == nil {
		// Work that waits for anything but the lock must not keep its place in the queue, or the work that it waits for could not start.
		if _, isQueued := errors.AsType[*clusterlock.HeldError](o.Cause); !isQueued && o.Result != step.Failed && now.IsWaiting(w.By) {
			err = cmp.Or(err, r.locks.Withdraw(ctx, w.Cluster, w.By))
		}
		return o, err
	}
	o, err = r.runLocked(ctx, w, wf, lock, mine != nil)
	if w.SingleStep && o.Result != step.Finished {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), releaseTimeout)
		defer cancel()
		err = errors.Join(err, releaseLock(ctx, lock))
	}
	return o, err
}

// acquire takes or renews the lock. If it returns no lock, the outcome and the error give the cause.
func (r *Runner) acquire(
	ctx context.Context,
	w Work,
	wf Workflow,
	now *clusterlock.Info,
) (lock *clusterlock.Held, o step.Outcome, err error) {
	mine := now.Of(w.By)
	if mine == nil {
		if o, err = r.checkRolloutOrder(ctx, w, wf); o.Result != 0 {
			return nil, o, err
		}
		if o, err = r.checkCapacity(ctx, w, wf, now.Full(w.MaxConcurrent)); o.Result != 0 || err != nil {
			return nil, o, err
		}
	}
	if rollout, ok := wf.(Rollout); ok {
		if w.MaxConcurrent, err = rollout.Admit(ctx); err != nil {
			o, err = failedOutcome(err)
			return nil, o, err
		}
	}
	exemption := wf.Exempt(mine != nil && mine.Irreversible)
	if lock, err = r.locks.AcquireDisruptiveLock(ctx, w.Cluster, w.By, exemption, holderLimit(mine, w.MaxConcurrent)); err != nil {
		o, err = r.withoutLock(ctx, w, mine != nil, err)
		return nil, o, err
	}
	return lock, step.Outcome{}, nil
}

// holderLimit returns the limit for a shared lock, or zero. A lock that is already held keeps its mode.
func holderLimit(mine *clusterlock.Info, wanted int) int {
	switch {
	case mine == nil:
		return wanted
	case mine.Shared:
		return max(wanted, 1)
	}
	return 0
}

// runLocked surveys, decides and executes the decision. wasHeld is true if an earlier reconcile acquired the lock.
func (r *Runner) runLocked(ctx context.Context, w Work, wf Workflow, lock *clusterlock.Held, wasHeld bool) (step.Outcome, error) {
	f, decided := r.decideFromCache(ctx, w, wf)
	if decided == nil {
		var err error
		if f, err = r.survey.Cluster(ctx, w.Cluster, w.target()); err != nil {
			return surveyFailed(err)
		}
		f = w.withLocalVolumes(ctx, f)
		decided = w.decide(wf, f)
	}
	switch d := decided.(type) {
	case step.Act:
		return r.act(ctx, w, wf, lock, wasHeld || hasStarted(f, w.target()), f, d)
	case step.Wait:
		return waitOutcome(f, d), r.applyLockAction(ctx, w, d.Lock)
	case step.Refuse:
		return refusedOutcome(f, d), cmp.Or[error](r.applyLockAction(ctx, w, d.Lock), d.Refusal)
	case step.Done:
		if err := releaseLock(ctx, lock); err != nil {
			return failedOutcome(err)
		}
		return step.Outcome{Result: step.Finished, Observed: f}, nil
	}
	return failedOutcome(fmt.Errorf("cannot run the %s of %q: the workflow returned an unknown decision type", w.By.Purpose, w.By.Name))
}

// hasStarted reports whether a machine shows traces of a disruption, even if the lock was lost since.
func hasStarted(f facts.Cluster, id facts.MachineID) bool {
	m, _ := f.Machine(id)
	node, _ := m.Node.Get()
	return node.OwnCordon || m.Record != nil
}

func releaseLock(ctx context.Context, lock *clusterlock.Held) error {
	if err := lock.Release(ctx); err != nil {
		return fmt.Errorf("cannot release the cluster lock: %w", err)
	}
	return nil
}

func waitOutcome(f facts.Cluster, d step.Wait) step.Outcome {
	return step.Outcome{Result: step.Waits, Reason: d.Reason, Message: d.Message, Irreversible: d.Irreversible, Next: d.Next, Observed: f}
}

func refusedOutcome(f facts.Cluster, d step.Refuse) step.Outcome {
	return step.Outcome{
		Result: step.Refused, Reason: d.Refusal.Reason, Message: d.Refusal.Error(), Cause: d.Refusal, Irreversible: d.Irreversible, Observed: f,
	}
}

func failedOutcome(err error) (step.Outcome, error) {
	return step.Outcome{Result: step.Failed, Message: conditions.Sentence(err)}, err
}

func surveyFailed(err error) (step.Outcome, error) {
	return failedOutcome(fmt.Errorf("cannot survey the cluster: %w", err))
}
