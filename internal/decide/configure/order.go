package configure

import (
	"github.com/maesh/provider-ichor/internal/decide/gate"
	"github.com/maesh/provider-ichor/internal/decide/rollout"
	"github.com/maesh/provider-ichor/internal/decide/step"
)

// awaitOrder waits for the rollout policy and for the machines that are ahead in the rollout order. A change in progress continues, but a
// staged change that has neither the lock nor a cordon is not in progress. A machine that only holds the lock, or whose Node is still
// cordoned for a failed change, releases the lock and is uncordoned, because another machine may have received a change since.
func (h change) awaitOrder() step.Decision {
	node, _ := h.Machine.Node.Get()
	if (h.c.Last.Phase.IsOpen() || h.Machine.Config.Unverified) && (h.c.Underway || node.OwnCordon) {
		if !h.isSendStopped() {
			return nil
		}
		if h.WaitUntilHealthy() != nil {
			return h.checkOrder() // An unhealthy machine keeps its lock and its cordon.
		}
	}
	wait, ok := h.checkOrder().(step.Wait)
	if !ok {
		return nil
	}
	wait.Lock = step.ReleaseLock
	if node.OwnCordon {
		wait.Lock = step.Undo
	}
	return wait
}

// checkOrder returns a wait if the change may not start now, or nil.
func (h change) checkOrder() step.Decision { return rollout.CheckOrder(h.Target, h.c.next()) }

// isSendStopped reports whether a gate stops a change in progress that the machine does not have. For example, Talos may have reverted a
// try that now needs a reboot. An installer that may be running is always followed to its end.
func (h change) isSendStopped() bool {
	mayBeInstalling := h.c.IsUpgrade() && h.c.Last.IsOpenUpgrade()
	return h.c.IsPending() && !mayBeInstalling && h.WaitAtGate(gate.Send) != nil
}
