package disruption

import (
	"context"
	"slices"

	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/kube/clusterlock"
)

// The checks in this file use cached facts to avoid surveys and Lease writes that would have no effect. They never execute a step under the
// lock. An outcome without a result means that the run continues.

func isQueued(wf Workflow) bool {
	rollout, ok := wf.(Rollout)
	return ok && rollout.IsQueued()
}

// checkRolloutOrder returns a wait if other machines are earlier in the rollout order.
func (r *Runner) checkRolloutOrder(ctx context.Context, w Work, wf Workflow) (step.Outcome, error) {
	rollout, ok := wf.(Rollout)
	if !ok || !rollout.IsQueued() {
		return step.Outcome{}, nil
	}
	f, err := r.cache.Cluster(ctx, w.Cluster, 0)
	if err != nil {
		return surveyFailed(err)
	}
	if d, ok := rollout.Turn(f).(step.Wait); ok {
		return waitOutcome(f, d), nil
	}
	return step.Outcome{}, nil
}

// checkCapacity returns a wait if the shared lock is full. A queued machine then skips the precheck, because hundreds may be waiting.
func (r *Runner) checkCapacity(ctx context.Context, w Work, wf Workflow, full *clusterlock.HeldError) (step.Outcome, error) {
	if full == nil || !isQueued(wf) {
		if o, err := r.precheck(ctx, w, wf); o.Result != 0 || err != nil || full == nil {
			return o, err
		}
	}
	return r.withoutLock(ctx, w, false, full)
}

// precheck returns the outcome of a workflow that would release the lock immediately.
func (r *Runner) precheck(ctx context.Context, w Work, wf Workflow) (step.Outcome, error) {
	f, err := r.cache.WithTarget(ctx, w.Cluster, w.target())
	if err != nil {
		return surveyFailed(err)
	}
	if _, ok := f.Machine(w.target()); !ok && w.Object != nil {
		return step.Outcome{}, nil // The TalosMachine is newer than the cache entry.
	}
	f = w.withLocalVolumes(ctx, f)
	removal, isRemoval := wf.(Removal)
	releases := []step.Lock{step.ReleaseLock, step.Lend}
	switch d := w.decide(wf, f).(type) {
	case step.Wait:
		if slices.Contains(releases, d.Lock) {
			return waitOutcome(f, d), nil
		}
	case step.Refuse:
		if slices.Contains(releases, d.Lock) && (!isRemoval || !removal.IsOutdated(ctx, d.Refusal)) {
			return refusedOutcome(f, d), d.Refusal
		}
	case step.Act:
		if isRemoval && d.Free {
			return r.finishWithoutLock(ctx, w, wf, removal)
		}
	case step.Done:
	}
	return step.Outcome{}, nil
}

// finishWithoutLock ends a removal that disrupts nothing, if an uncached survey confirms that. It waits neither for the lock nor for an odd
// control plane count.
func (r *Runner) finishWithoutLock(ctx context.Context, w Work, wf Workflow, removal Removal) (step.Outcome, error) {
	f, err := r.survey.Cluster(ctx, w.Cluster, w.target())
	if err != nil {
		return surveyFailed(err)
	}
	d, ok := w.decide(wf, f).(step.Act)
	if !ok || !d.Free || !d.Final {
		return step.Outcome{}, nil
	}
	if err := removal.FinishWithoutLock(ctx, d); err != nil {
		return failedOutcome(err)
	}
	return step.Outcome{Result: step.Finished, Step: d.Step, Message: d.Message, Observed: f}, nil
}

// decideFromCache returns a decision only if a monitored machine keeps waiting, or if a holder of a shared lock is done. The end of a
// removal releases a finalizer, so it always needs a survey.
func (r *Runner) decideFromCache(ctx context.Context, w Work, wf Workflow) (facts.Cluster, step.Decision) {
	rollout, ok := wf.(Rollout)
	monitoring := ok && rollout.IsMonitoring()
	if w.Access == facts.Delete || (!monitoring && !w.shared) {
		return facts.Cluster{}, nil
	}
	f, err := r.cache.WithTarget(ctx, w.Cluster, w.target())
	if err != nil {
		return f, nil
	}
	switch d := w.decide(wf, f).(type) {
	case step.Wait:
		if monitoring && d.Lock == step.Keep {
			return f, d
		}
	case step.Done:
		if w.shared {
			return f, d
		}
	case step.Act, step.Refuse:
	}
	return f, nil
}
