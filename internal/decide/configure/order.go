package configure

import (
	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/internal/decide/rollout"
	"github.com/maesh/provider-ichor/internal/decide/step"
)

// awaitOrder waits for the rollout policy and for the machines that are ahead in the rollout order. A change in progress continues, but a
// staged change that has neither the lock nor a cordon is not in progress. A machine that only holds the lock, or whose Node is still
// cordoned for a failed change, releases the lock and is uncordoned, because another machine may have received a change since.
func (h change) awaitOrder() step.Decision {
	node, _ := h.Machine.Node.Get()
	if (h.c.Last.IsOpen() || h.Machine.Config.Unverified) && (h.c.Underway || node.OwnCordon) {
		if !h.c.defersSending() {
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
func (h change) checkOrder() step.Decision {
	if h.c.UnconfirmedSchematic != "" {
		return h.Wait(reasons.RolloutStopped, "The rollout is stopped, because the schematic of %s would change for the first time since "+
			"the provider upgrade, which can alter the installer in the spec. The running image is described in status.atProvider of its "+
			"TalosMachine. To keep that image, correct the installer in the spec. To continue, set the annotation ichor.maesh.dev/retry "+
			"of TalosCluster %s to a new value", h.Machine.Name, h.Cluster.Name)
	}
	if h.c.IsDeferred {
		return h.Wait(reasons.RolloutStopped, "The rollout is stopped, because %s had a pending change after the provider upgrade, and the "+
			"new provider version may apply it differently. Review status.atProvider.config of its TalosMachine. To continue, set the "+
			"annotation ichor.maesh.dev/retry of TalosCluster %s to a new value", h.Machine.Name, h.Cluster.Name)
	}
	return rollout.CheckOrder(h.Target, h.c.next())
}

// defersSending reports whether a change in progress must stop after a provider upgrade, because the machine does not have it. For example,
// Talos may have reverted a try that now needs a reboot. An installer that may be running is always followed to its end.
func (c Config) defersSending() bool {
	mayBeInstalling := c.IsUpgrade() && c.Last.IsOpenUpgrade()
	return c.IsPending() && (c.UnconfirmedSchematic != "" || (c.IsDeferred && !mayBeInstalling))
}
