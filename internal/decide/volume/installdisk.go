package volume

import (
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
}

// Check returns an error if a selector matches several disks. Talos would overwrite the first one, which can change with each boot.
func (i Installation) Check() error {
	if i.IsInstalled || !i.IsSelector || len(i.Matches) < 2 {
		return nil
	}
	return fmt.Errorf("cannot install Talos: the disk selector matches %d disks: %s. Add serial or wwid to install.diskSelector, or set "+
		"install.disk. If a patch selects the disk, change the patch", len(i.Matches), strings.Join(i.Matches, ", "))
}
