package planner

import (
	"slices"

	"github.com/maesh/provider-ichor/apis/reasons"
)

// LocalData describes the local PersistentVolumes of a machine. Machines with a lower value are removed first.
type LocalData int

// States of local data.
const (
	NoData LocalData = iota
	ExpendableData
	ProtectedData
)

// dataRank ignores the volumes of a machine that is not ready, unless the provider reports that they delay its removal.
func (m *Machine) dataRank() LocalData {
	if m == nil || (!m.Ready.True() && !m.awaitsWorkloads()) {
		return NoData
	}
	return m.LocalData
}

// awaitsWorkloads reports whether the check of the local volumes delays the removal of a machine before its deletion.
func (m *Machine) awaitsWorkloads() bool {
	waits := []string{reasons.LocalVolumes, reasons.WaitingForWorkloads, reasons.VolumesUnknown}
	return slices.Contains(waits, m.Removable.Reason) || (m.Preparing && slices.Contains(waits, m.Removal.Reason))
}

// awaitsWipe reports whether the removal of a machine waits until its disk can be wiped. That can last indefinitely, so it delays no other
// work.
func (m *Machine) awaitsWipe() bool {
	waits := []string{reasons.LocalVolumes, reasons.WaitingForWorkloads, reasons.DiskNotWiped, reasons.KeptOut}
	return m != nil && (m.Deleting || m.Preparing) && slices.Contains(waits, m.Removal.Reason)
}

// A VolumeCheck is the reason to read the local volumes of a machine.
type VolumeCheck int

// Reasons to read local volumes.
const (
	NoCheck VolumeCheck = iota
	// CheckRequested means that the removal of the machine waits for them.
	CheckRequested
	// CheckAlternative means that the machine could be removed instead of another one, if its recorded volumes no longer exist.
	CheckAlternative
)

func (p *planning) volumeCheck(m *Machine) VolumeCheck {
	isBlockedPeer := func(name string) bool {
		other := p.machines[name]
		return other != nil && other.Role == m.Role && other.Pool == m.Pool && !other.Deleting && other.awaitsWorkloads()
	}
	switch {
	case m == nil || (m.LocalData == NoData && !m.awaitsWorkloads()):
	case p.isRequested[m.Name]:
		return CheckRequested
	case slices.ContainsFunc(p.out.Requested, isBlockedPeer):
		return CheckAlternative
	}
	return NoCheck
}
