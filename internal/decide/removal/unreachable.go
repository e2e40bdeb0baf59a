package removal

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/internal/decide/etcd"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/guard"
	"github.com/maesh/provider-ichor/internal/decide/step"
)

// resetSentMessage reports that a reset was sent, and gives the next step if the machine does not return. A reset also wipes a static
// address, which is part of the configuration.
func (r removal) resetSentMessage() string {
	return fmt.Sprintf("%s is unreachable after its reset was sent (%s). Waiting until it responds in maintenance mode. If it stays "+
		"unreachable, check its console. If its address has changed, correct spec.forProvider.address", r.Machine.Name, r.Machine.Live.Why())
}

// waitUnreachable returns the wait for an unreachable machine that has or may have an etcd member.
func (r removal) waitUnreachable() step.Decision {
	if r.Machine.Disposable && r.Cluster.Outage != facts.NoOutage {
		return r.waitUnverified()
	}
	orphan := ""
	if r.Machine.CanOrphan() {
		orphan = ". To delete only the TalosMachine and leave the machine unchanged, remove Delete from spec.managementPolicies"
	}
	if guard.Pinned(r.Machine) == "" && !r.Machine.Disposable {
		// Without a UUID, neither the Node nor the disk can be identified, so the other options would not work.
		return r.Wait(reasons.MachineUnreachable, "%s is unreachable (%s), has no pinned UUID and may still be configured. Pin it with "+
			"spec.forProvider.uuid, and bring it back online. If it has moved, correct spec.forProvider.address%s",
			r.Machine.Name, r.Machine.Live.Why(), orphan)
	}
	advice := ". To remove it from etcd and Kubernetes now, set spec.forProvider.unreachable.policy to RemoveMember" + r.unwipedDiskAdvice()
	switch {
	case r.isResetSent():
		return r.Wait(reasons.WaitingForReset, "%s%s", r.resetSentMessage(), advice)
	case !r.isIrreversible():
		advice += orphan
	}
	return r.Wait(reasons.MachineUnreachable, "%s is unreachable (%s). Bring it back online. If it has moved, correct "+
		"spec.forProvider.address%s", r.Machine.Name, r.Machine.Live.Why(), advice)
}

// canSkipWipe reports whether the removal can finish without proof that the disk is wiped. A disposable machine must at least have been
// queried, because a failure to create the clients of the cluster makes every machine appear to be down.
func (r removal) canSkipWipe() bool {
	return guard.IsUnwipedAccepted(r.Machine) || (r.Machine.Disposable && r.Cluster.Outage == facts.NoOutage)
}

// canFinishUnwiped reports whether the removal of an unreachable machine can finish. No user confirms that a disposable machine is lost,
// so it must be absent from etcd. In a teardown, no member may remain to confirm that. The machine must then have gone down after its
// reset, because it may otherwise run etcd behind a network partition.
func (r removal) canFinishUnwiped() bool {
	return r.canSkipWipe() && (guard.IsUnwipedAccepted(r.Machine) || r.isAbsent() || (r.Cluster.Teardown && r.isResetSent()))
}

// waitUnverified returns the wait for a disposable machine that may still be running.
func (r removal) waitUnverified() step.Decision {
	if r.Cluster.Outage != facts.NoOutage {
		return r.Wait(reasons.MachineUnreachable, "The provider cannot connect to the cluster of %s (%s). Correct the cause. Resumes "+
			"automatically when the provider can connect", r.Machine.Name, r.Machine.Live.Why())
	}
	// Only a user can distinguish lost machines from a network partition, so this is the one case that needs the annotation.
	accept := fmt.Sprintf("set the annotation ichor.maesh.dev/accept-unwiped-disk: %q", cmp.Or(guard.Pinned(r.Machine), "<uuid>"))
	if guard.Pinned(r.Machine) == "" {
		accept = "pin it with spec.forProvider.uuid, and " + accept
	}
	return r.Wait(reasons.MachineUnreachable, "%s is unreachable (%s), and no etcd member can confirm that it has left etcd. Bring it "+
		"back online. If it is permanently lost, %s", r.Machine.Name, r.Machine.Live.Why(), accept)
}

// unwipedDiskAdvice returns a sentence that explains how to accept that a disk is not wiped. It is empty for a disposable machine.
func (r removal) unwipedDiskAdvice() string {
	if r.Machine.Disposable {
		return ""
	}
	return fmt.Sprintf(". If its disk is lost or must not be wiped, set the annotation ichor.maesh.dev/accept-unwiped-disk: %q",
		guard.Pinned(r.Machine))
}

// hasUnknownMemberList reports whether another voter responded without its member list.
func (r removal) hasUnknownMemberList() bool {
	return slices.ContainsFunc(etcd.Voters(r.Cluster, r.Machine.ID), func(v facts.View) bool { return !v.Members.IsKnown() })
}
