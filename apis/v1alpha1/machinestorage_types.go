package v1alpha1

import (
	"fmt"
	"slices"
	"strings"
)

// InstallDiskObservation describes the disk that the first configuration of a machine selects.
type InstallDiskObservation struct {
	// Patched is the device path or the CEL selector with which a patch replaces spec.forProvider.install. It is unset without such a patch.
	// +optional
	Patched string `json:"patched,omitempty"`
	// Matches lists up to 16 disks that match. The machine is not configured while a selector matches several disks.
	// +optional
	// +listType=atomic
	Matches []MatchedDisk `json:"matches,omitempty"`
	// Installed is the disk on which Talos is already installed. If it is set, Talos skips the installer and overwrites no disk.
	// +optional
	Installed string `json:"installed,omitempty"`
}

// A MatchedDisk is a disk that matches the install disk of a machine.
type MatchedDisk struct {
	// Device is the device path, such as /dev/sda.
	Device string `json:"device"`
	// Size is the disk size as formatted by Talos, such as 480 GB.
	// +optional
	Size string `json:"size,omitempty"`
	// Model is the disk model.
	// +optional
	Model string `json:"model,omitempty"`
	// Serial is the serial number.
	// +optional
	Serial string `json:"serial,omitempty"`
	// WWID is the worldwide identifier.
	// +optional
	WWID string `json:"wwid,omitempty"`
}

// String returns the device path and the properties that identify the disk.
func (d MatchedDisk) String() string {
	details := []string{d.Size, d.Model}
	switch {
	case d.Serial != "":
		details = append(details, "serial "+d.Serial)
	case d.WWID != "":
		details = append(details, "wwid "+d.WWID)
	}
	if details = slices.DeleteFunc(details, func(s string) bool { return s == "" }); len(details) == 0 {
		return d.Device
	}
	return fmt.Sprintf("%s (%s)", d.Device, strings.Join(details, ", "))
}

// A VolumeObservation is the observed state of a Talos volume.
type VolumeObservation struct {
	// Name is the volume label, such as u-data.
	Name string `json:"name"`
	// Directory is true if the volume is a directory on EPHEMERAL, so that every reset erases it.
	// +optional
	Directory bool `json:"directory,omitempty"`
	// Missing is true if Talos has found no device for the volume.
	// +optional
	Missing bool `json:"missing,omitempty"`
	// OnSystemDisk is true if the volume is a partition of the disk on which Talos is installed.
	// +optional
	OnSystemDisk bool `json:"onSystemDisk,omitempty"`
	// LockedToState is true if all keys that open the volume have lockToState, so that every reset makes it unreadable.
	// +optional
	LockedToState bool `json:"lockedToState,omitempty"`
	// Error is why Talos cannot open the volume or enroll one of its keys.
	// +optional
	Error string `json:"error,omitempty"`
}

// A LocalVolume is a bound PersistentVolume whose data is on one machine.
type LocalVolume struct {
	// Name is the name of the PersistentVolume.
	Name string `json:"name"`
	// Claim is its PersistentVolumeClaim, as namespace/name.
	Claim string `json:"claim"`
}
