package configure

import (
	"slices"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/internal/decide/guard"
	"github.com/maesh/provider-ichor/internal/decide/step"
)

// A Volume is the encryption state of one existing system volume.
type Volume struct {
	Name string
	// Encrypted is true if the volume is formatted with encryption.
	Encrypted bool
	// KeySyncFailed is true if Talos could not enroll all keys of the running configuration.
	KeySyncFailed bool
	// Running and Desired identify the keys in the running and in the desired configuration.
	Running, Desired []string
}

// conflict describes why Talos could not open the volume with the desired configuration. It is empty if there is no conflict.
func (v Volume) conflict() string {
	kept := slices.DeleteFunc(slices.Clone(v.Running), func(key string) bool { return !slices.Contains(v.Desired, key) })
	switch {
	case !v.Encrypted && len(v.Desired) > 0:
		return "enables encryption of an unencrypted volume"
	case v.Encrypted && len(v.Desired) == 0:
		return "disables encryption of an encrypted volume"
	case !v.Encrypted || len(kept) == len(v.Running):
		return ""
	case len(kept) == 0:
		return "replaces all encryption keys of the volume at once (a new key needs its own rollout before the old key is removed)"
	case v.KeySyncFailed:
		return "removes an encryption key while Talos reports that it could not enroll the other keys of the volume"
	}
	return ""
}

// IsUnbootable reports whether the machine could not boot with the desired configuration. A pending Talos upgrade does not apply that
// configuration, so the upgrade is not affected.
func (c Config) IsUnbootable() bool {
	return !c.IsUpgrade() && slices.ContainsFunc(c.Volumes, func(v Volume) bool { return v.conflict() != "" })
}

// checkBootable refuses a configuration that would make the machine unbootable. Talos accepts such a configuration and keeps running with
// it, so a try cannot detect the problem.
func (h change) checkBootable() step.Decision {
	if !h.c.IsUnbootable() {
		return nil
	}
	v := h.c.Volumes[slices.IndexFunc(h.c.Volumes, func(v Volume) bool { return v.conflict() != "" })]
	return step.Refuse{Refusal: guard.Refuse(reasons.ConfigRejected,
		"Talos formats a volume only when it creates it. Restore the previous encryption settings in the spec. "+
			"Or remove the machine and add it again, which wipes its volumes",
		"%s would not boot with the desired configuration, so the provider does not apply it. Volume %s: the configuration %s",
		h.Machine.Name, v.Name, v.conflict())}
}
