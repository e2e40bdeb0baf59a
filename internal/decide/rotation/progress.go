package rotation

import (
	"slices"

	"github.com/maesh/provider-ichor/internal/decide/facts"
)

// Progress holds the rotation phases of a machine's running and on-disk configurations. An empty phase means that the configuration does
// not have the new CA.
type Progress struct {
	// Running is the phase of the active configuration.
	Running facts.Known[string]
	// Disk is the phase of the configuration that the next boot will load. It is unknown if the machine has only received configurations in
	// try mode since it booted from disk.
	Disk facts.Known[string]
}

// incompleteReason returns why the machine is not verified to stay in a phase after a reboot, or an empty string.
func (p Progress) incompleteReason(phase string) string {
	running, isRunningKnown := p.Running.Get()
	disk, isDiskKnown := p.Disk.Get()
	switch {
	case !isRunningKnown:
		return "its running configuration is unknown: " + p.Running.Why()
	case running != phase:
		return "it runs " + describePhase(running)
	case !isDiskKnown:
		return "the configuration on its disk is unknown: " + p.Disk.Why()
	case disk != phase:
		return "its disk has " + describePhase(disk)
	}
	return ""
}

func describePhase(phase string) string {
	if phase == "" {
		return "a configuration without the new CA"
	}
	return "phase " + phase
}

// NeedsAcceptAgain reports whether an unverified phase Swap must return to phase Accept, and for which machine. A machine that has booted
// without the new CA does not trust the control planes while they issue certificates signed by that CA.
func NeedsAcceptAgain(f facts.Cluster, r Rotation) (facts.Machine, bool) {
	if !r.Unverified {
		return facts.Machine{}, false
	}
	all := Targets(f)
	i := slices.IndexFunc(all, r.mayLackNewCA)
	if i < 0 || slices.ContainsFunc(all, r.mayLackOldCA) {
		return facts.Machine{}, false
	}
	return all[i], true
}

// mayLackNewCA reports whether a machine may run without the new CA. A worker that boots without the new Talos CA cannot get a
// certificate for its Talos API from the control planes. Such a worker is indistinguishable from one that is powered off.
func (r Rotation) mayLackNewCA(m facts.Machine) bool {
	running, known := r.Progress[m.ID].Running.Get()
	if !known {
		return r.Of == "Talos" && m.Role == facts.Worker && m.Config.Unreachable
	}
	return running == ""
}

// mayLackOldCA reports whether a machine needs phase Swap before the old CA may issue certificates again. Unreachable workers are
// ignored, because phase Accept makes them reachable again.
func (r Rotation) mayLackOldCA(m facts.Machine) bool {
	const drop = "Drop"
	p := r.Progress[m.ID]
	return facts.Is(p.Running, drop) || facts.Is(p.Disk, drop) || (m.Role == facts.ControlPlane && !p.Running.IsKnown())
}
