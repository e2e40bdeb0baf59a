package guard

import (
	"strings"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/internal/decide/facts"
)

// Identity refuses to touch a machine that is not proved to be the one that its object declares. A machine that does
// not answer is not judged here.
func Identity(f facts.Cluster, t facts.MachineID) *Refusal {
	m, ok := f.Machine(t)
	if !ok {
		return UnknownMachine(f, t)
	}
	if len(m.SameMachine) > 0 {
		return Refuse(reasons.DuplicateMachine,
			"Correct the address or the UUID of the wrong one. Or take Delete out of its spec.managementPolicies and delete it; "+
				"no machine is changed by that",
			"%s has the same UUID or address as %s. Nothing is sent to them", m.Name, strings.Join(m.SameMachine, ", ")).CoveringPolicies()
	}
	live, answered := m.Live.Get()
	if !answered {
		return nil
	}
	pinned := Pinned(m)
	switch {
	case live.Mode == facts.Configured && pinned == "":
		return Refuse(reasons.UnknownIdentity,
			"If that is the right machine, pin it with spec.forProvider.uuid",
			"%s is not pinned to a machine, and SMBIOS UUID %q answers at its address", m.Name, live.UUID)
	case live.Mode == facts.Configured && live.UUID == "":
		return Refuse(reasons.UnknownIdentity,
			"See why the firmware of the machine gives no UUID",
			"%s is pinned to SMBIOS UUID %q, and the machine at its address gives no UUID", m.Name, pinned)
	case pinned != "" && !strings.EqualFold(pinned, live.UUID):
		return Refuse(reasons.IdentityMismatch,
			"If the machine has moved, correct spec.forProvider.address. If it is gone for good, delete the TalosMachine and accept that the "+
				"disk is not wiped: set the annotation ichor.maesh.dev/accept-unwiped-disk: \""+pinned+"\"",
			"Another machine answers at the address of %s: its SMBIOS UUID is %q, not %q. "+
				"Nothing is sent to it", m.Name, strings.ToLower(live.UUID), pinned)
	}
	return nil
}

// Pinned is the UUID that a machine has to prove: what its removal wrote down, else what is pinned. Empty if neither is.
func Pinned(m facts.Machine) string {
	if m.Record != nil && m.Record.UUID != "" {
		return m.Record.UUID
	}
	return m.UUID
}

// UnknownMachine refuses to touch a machine that the cluster does not have.
func UnknownMachine(f facts.Cluster, t facts.MachineID) *Refusal {
	return Refuse(reasons.UnknownIdentity,
		"It may be deleted, or belong to another cluster now. Try again",
		"Cluster %q has no TalosMachine with UID %q", f.Name, string(t))
}
