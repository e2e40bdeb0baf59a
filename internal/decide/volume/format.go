// Package volume decides which configuration changes and resets would make a Talos volume unreadable. It must never count a key as
// enrolled because a configuration lists it: Talos accepts any key, and only logs that it could not enroll one.
package volume

import (
	"fmt"
	"slices"
	"strings"

	"github.com/maesh/provider-ichor/internal/decide/facts"
)

// State is the volume that stores the machine configuration. Talos opens it with the keys of the configuration that was active in the
// previous boot, so a change of its keys takes effect one boot later than for other volumes.
const State = "STATE"

// IsUserDefined reports whether a name belongs to a user, raw, swap or existing volume.
func IsUserDefined(name string) bool {
	prefix, _, _ := strings.Cut(name, "-")
	return slices.Contains([]string{"u", "r", "s", "e"}, prefix)
}

// A KeyError is a key slot that Talos could not add, update or remove when it opened a volume.
type KeyError struct {
	// Slot is negative if the message names no slot.
	Slot    int
	Message string
}

// A Format compares an existing volume with the running and the desired configuration.
type Format struct {
	Name string
	// Encrypted and Filesystem describe the volume on disk. Filesystem is empty if it is unknown.
	Encrypted  bool
	Filesystem string
	// Closed is true if Talos has not opened the volume in this boot. Failure is the error of its last attempt, or empty.
	Closed  bool
	Failure string
	// Opening describes how Talos has opened the volume.
	Opening

	Running, Desired facts.VolumeSpec
}

// An Opening describes the keys with which Talos has opened a volume in this boot. They can predate the running configuration.
type Opening struct {
	// OpenedBy is the slot of the key that Talos has used, or nil. LockedToState is true if that key has lockToState.
	OpenedBy      *int
	LockedToState bool
	// KeyTypes are the types of all keys.
	KeyTypes  []string
	KeyErrors []KeyError
}

// Assume returns the format of a volume that was created with the running configuration.
func Assume(name string, running, desired facts.VolumeSpec) Format {
	return Format{Name: name, Encrypted: len(running.Keys) > 0, Filesystem: running.Filesystem, Running: running, Desired: desired}
}

// Conflict describes why Talos could not open the volume with the desired configuration. It is empty if there is no conflict. If the
// change removes a key, the result is conclusive only after Talos has opened the volume with the running keys.
func (v Format) Conflict() string {
	kept := v.keptKeys()
	switch {
	case v.Failure != "": // The change may be the repair, and Talos removes no key from a volume that it cannot open.
		return ""
	case !v.Encrypted && len(v.Desired.Keys) > 0:
		return "enables encryption of an unencrypted volume"
	case v.Encrypted && len(v.Desired.Keys) == 0:
		return "disables encryption of an encrypted volume"
	case v.Filesystem != "" && v.Desired.Filesystem != "" && v.Filesystem != v.Desired.Filesystem:
		return fmt.Sprintf("changes the filesystem from %s to %s", v.Filesystem, v.Desired.Filesystem)
	case !v.RemovesKey():
		return ""
	case len(kept) == 0:
		return "replaces all encryption keys of the volume at once (a new key needs its own rollout before the old key is removed)"
	case !slices.ContainsFunc(kept, v.mayBeEnrolled):
		return "keeps only encryption keys that Talos reports as not enrolled or not working"
	}
	return ""
}

// RemovesKey reports whether the desired configuration lacks a running key of an encrypted volume that has not failed.
func (v Format) RemovesKey() bool {
	return v.Encrypted && v.Failure == "" && len(v.keptKeys()) < len(v.Running.Keys)
}

// KeepsOpeningKey reports whether the key that has opened the volume remains. It assumes that Talos has used the running keys.
func (v Format) KeepsOpeningKey() bool {
	return v.OpenedBy != nil && slices.ContainsFunc(v.keptKeys(), func(k facts.VolumeKey) bool { return k.Slot == *v.OpenedBy })
}

// MayFailInNextBoot reports whether STATE has opened with a key that has since been removed, and a remaining key has failed. A key without
// an error does not help, because it may have been added in the same change and not be enrolled.
func (v Format) MayFailInNextBoot() bool {
	failed := slices.DeleteFunc(slices.Clone(v.Running.Keys), v.mayBeEnrolled)
	if v.Name != State || len(failed) == 0 {
		return false
	}
	if v.OpenedBy == nil {
		return len(failed) == len(v.Running.Keys)
	}
	return !slices.ContainsFunc(v.Running.Keys, func(k facts.VolumeKey) bool { return k.Slot == *v.OpenedBy })
}

// ChangesKeys reports whether an encrypted volume gets other keys.
func (v Format) ChangesKeys() bool {
	return v.Encrypted && !slices.Equal(v.Running.Keys, v.Desired.Keys)
}

func (v Format) keptKeys() []facts.VolumeKey {
	return slices.DeleteFunc(slices.Clone(v.Running.Keys), func(k facts.VolumeKey) bool { return !slices.Contains(v.Desired.Keys, k) })
}

func (v Format) mayBeEnrolled(k facts.VolumeKey) bool {
	return !slices.ContainsFunc(v.KeyErrors, func(e KeyError) bool { return e.Slot == k.Slot || e.Slot < 0 })
}

// IsLockedToState reports whether a new STATE may make the volume unreadable. isUnmodified is true if the machine has booted with the
// running configuration. Otherwise a key may have been added without a reboot, and only its type can show that Talos has enrolled it.
func (v Format) IsLockedToState(isUnmodified bool) bool {
	locked := slices.DeleteFunc(slices.Clone(v.Running.Keys), func(k facts.VolumeKey) bool { return !k.LockedToState })
	if v.Closed {
		return len(locked) > 0
	}
	isIndependent := func(k facts.VolumeKey) bool {
		hasOwnType := len(locked) > 0 && !slices.ContainsFunc(locked, func(other facts.VolumeKey) bool { return other.Type == k.Type })
		return !k.LockedToState && v.mayBeEnrolled(k) && (isUnmodified || (hasOwnType && slices.Contains(v.KeyTypes, k.Type)))
	}
	return v.LockedToState && !slices.ContainsFunc(v.Running.Keys, isIndependent)
}

// Remedy returns the alternative to a change that has a conflict.
func (v Format) Remedy() string {
	if IsUserDefined(v.Name) {
		return "add a volume with another name, and move the data to it"
	}
	return "remove the machine and add it again, which wipes its system volumes"
}

// CheckNodeID returns an error if a volume has only nodeID keys, and Talos derives no key from this SMBIOS UUID. Talos requires that no
// character makes up more than half of the UUID. It formats a volume that has another key, and reports the nodeID key as not enrolled.
func CheckNodeID(uuid string, volumes map[string]facts.VolumeSpec) error {
	isWeak := uuid == "" || strings.ContainsFunc(uuid, func(c rune) bool { return strings.Count(uuid, string(c)) > len(uuid)/2 })
	var names []string
	for name, v := range volumes {
		if len(v.Keys) > 0 && !slices.ContainsFunc(v.Keys, func(k facts.VolumeKey) bool { return k.Type != "nodeID" }) {
			names = append(names, name)
		}
	}
	if !isWeak || len(names) == 0 {
		return nil
	}
	slices.Sort(names)
	return fmt.Errorf("cannot encrypt %s with a nodeID key: Talos rejects the SMBIOS UUID %q as too predictable. "+
		"Use a tpm, kms or static key instead", strings.Join(names, ", "), uuid)
}
