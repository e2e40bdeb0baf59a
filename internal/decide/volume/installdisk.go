package volume

import (
	"cmp"
	"fmt"
	"strings"
)

// An Installation describes which disk the first configuration of a machine overwrites.
type Installation struct {
	// IsInstalled is true if Talos is already on a disk. It then skips the installer.
	IsInstalled bool
	// IsSelector is false for a device path. Matches describes each disk that the path or the selector matches.
	IsSelector bool
	Matches    []string
	// Disks describes the disks of the machine.
	Disks []string
}

// Check returns an error if no disk matches, or if a selector matches several. Talos would restart the installation indefinitely, or
// overwrite the first match, which can change with each boot.
func (i Installation) Check() error {
	if !i.IsInstalled && len(i.Matches) == 0 {
		return fmt.Errorf("cannot install Talos: no disk matches. The machine has these disks: %s. Correct install.disk or "+
			"install.diskSelector", cmp.Or(strings.Join(i.Disks, ", "), "none"))
	}
	if i.IsInstalled || !i.IsSelector || len(i.Matches) < 2 {
		return nil
	}
	return fmt.Errorf("cannot install Talos: the disk selector matches %d disks: %s. Add serial or wwid to install.diskSelector, or set "+
		"install.disk. If a patch selects the disk, change the patch", len(i.Matches), strings.Join(i.Matches, ", "))
}
