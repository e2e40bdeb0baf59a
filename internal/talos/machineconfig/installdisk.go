package machineconfig

import (
	"cmp"
	"fmt"
)

// An InstallDisk is the way in which a configuration selects the disk that the installer overwrites.
type InstallDisk struct {
	// Path is the device path, or empty for a selector.
	Path string
	// Match is a CEL expression that is true for the disk.
	Match string
}

// String returns the device path or the expression.
func (d InstallDisk) String() string { return cmp.Or(d.Path, d.Match) }

// InstallDisk returns the install disk of a rendered configuration. As in Talos, a selector takes precedence over a device path.
func (c *Config) InstallDisk() (InstallDisk, error) {
	typed, err := c.Typed()
	if err != nil {
		return InstallDisk{}, err
	}
	if own := typed.UnattendedInstallConfig(); own != nil {
		match := own.VolumeSelector().String()
		for _, form := range []string{matchDevice, matchSymlink} {
			var path string
			if _, err := fmt.Sscanf(match, form, &path); err == nil && match == fmt.Sprintf(form, path) {
				return diskAt(path), nil
			}
		}
		return InstallDisk{Match: match}, nil
	}
	selector, err := typed.Machine().Install().DiskMatchExpression()
	switch {
	case err != nil:
		return InstallDisk{}, fmt.Errorf("cannot read the install disk selector: %w", err)
	case selector != nil:
		return InstallDisk{Match: selector.String()}, nil
	}
	return diskAt(typed.Machine().Install().Disk()), nil
}

// SelectSameDisk reports whether two configurations select the same install disk.
func SelectSameDisk(a, b []byte) (bool, error) {
	var disks [2]InstallDisk
	for i, data := range [][]byte{a, b} {
		c, err := Parse(data)
		if err == nil {
			disks[i], err = c.InstallDisk()
		}
		if err != nil {
			return false, err
		}
	}
	return disks[0] == disks[1], nil
}

// The expressions that select a disk by its device path, and by a link in /dev/disk.
const (
	matchDevice  = "disk.dev_path == %q"
	matchSymlink = "%q in disk.symlinks"
)

func diskAt(path string) InstallDisk {
	return InstallDisk{Path: path, Match: fmt.Sprintf(matchDevice+" || "+matchSymlink, path, path)}
}

// SelectsDisk reports whether the spec selects this install disk. Otherwise a patch has replaced it.
func (in *Input) SelectsDisk(d InstallDisk) bool {
	if in.InstallDiskSelector == nil {
		return d.Path == in.InstallDisk
	}
	own, err := in.installDisk()
	return err == nil && own.String() == d.Match
}
