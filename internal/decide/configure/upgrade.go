package configure

import (
	"slices"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/guard"
	"github.com/maesh/provider-ichor/internal/decide/step"
)

// nextForUpgrade returns the next step of a Talos upgrade whose state is known.
func (h change) nextForUpgrade() step.Decision {
	switch h.verdict() {
	case Staged:
		return h.rebootStaged(h.install)
	case Reverted:
		return h.refuseFailedUpgrade()
	default:
		return step.First(
			h.recordFallback,
			h.WaitUntilStable,
			h.checkNextBoot,
			h.checkBootable,
			h.awaitOrder,
			h.checkGuards,
			h.takeSnapshot,
			h.awaitReplacement,
			h.install,
		)
	}
}

func (h change) install() step.Decision {
	return h.Act(step.InstallTalos, "Installing Talos %s on %s alongside the running version", h.c.Upgrade.Version, h.Machine.Name)
}

// describeUpgrade sets how and why the machine reboots for a Talos upgrade or its withdrawal. A reboot with kexec would hide a broken
// boot loader, so an installer counts as untested until another machine is healthy with it.
func (h *change) describeUpgrade() {
	c := h.c
	if c.IsUpgrade() {
		h.Purpose = " into Talos " + c.Upgrade.Version
		h.TestsBootLoader = !slices.ContainsFunc(h.Cluster.Machines, func(m facts.Machine) bool { return m.Config.Kept == c.Upgrade.Image })
	}
	if c.Upgrade.WithReboot {
		h.By = step.UpgradeTalos
	}
	if c.Withdrawn {
		h.By = step.Rollback // It switches to the other boot entry, which is the running version.
	}
	switch {
	case c.Last.Why != "" && c.Upgrade.Prepared:
		h.Purpose = " into its current version, because a failed installer has changed its default boot entry"
	case !c.Withdrawn:
	case facts.Is(h.Live.TalosVersion, c.Last.Talos):
		h.Purpose = " into its current image, because the spec no longer has the installed schematic"
	default:
		h.Purpose = " into its current version, because the spec no longer has Talos " + c.Last.Talos
	}
}

// checkWithdrawn refuses to restart a machine for a withdrawn upgrade if its default boot entry is unknown. In that case, either a reboot
// or a rollback could boot the wrong version.
func (h change) checkWithdrawn() step.Decision {
	if !h.c.Withdrawn || h.c.Upgrade.IsDefaultBoot {
		return nil
	}
	if h.c.Last.Why != "" {
		return step.Refuse{Refusal: guard.Refuse(reasons.Upgrading,
			"Correct the cause, drain its Node, and run talosctl reboot --mode=powercycle while you can reach its console",
			"%s failed to install Talos %s: %s. Its next boot may start either version, because its default boot entry is unknown. No other "+
				"machine is changed", h.Machine.Name, h.c.Upgrade.Version, h.c.Last.Why)}
	}
	return step.Refuse{Refusal: guard.Refuse(reasons.Upgrading,
		"Restore that version in the spec to finish the upgrade. A Rollback operation can undo it afterwards",
		"%s may have Talos %s installed for its next boot, and the spec no longer has that version. The provider does not restart the machine",
		h.Machine.Name, h.c.Upgrade.Version)}
}

// recordFallback records that the machine failed to boot the new Talos version. The boot loader falls back to the previous version
// without reporting an error.
func (h change) recordFallback() step.Decision {
	if !h.c.Upgrade.FellBack {
		return nil
	}
	if h.c.Last.Why != "" {
		return h.Act(step.RecordFailure, "%s failed to install Talos %s, and its default boot entry is the running version",
			h.Machine.Name, h.c.Upgrade.Version)
	}
	return h.Act(step.RecordFailure, "%s failed to boot Talos %s and fell back to its previous version",
		h.Machine.Name, h.c.Upgrade.Version)
}

// verifyUpgrade waits until a machine is healthy after a Talos upgrade, before the machine gets a new configuration. It stops waiting
// after the timeout, because the machine may need that configuration to become healthy.
func (h change) verifyUpgrade() step.Decision {
	if !h.c.Last.IsOpenUpgrade() {
		return nil
	}
	d := step.First(h.Finish, h.confirm)
	if _, waits := d.(step.Wait); waits && h.c.Timer == Overdue {
		return nil
	}
	return d
}

// refuseFailedUpgrade refuses to repeat a failed Talos upgrade. The log of the current boot does not contain the output of the failed
// boot.
func (h change) refuseFailedUpgrade() step.Decision {
	if h.c.Last.Why != "" {
		return step.Refuse{Refusal: guard.Refuse(reasons.RolledBack,
			"If the configuration is the cause, correct the spec. Resumes automatically when the spec is corrected. Otherwise, check "+
				"talosctl dmesg for the full installer output, and correct the cause. Then, "+retryAdvice+". Or specify a different version",
			"%s failed to install Talos %s: %s. The machine keeps its running version, and no other machine is upgraded",
			h.Machine.Name, h.c.Upgrade.Version, h.c.Last.Why)}
	}
	return step.Refuse{Refusal: guard.Refuse(reasons.RolledBack,
		"Check its console or the log of the failed boot: talosctl read /var/log/kernel.log. Correct the cause. Then, "+retryAdvice+". "+
			"Or specify a newer version",
		"%s failed to boot Talos %s and fell back to its previous version. No other machine is upgraded",
		h.Machine.Name, h.c.Upgrade.Version)}
}

// awaitReplacement leaves a new Talos version to the topology, if the class of the machine replaces its VMs. It follows all checks of an
// upgrade, so that they also apply to the replacement. A VM that was created with this version has a wrong image, and is upgraded.
func (h change) awaitReplacement() step.Decision {
	version := h.c.Upgrade.Version
	if h.Machine.ImageVersion == "" || h.Machine.ImageVersion == version || facts.Is(h.Live.TalosVersion, version) {
		return nil
	}
	return step.Wait{Reason: reasons.AwaitingReplacement, Lock: step.ReleaseLock, Message: h.Machine.Name + " gets Talos " + version +
		" through a new VM. The VMsReady condition of its topology shows the progress"}
}
