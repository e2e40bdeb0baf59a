package fakecluster

import (
	"cmp"
	"fmt"

	corev1 "k8s.io/api/core/v1"
)

// zeroUUID is the UUID that the kernel hides from the kubelet.
const zeroUUID = "00000000-0000-0000-0000-000000000000"

// MachineID returns the machine ID, which changes when the disk is wiped.
func (m *Machine) MachineID() string { return fmt.Sprintf("install-%d-of-%s", m.wipes, m.Name) }

func (m *Machine) bootID() string { return fmt.Sprintf("boot-%d-of-%s", m.Boots, m.Name) }

// currentAddress returns the address at which the machine responds now.
func (m *Machine) currentAddress() string {
	if m.Active == nil && m.MaintenanceAddress != "" {
		return m.MaintenanceAddress
	}
	return m.Address
}

// reportNode registers or updates the Node of a running machine that has hardware addresses.
func (m *Machine) reportNode() {
	c := m.cluster
	if m.HardwareAddresses == nil || m.Active == nil || !m.up() || !c.HasQuorum() {
		return
	}
	if c.Node(m.Hostname()) == nil {
		c.RegisterNode(m.Hostname(), "")
	}
	node := c.Node(m.Hostname())
	info := &node.Status.NodeInfo
	info.MachineID, info.BootID, info.SystemUUID = m.MachineID(), m.bootID(), cmp.Or(m.FirmwareUUID, m.UUID)
	if info.SystemUUID == zeroUUID {
		info.SystemUUID = ""
	}
	node.Status.Addresses = []corev1.NodeAddress{{Type: corev1.NodeInternalIP, Address: cmp.Or(m.NodeAddress, m.Address)}}
	if err := c.Kube.Tracker().Update(nodes, node, ""); err != nil {
		c.t.Error(err)
	}
}
