package removal

import (
	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/step"
)

// reset records and then sends the reset of a reachable, idle machine. The boot ID shows whether an earlier reset failed, and the Talos
// version determines the volumes to wipe, so both must be known.
func (r removal) reset() step.Decision {
	switch {
	case !r.Live.BootID.IsKnown():
		return r.waitForFact("boot ID", r.Live.BootID.Why())
	case !r.Live.TalosVersion.IsKnown():
		return r.waitForFact("Talos version", r.Live.TalosVersion.Why())
	case r.isHopeless():
		return recording(r.irreversibly(step.Record, "Recording that %s is not reset again: "+
			"it still has its configuration after %d resets", r.Machine.Name, r.Machine.Record.Resets), r.keepingOut())
	case !r.resetSent():
		return recording(r.irreversibly(step.Record, "Recording that %s will be reset%s", r.Machine.Name, r.anyway), r.resetting())
	case r.isBack():
		return recording(r.irreversibly(step.Record, "Recording that %s will be reset again%s: "+
			"it has rebooted and still has its configuration, so it was not wiped", r.Machine.Name, r.anyway), r.resetting())
	}
	if r.Machine.Record.Resets > 1 {
		return r.irreversibly(step.Reset,
			"Resetting %s again%s: it has rebooted and still has its configuration, so it was not wiped. "+
				"If that happens again, see its console: its disk may fail, or its platform gives the configuration back. Wipe it by hand. "+
				"Or shut it down. %s",
			r.Machine.Name, r.anyway, r.accept())
	}
	return r.irreversibly(step.Reset, "Resetting %s%s", r.Machine.Name, r.anyway)
}

func (r removal) waitForFact(name, why string) step.Decision {
	return r.Wait(reasons.WaitingForReset, "The %s of %s cannot be read (%s), so the reset is not sent. "+
		"Resumes automatically when the value can be read. If the error persists, reboot the machine", name, r.Machine.Name, why)
}

// mostResets limits the resets of a control plane that keeps its configuration. One failure may be transient, but two are unlikely to be.
// Each attempt adds and removes an etcd member, and holds the cluster lock.
const mostResets = 2

// isHopeless reports whether a control plane still has its configuration after the maximum number of resets. Workers have no limit,
// because their resets do not affect etcd.
func (r removal) isHopeless() bool {
	return r.Machine.Role == facts.ControlPlane && r.isBack() && r.Machine.Record.Resets >= mostResets
}

// isBack reports whether the machine has booted since its last reset was written down, and still has its configuration.
func (r removal) isBack() bool {
	boot, known := r.Live.BootID.Get()
	return known && r.Machine.Record != nil && r.Machine.Record.Resets > 0 && r.Machine.Record.BootID != "" && boot != r.Machine.Record.BootID
}

// resetting is the record of a machine that is about to be reset. Which member it was is kept. A reset that was written down in
// this very boot never began, or etcd had the machine again before it was sent: it is the same one.
func (r removal) resetting() facts.Record {
	record := r.noted(true)
	if r.Machine.Record != nil {
		record.Member = r.Machine.Record.Member
	}
	if record.Resets == 0 || r.isBack() {
		record.Resets++
	}
	return record
}

// keepingOut is the record of a machine that is not reset any more.
func (r removal) keepingOut() facts.Record {
	record := *r.Machine.Record
	record.Reset, record.KeptOut = true, true
	return record
}
