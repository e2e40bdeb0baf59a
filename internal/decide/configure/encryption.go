package configure

import (
	"slices"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/guard"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/decide/volume"
)

// Keys is the evidence that Talos has opened the volumes with the keys of the running configuration. Talos synchronizes keys only when it
// opens a volume, and does not report which keys it has used.
type Keys struct {
	// ActiveIn is a boot in which the running keys are recorded to have been active, or empty. Every later boot uses them.
	ActiveIn string
	// EnrolledIn is a boot in which Talos had attempted to enroll those keys, or empty. Every later boot tests whether they open the volumes.
	EnrolledIn string
	// Unmodified is true if the machine runs the configuration that it has booted with.
	Unmodified bool
	// Changed names the volumes whose keys the last change has modified.
	Changed []string
}

// wasOpenedWithRunningKeys reports whether the key errors of a volume apply to the running keys.
func (c Config) wasOpenedWithRunningKeys(v volume.Format) bool {
	boot, _ := c.BootID.Get()
	return (c.Keys.ActiveIn != "" && c.Keys.ActiveIn != boot) || (c.Keys.Unmodified && v.Name != volume.State)
}

// IsUnbootable reports whether the machine could not open a volume with the desired configuration. A pending Talos upgrade does not apply
// that configuration, so the upgrade is not affected.
func (c Config) IsUnbootable() bool {
	return !c.IsUpgrade() && slices.ContainsFunc(c.Volumes, hasConflict)
}

func hasConflict(v volume.Format) bool { return v.Conflict() != "" }

// checkBootable refuses a configuration with which Talos could not open a volume. Talos accepts such a configuration and keeps running
// with it, so a try cannot detect the problem.
func (h change) checkBootable() step.Decision {
	if !h.c.IsUnbootable() {
		return nil
	}
	v := h.c.Volumes[slices.IndexFunc(h.c.Volumes, hasConflict)]
	return step.Refuse{Refusal: guard.Refuse(reasons.ConfigRejected,
		"Talos formats a volume only when it creates it. Restore the previous volume settings in the spec. Or "+v.Remedy(),
		"%s could not open volume %s with the desired configuration, so the provider does not apply it. The configuration %s",
		h.Machine.Name, v.Name, v.Conflict())}
}

// HasKeyFailure reports whether Talos might not open STATE in the next boot. The recorded result holds while the volumes are unknown.
func (c Config) HasKeyFailure(recorded bool) bool {
	return slices.ContainsFunc(c.Volumes, volume.Format.MayFailInNextBoot) || (recorded && Verdict(c) == Unknown)
}

// checkNextBoot prevents a reboot after which Talos might not open STATE. A staged correction cannot help, because STATE contains it.
func (h change) checkNextBoot() step.Decision {
	i := slices.IndexFunc(h.c.Volumes, volume.Format.MayFailInNextBoot)
	if i < 0 {
		return nil
	}
	return step.Refuse{Refusal: guard.Refuse(reasons.LastKeyFailed, "Correct the cause, and only then reboot the machine with talosctl",
		"%s may not boot again, because the key that has opened volume STATE is removed and a remaining key has failed: %s. No other "+
			"machine is changed",
		h.Machine.Name, h.c.Volumes[i].KeyErrors[0].Message)}
}

// verifyRemainingKeys precedes the removal of a key. It makes Talos enroll and then test the remaining keys, so that checkBootable can
// tell whether one of them works. A KMS server, for example, may accept a key that it does not return.
func (h change) verifyRemainingKeys() step.Decision {
	var untested string
	for _, v := range h.c.Volumes {
		if !v.RemovesKey() {
			continue
		}
		if d := h.openWithRunningKeys(v); d != nil {
			return d
		}
		if !v.KeepsOpeningKey() {
			untested = v.Name
		}
	}
	switch {
	case untested == "":
		return nil
	case h.c.Keys.EnrolledIn == "":
		return h.Act(step.RecordEnrollment, "Recording that %s tests its encryption keys in its next boot", h.Machine.Name)
	case facts.Is(h.c.BootID, h.c.Keys.EnrolledIn):
		return h.rebootForKeys(untested)
	}
	return nil
}

// verifyChangedKeys completes a key change. The change counts as kept only if Talos has enrolled and removed the keys.
func (h change) verifyChangedKeys() step.Decision {
	for _, v := range h.c.Volumes {
		if !h.c.Last.Phase.IsOpen() || !slices.Contains(h.c.Keys.Changed, v.Name) {
			continue
		}
		if d := step.First(h.WaitUntilHealthy, func() step.Decision { return h.openWithRunningKeys(v) }); d != nil {
			return d
		}
		if v.Failure != "" {
			return step.Refuse{Refusal: guard.Refuse(reasons.KeyNotEnrolled, "Restore the previous keys in the spec",
				"Talos cannot open volume %s on %s with its new keys: %s. No other machine is changed", v.Name, h.Machine.Name, v.Failure)}
		}
		if len(v.KeyErrors) > 0 {
			return step.Refuse{Refusal: guard.Refuse(reasons.KeyNotEnrolled,
				"Remove the key from the spec. Or correct the cause, and reboot the machine: talosctl reboot",
				"Talos could not synchronize the encryption keys of volume %s on %s: %s. The volume still opens with its other keys, and no "+
					"other machine is changed", v.Name, h.Machine.Name, v.KeyErrors[0].Message)}
		}
	}
	return nil
}

// openWithRunningKeys returns the steps that make Talos open a volume with the running keys, or nil if it has done so.
func (h change) openWithRunningKeys(v volume.Format) step.Decision {
	switch opened := h.c.wasOpenedWithRunningKeys(v); {
	case opened && v.Closed && v.Failure == "":
		return h.Wait(reasons.WaitingForMachine, "Waiting until Talos has opened volume %s on %s. If it stays closed, check its "+
			"status: talosctl get volumestatus %[1]s", v.Name, h.Machine.Name)
	case opened:
		return nil
	case h.c.Keys.ActiveIn == "":
		return h.Act(step.RecordKeys, "Recording the encryption keys that %s uses in its next boot", h.Machine.Name)
	}
	return h.rebootForKeys(v.Name)
}

func (h change) rebootForKeys(name string) step.Decision {
	h.Purpose = " to verify the encryption keys of volume " + name
	return step.First(h.awaitOrder, h.Start)
}

// ChangedKeys names the volumes that get other keys with the desired configuration.
func (c Config) ChangedKeys() []string {
	var names []string
	for _, v := range c.Volumes {
		if v.ChangesKeys() {
			names = append(names, v.Name)
		}
	}
	return names
}
