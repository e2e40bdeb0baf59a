package rules

import (
	"fmt"
	"slices"
)

func fullSystemDisk(c Change) string {
	isInstalled := c.IsRunning && c.Previous != nil
	i := slices.IndexFunc(c.SystemDiskVolumes, func(name string) bool {
		return !isInstalled || !slices.Contains(c.Previous.SystemDiskVolumes, name)
	})
	switch {
	case i < 0 || c.IsPartial:
	case isInstalled && c.Previous.FillsSystemDisk:
		return fmt.Sprintf("The volume %s is never created, because EPHEMERAL has filled the system disk and cannot shrink. Select another "+
			"disk, or limit EPHEMERAL and replace the machine", c.SystemDiskVolumes[i])
	case !isInstalled && c.FillsSystemDisk:
		return fmt.Sprintf("The volume %s is never created, because EPHEMERAL fills the system disk first. Set provisioning.maxSize in a "+
			"VolumeConfig for EPHEMERAL before the installation", c.SystemDiskVolumes[i])
	}
	return ""
}
