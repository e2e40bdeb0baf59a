package upgrade

import (
	"fmt"

	"github.com/maesh/provider-ichor/internal/compat"
)

// An Installed machine is in maintenance mode and has Talos on a disk, as after a reset or from a disk image. Talos skips the installer
// of its first configuration, so it joins with the version that it has.
type Installed struct {
	// Version is the installed Talos version, and Desired is the version for new machines.
	Version, Desired string
	// Members lists the Talos versions of the other control planes that stay in the cluster.
	Members                        []string
	IsControlPlane, IsBootstrapped bool
	// ChangesSchematic is true if the spec has another schematic than the machine.
	ChangesSchematic bool
}

// Check returns an error if the machine cannot join, or cannot get the desired image afterward.
func (m Installed) Check() error {
	oldest := compat.Oldest(m.Members) // The oldest member determines the version of an etcd cluster.
	switch isNewer := compat.Newer(m.Version, m.Desired); {
	case isNewer && (m.ChangesSchematic || !SameMinor(m.Version, m.Desired)):
		return m.Refuse("the provider does not downgrade it to " + m.Desired)
	case !isNewer && compat.CheckTalosStep([]string{m.Version}, m.Desired) != nil:
		return m.Refuse("an upgrade to " + m.Desired + " would skip a minor version")
	case m.IsControlPlane && compat.HasOlderEtcd(m.Version, oldest):
		return m.Refuse("its etcd is too old to join the cluster")
	case m.IsControlPlane && compat.CheckEtcdStep([]string{m.Version}, m.Desired) != nil:
		return m.Refuse("its etcd is too old for an upgrade to " + m.Desired)
	}
	return nil
}

// TakesTaint reports whether the Node may refuse workloads until the upgrade. A control plane that joins a running cluster is upgraded
// only after the removal of the machine that it replaces, and the drain of that machine may need its Node.
func (m Installed) TakesTaint() bool { return !m.IsControlPlane || !m.IsBootstrapped }

// Refuse returns the error for a machine that needs another installation. A boot medium halts while Talos is on a disk.
func (m Installed) Refuse(problem string) error {
	return fmt.Errorf("the machine has Talos %s on its disk, and %s. Wipe it with the Reset entry in the boot menu of a Talos %s ISO. Or "+
		"replace its disk image with one of that version", m.Version, problem, m.Desired)
}
