package removal

import (
	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/decide/volume"
)

// checkVolumes refuses a reset that would destroy unlisted data or that Talos would reject. A machine that is unreachable is checked when
// it returns, and one that is shutting down has already closed its volumes.
func (r removal) checkVolumes() step.Decision {
	if r.Live.Mode != facts.Configured || r.Live.IsInstalling() || r.Busy() || r.hasGivenUp() {
		return nil
	}
	return step.RefuseIf(volume.CheckReset(r.Machine))
}

// awaitInstaller waits for an installer that is writing the disk. An interruption could leave a disk that does not boot.
func (r removal) awaitInstaller() step.Decision {
	if r.Live.Installation != facts.WritingDisk {
		return nil
	}
	return r.Wait(reasons.MachineBusy, "%s is installing Talos. Resumes automatically when the installer has finished", r.Machine.Name)
}

// awaitOtherControlPlanes delays the reset of a control plane that has lent the lock while another one is disrupted. A failed reset would
// make it rejoin etcd at that time.
func (r removal) awaitOtherControlPlanes() step.Decision {
	for _, other := range r.Cluster.Machines {
		if node, known := other.Node.Get(); (node.OwnCordon || !known) && other.IsApprovedControlPlane() && !other.IsKeptOut() &&
			r.Machine.IsKeptOut() && r.Machine.Role == facts.ControlPlane && !r.Cluster.Teardown {
			return r.Wait(reasons.AwaitingOtherMachines, "%s is not reset while other work may be disrupting %s. Resumes automatically when "+
				"that work has finished", r.Machine.Name, other.Name)
		}
	}
	return nil
}

// reset records and then sends the reset of a reachable, idle machine. The boot ID shows whether an earlier reset failed, and the Talos
// version determines the volumes to wipe, so both must be known.
func (r removal) reset() step.Decision {
	switch {
	case !r.Live.BootID.IsKnown():
		return r.waitForFact("boot ID", r.Live.BootID.Why())
	case !r.Live.TalosVersion.IsKnown():
		return r.waitForFact("Talos version", r.Live.TalosVersion.Why())
	case r.isResetLimitReached():
		return withRecord(r.actIrreversibly(step.Record, "Recording that %s will not be reset again: it still has its configuration after "+
			"%d resets", r.Machine.Name, r.Machine.Record.Resets), r.keptOutRecord())
	case !r.isResetSent():
		return withRecord(r.actIrreversibly(step.Record, "Recording that %s will be reset%s", r.Machine.Name, r.resetNote), r.resetRecord())
	case r.hasRebootedSinceReset():
		return withRecord(r.actIrreversibly(step.Record, "Recording that %s will be reset again%s: it still has its configuration after a "+
			"reboot, so the last reset did not wipe it", r.Machine.Name, r.resetNote), r.resetRecord())
	}
	if r.Live.IsInstalling() { // Talos cannot reset a machine without volumes. The reboot counts as the reset.
		a := r.actIrreversibly(step.Reboot, "Rebooting %s into maintenance mode, because Talos is not installed on it. That can "+
			"take 20 minutes during an image pull, unless the machine is power-cycled", r.Machine.Name)
		a.Reboot = step.Forced
		return a
	}
	if r.Machine.Record.Resets > 1 {
		return r.actIrreversibly(step.Reset,
			"Resetting %s again%s: it still has its configuration after a reboot, so the last reset did not wipe it. If this recurs, check "+
				"its console: its disk may be failing, or its platform may supply the configuration again. Wipe it manually, or shut it down%s",
			r.Machine.Name, r.resetNote, r.unwipedDiskAdvice())
	}
	return r.actIrreversibly(step.Reset, "Resetting %s%s", r.Machine.Name, r.resetNote)
}

func (r removal) waitForFact(name, why string) step.Decision {
	return r.Wait(reasons.WaitingForReset, "The %s of %s cannot be read (%s), so the reset is not sent. "+
		"Resumes automatically when the value can be read. If the error persists, reboot the machine", name, r.Machine.Name, why)
}

// maxResets limits the resets of a machine that keeps its configuration. One failure may be transient, but two are unlikely to be. Each
// attempt delays other removals, and for a control plane it adds and removes an etcd member.
const maxResets = 2

// isResetLimitReached reports whether the machine still has its configuration after the maximum number of resets.
func (r removal) isResetLimitReached() bool {
	return r.hasRebootedSinceReset() && r.Machine.Record.Resets >= maxResets
}

// hasGivenUp reports whether the provider has stopped resetting the machine.
func (r removal) hasGivenUp() bool { return r.Machine.IsKeptOut() && wasReset(r.Machine) }

// hasRebootedSinceReset reports whether the boot ID has changed since the last recorded reset. For a configured machine, this means that
// the reset failed.
func (r removal) hasRebootedSinceReset() bool {
	boot, known := r.Live.BootID.Get()
	return known && r.Machine.Record != nil && r.Machine.Record.Resets > 0 && r.Machine.Record.BootID != "" && boot != r.Machine.Record.BootID
}

// resetRecord returns the record for a machine that is about to be reset, and preserves the recorded member ID. A reset that was recorded
// during the current boot is not counted again: it never started, or the machine rejoined etcd before it was sent.
func (r removal) resetRecord() facts.Record {
	record := r.newRecord(true)
	record.KeptOut = false // The wait for the machine or its local volumes has ended.
	if r.Machine.Record != nil {
		record.Member = r.Machine.Record.Member
	}
	if record.Resets == 0 || r.hasRebootedSinceReset() {
		record.Resets++
	}
	return record
}

// keptOutRecord returns the record for a machine that will not be reset again.
func (r removal) keptOutRecord() facts.Record {
	record := *r.Machine.Record
	record.Reset, record.KeptOut = true, true
	return record
}
