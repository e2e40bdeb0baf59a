package removal

import (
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
		"unreachable, check its console. If its address has changed, correct spec.forProvider.address. ", r.Machine.Name, r.Machine.Live.Why())
}

// waitUnreachable returns the wait for an unreachable machine that has or may have an etcd member.
func (r removal) waitUnreachable() step.Decision {
	const orphan = "To delete only the TalosMachine and leave the machine unchanged, remove Delete from spec.managementPolicies"
	if guard.Pinned(r.Machine) == "" {
		// Without a UUID, neither the Node nor the disk can be identified, so the other options would not work.
		return r.Wait(reasons.MachineUnreachable, "%s is unreachable (%s), has no pinned UUID and may still be configured. Pin it with "+
			"spec.forProvider.uuid, and bring it back online. If it has moved, correct spec.forProvider.address. %s",
			r.Machine.Name, r.Machine.Live.Why(), orphan)
	}
	advice := "To remove it from etcd and Kubernetes now, set spec.forProvider.unreachable.policy to RemoveMember. " + r.unwipedDiskAdvice()
	switch {
	case r.isResetSent():
		return r.Wait(reasons.WaitingForReset, "%s%s", r.resetSentMessage(), advice)
	case !r.isIrreversible():
		advice += ". " + orphan
	}
	return r.Wait(reasons.MachineUnreachable, "%s is unreachable (%s). Bring it back online. If it has moved, correct "+
		"spec.forProvider.address. %s", r.Machine.Name, r.Machine.Live.Why(), advice)
}

// unwipedDiskAdvice explains how to accept that a disk is not wiped.
func (r removal) unwipedDiskAdvice() string {
	return fmt.Sprintf("If its disk is lost or must not be wiped, set the annotation ichor.maesh.dev/accept-unwiped-disk: %q",
		guard.Pinned(r.Machine))
}

// hasUnknownMemberList reports whether another voter responded without its member list.
func (r removal) hasUnknownMemberList() bool {
	return slices.ContainsFunc(etcd.Voters(r.Cluster, r.Machine.ID), func(v facts.View) bool { return !v.Members.IsKnown() })
}
