package configure

import (
	"fmt"
	"slices"

	"github.com/maesh/provider-ichor/apis/phase"
	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/step"
)

// maxBlockers limits the pods in the record of a postponed drain.
const maxBlockers = 32

// postpone defers the change of a worker whose drain has timed out, so that the pods of one machine cannot block the rollout
// indefinitely. Control planes are never postponed: they are updated first, so a blocked control plane blocks the whole rollout.
func (h change) postpone() step.Decision {
	node, _ := h.Machine.Node.Get()
	proceeds := !node.ProceedAt.IsZero() && h.verdict() == Staged
	isDue := h.c.Timer == Overdue && h.c.Last.Phase != phase.Withdrawing
	if !isDue || h.Machine.Role != facts.Worker || !node.OwnCordon || len(node.Evictable) == 0 || proceeds {
		return nil
	}
	blockers := h.blockers(node)
	a := h.Act(step.Postpone, "The drain of Node %s timed out (spec.forProvider.drain.timeout). Postponing the change and "+
		"uncordoning the Node. Remaining pods (%d): %s",
		node.Name, len(blockers.List()), step.Summarize(blockers.List()))
	a.Blockers = blockers
	return a
}

// isPostponed reports whether the change was deferred because the drain of the machine timed out.
func (h change) isPostponed() bool {
	return h.c.Last.Phase == phase.Postponed && (h.verdict() == Staged || (h.c.Drain && h.c.Last.Change == h.c.ID()))
}

// retryPostponed returns the step that restarts a postponed change with resend, after the same checks as the first attempt.
func (h change) retryPostponed(resend func() step.Decision) func() step.Decision {
	return func() step.Decision {
		if !h.isPostponed() {
			return nil
		}
		if wait, ok := h.checkOrder().(step.Wait); ok {
			wait.Message = fmt.Sprintf("The drain of %s timed out, so its change was postponed and is retried after the other machines. %s",
				h.Machine.Name, wait.Message)
			return wait
		}
		return step.First(h.backOff, h.checkGuards, resend)
	}
}

// backOff delays the next drain. Without a visible blocker it waits only briefly, but it does wait: a webhook can refuse evictions too.
func (h change) backOff() step.Decision {
	if h.c.SincePostponed >= h.c.Backoff || (!h.c.BlockersRemain && h.c.SincePostponed >= h.c.Backoff/8) {
		return nil
	}
	return h.Wait(reasons.DrainBlocked, "The drain of %s timed out, and is retried %s after the last attempt. It was blocked by %s. "+
		"Resumes automatically when those pods can be evicted. ichorctl plan reboot names their budgets",
		h.Machine.Name, h.c.Backoff, step.Summarize(h.c.Last.Blockers.List()))
}

// blockers returns the pods that have kept a drain from ending. A retry does not evict other pods while an earlier blocker remains.
func (h change) blockers(node facts.Node) facts.Names {
	pods := slices.DeleteFunc(slices.Clone(node.Evictable), func(pod string) bool { return !h.c.Last.Blockers.Has(pod) })
	if len(pods) == 0 {
		pods = node.Evictable
	}
	return facts.NamesOf(pods[:min(len(pods), maxBlockers)]...)
}
