package simulator

import (
	"cmp"
	"crypto/sha256"
	"strings"

	"github.com/siderolabs/talos/pkg/machinery/meta"
	"github.com/siderolabs/talos/pkg/machinery/nethelpers"
	"github.com/siderolabs/talos/pkg/machinery/resources/hardware"
)

// machineIDLength is the number of hexadecimal digits in /etc/machine-id.
const machineIDLength = 32

// HardwareAddress returns the MAC address of the machine's network interface. It is unique and never changes.
func (m *Machine) HardwareAddress() nethelpers.HardwareAddr {
	sum := sha256.Sum256([]byte(m.id))
	mac := nethelpers.HardwareAddr(sum[:6])
	mac[0] = mac[0]&^1 | 2 // locally administered, unicast
	return mac
}

// machineID returns /etc/machine-id. Talos derives it from the node identity, so it changes only when STATE is wiped.
func (m *Machine) machineID() string { return m.disks.nodeIdentity()[:machineIDLength] }

// nodeUUID returns the system UUID that the kubelet reports. The kernel hides an SMBIOS UUID of all zeros or all Fs, and the kubelet then
// uses the machine ID. An override in META has no effect on the kubelet.
func (m *Machine) nodeUUID() string {
	if id := strings.ToLower(m.spec.UUID); strings.Trim(id, "0-") == "" || strings.Trim(id, "f-") == "" {
		return m.machineID()
	}
	return m.spec.UUID
}

// publishSystemInformation writes the SMBIOS data. A UUID override in META takes precedence.
func (s *system) publishSystemInformation() {
	s.publishing.Lock()
	defer s.publishing.Unlock()
	id := cmp.Or(string(s.m.disks.metaValues()[meta.UUIDOverride]), s.m.reportedUUID())
	modify(s, hardware.NewSystemInformation(hardware.SystemInformationID), func(r *hardware.SystemInformation) {
		r.TypedSpec().Manufacturer, r.TypedSpec().ProductName, r.TypedSpec().Version = "Simulated", "talossim", "1"
		r.TypedSpec().SerialNumber, r.TypedSpec().UUID = s.m.spec.Name, id
	})
}
