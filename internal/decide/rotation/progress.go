package rotation

import (
	"slices"

	"github.com/maesh/provider-ichor/internal/decide/facts"
)

// Progress holds the phases of a machine's two configurations. An empty phase is a configuration without the new CA.
type Progress struct {
	// Running is the phase of the active configuration.
	Running facts.Known[string]
	// Disk is the phase of the configuration that the next boot will load. It is unknown if the machine has only received configurations in
	// try mode since it booted from disk.
	Disk facts.Known[string]
}

// lacks returns why the machine is not proven to stay in a phase after a reboot, or an empty string.
func (p Progress) lacks(phase string) string {
	running, isRunningKnown := p.Running.Get()
	disk, isDiskKnown := p.Disk.Get()
	switch {
	case !isRunningKnown:
		return "its running configuration is unknown: " + p.Running.Why()
	case running != phase:
		return "it runs " + describe(running)
	case !isDiskKnown:
		return "the configuration on its disk is unknown: " + p.Disk.Why()
	case disk != phase:
		return "its disk has " + describe(disk)
	}
	return ""
}

func describe(phase string) string {
	if phase == "" {
		return "a configuration without the new CA"
	}
	return "phase " + phase
}

// NeedsAcceptAgain reports whether an unverified phase Swap must return to phase Accept, and for which machine. A machine that has booted
// without the new CA does not trust the control planes while they issue certificates of that CA.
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

// mayLackNewCA reports whether a machine may run without the new CA. A worker that boots without the new Talos CA cannot get a certificate
// for its Talos API from the control planes, so it is indistinguishable from a worker that is off.
func (r Rotation) mayLackNewCA(m facts.Machine) bool {
	running, known := r.Progress[m.ID].Running.Get()
	if !known {
		return r.Of == "Talos" && m.Role == facts.Worker && m.Config.Away
	}
	return running == ""
}

// mayLackOldCA reports whether a machine needs phase Swap before the old CA may issue certificates again. Unreachable workers do not count,
// because phase Accept is what brings them back.
func (r Rotation) mayLackOldCA(m facts.Machine) bool {
	const drop = "Drop"
	p := r.Progress[m.ID]
	return facts.Is(p.Running, drop) || facts.Is(p.Disk, drop) || (m.Role == facts.ControlPlane && !p.Running.IsKnown())
}
