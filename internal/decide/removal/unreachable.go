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

// awaitBlank says that a reset was sent, and what to do if the machine does not come back. A static address is part of the
// configuration that is wiped.
func (r removal) awaitBlank() string {
	return fmt.Sprintf("%s was sent a reset and does not answer yet (%s). Waiting until it answers in maintenance mode. "+
		"If it does not come back, see its console. "+
		"If it has another address now, correct spec.forProvider.address. ", r.Machine.Name, r.Machine.Live.Why())
}

// unreachable is a machine that has a member, or may have, and does not answer.
func (r removal) unreachable() step.Decision {
	const orphan = "To delete only the object and leave the machine as it is, take Delete out of spec.managementPolicies"
	if guard.Pinned(r.Machine) == "" {
		// Neither its Node nor its disk can be named, so no other way out leads anywhere.
		return r.Wait(reasons.MachineUnreachable, "%s does not answer (%s), and it is not pinned to a machine. "+
			"It may have a configuration. Pin it with spec.forProvider.uuid, and bring it back. "+
			"If it has moved, correct spec.forProvider.address. %s",
			r.Machine.Name, r.Machine.Live.Why(), orphan)
	}
	without := "To take it out of etcd and Kubernetes now, set spec.forProvider.unreachable.policy to RemoveMember. " + r.accept()
	switch {
	case r.resetSent():
		return r.Wait(reasons.WaitingForReset, "%s%s", r.awaitBlank(), without)
	case !r.irreversible():
		without += ". " + orphan
	}
	return r.Wait(reasons.MachineUnreachable, "%s does not answer (%s). Bring it back. "+
		"If it has moved, correct spec.forProvider.address. %s", r.Machine.Name, r.Machine.Live.Why(), without)
}

// accept says how to give a disk up.
func (r removal) accept() string {
	return fmt.Sprintf("If its disk is gone or must not be wiped, "+
		"set the annotation ichor.maesh.dev/accept-unwiped-disk: %q", guard.Pinned(r.Machine))
}

// hasUnknownMemberList reports whether another voter responded without its member list.
func (r removal) hasUnknownMemberList() bool {
	return slices.ContainsFunc(etcd.Voters(r.Cluster, r.Machine.ID), func(v facts.View) bool { return !v.Members.IsKnown() })
}
