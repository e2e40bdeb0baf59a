package operation

import (
	"strings"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/guard"
	"github.com/maesh/provider-ichor/internal/decide/rejoin"
)

// A ReinstallState is the progress of a Reinstall operation on one machine.
type ReinstallState int

// States of a reinstall.
const (
	// Reinstalling means that the TalosMachine controller is working on the machine, or waiting for it.
	Reinstalling ReinstallState = 1 + iota
	// NeedsConfirmation means that the operation must confirm the reinstall in the TalosMachine.
	NeedsConfirmation
	// NotInMaintenance means that the machine is still configured, so the operation is refused.
	NotInMaintenance
	// Rejoined means that the machine is a ready member of the cluster again.
	Rejoined
)

// Reinstall returns the state of a machine, and a refusal for NotInMaintenance. started is true if the operation has recorded the machine,
// and ready is the Ready condition of its TalosMachine.
func Reinstall(f facts.Cluster, m facts.Machine, started, ready bool) (ReinstallState, *guard.Refusal) {
	live, _ := m.Live.Get()
	switch configured := live.Mode == facts.Configured; {
	case started && configured && ready:
		return Rejoined, nil
	case !started && configured:
		return NotInMaintenance, guard.Refuse(reasons.NotBlank,
			"To wipe the machine first, cancel this operation and create a Reset operation",
			"Cannot reinstall %s: it is not in maintenance mode", m.Name)
	case rejoin.Lost(f, m.ID) && !strings.EqualFold(m.Rejoin, rejoin.MembershipID(m)):
		return NeedsConfirmation, nil
	}
	return Reinstalling, nil
}
