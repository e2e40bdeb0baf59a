package upgrade

import (
	"fmt"
	"slices"

	"github.com/maesh/provider-ichor/internal/compat"
)

// An Installed machine is in maintenance mode and has Talos on a disk, as after a reset or from a disk image. Talos skips the installer
// of its first configuration, so it joins with the version that it has.
type Installed struct {
	// Version is the installed Talos version, and Desired is the version for new machines.
	Version, Desired string
	// Cluster lists the Talos versions that the members run.
	Cluster        []string
	IsControlPlane bool
	// ChangesSchematic is true if the spec has another schematic than the machine.
	ChangesSchematic bool
}

// Check returns an error if the machine cannot join, or cannot get the desired image afterward.
func (m Installed) Check() error {
	hasNewerEtcd := func(v string) bool { return compat.Newer(v, m.Version) && compat.ChangesEtcd(m.Version, v) }
	switch isNewer := compat.Newer(m.Version, m.Desired); {
	case isNewer && (m.ChangesSchematic || !SameMinor(m.Version, m.Desired)):
		return m.Refuse("the provider does not downgrade it to " + m.Desired)
	case !isNewer && compat.CheckTalosStep([]string{m.Version}, m.Desired) != nil:
		return m.Refuse("an upgrade to " + m.Desired + " would skip a minor version")
	case m.IsControlPlane && slices.ContainsFunc(m.Cluster, hasNewerEtcd):
		return m.Refuse("its etcd is too old to join the cluster")
	}
	return nil
}

// Refuse returns the error for a machine that needs another installation. A boot medium halts while Talos is on a disk.
func (m Installed) Refuse(problem string) error {
	return fmt.Errorf("the machine has Talos %s on its disk, and %s. Wipe it with the Reset entry in the boot menu of a Talos %s ISO. Or "+
		"replace its disk image with one of that version", m.Version, problem, m.Desired)
}
