// Package machinepolicy decides whether the machine policy allows a machine, regardless of its approval. It must never resolve a host
// name, because the owner of that name would then control the decision.
package machinepolicy

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// talosPort is where the Talos API is.
const talosPort = 50000

// A Policy says which machines a site allows.
type Policy struct {
	// Name of the object that holds it.
	Name string
	// Addresses are ranges in CIDR notation. Empty: any address, host names too.
	Addresses []string
	// Ports that the Talos API may be at. Empty: its own.
	Ports []int32
	// UUID and Fingerprint are whether a machine must be pinned by them.
	UUID, Fingerprint bool
}

// A Machine as it is declared.
type Machine struct {
	// Address as people wrote it.
	Address string
	// IP and Port are where that leads. There is no IP if it is a host name.
	IP   netip.Addr
	Port uint16
	// UUID and Fingerprint are its pins, or empty.
	UUID, Fingerprint string
}

// A Violation says why a site does not allow a machine, and what to do.
type Violation struct{ Message string }

// Error is the message.
func (v *Violation) Error() string { return v.Message }

// Check that every policy allows a machine. It returns nil if each of them does.
func Check(policies []Policy, m Machine) *Violation {
	for _, p := range policies {
		if why := p.forbids(m); why != "" {
			return &Violation{Message: fmt.Sprintf("%s. This rule is in spec.machinePolicy of ClusterProviderConfig %q", why, p.Name)}
		}
	}
	return nil
}

func (p Policy) forbids(m Machine) string {
	ranges, ports := strings.Join(p.Addresses, ", "), p.ports()
	switch {
	case len(p.Addresses) > 0 && !m.IP.IsValid():
		return fmt.Sprintf("spec.forProvider.address %q is not an IP address, and machines must be in %s. "+
			"Set the IP address of the machine", m.Address, ranges)
	case len(p.Addresses) > 0 && !slices.ContainsFunc(p.Addresses, func(r string) bool { return within(r, m.IP) }):
		return fmt.Sprintf("spec.forProvider.address %q is in none of the allowed ranges: %s. "+
			"Set an address in one of them, or have its range added", m.Address, ranges)
	case !slices.Contains(ports, int32(m.Port)):
		return fmt.Sprintf("spec.forProvider.address %q has port %d. Allowed ports: %s. "+
			"Set one of them, or have the port added", m.Address, m.Port, list(ports))
	case p.UUID && m.UUID == "":
		return "spec.forProvider.uuid is not set, and machines must be pinned by it. " +
			"Set the SMBIOS UUID of the machine, which its console shows"
	case p.Fingerprint && m.Fingerprint == "":
		return "spec.forProvider.maintenanceFingerprint is not set, and machines must be pinned by it. " +
			"Set the one that the console of the machine shows"
	}
	return ""
}

func (p Policy) ports() []int32 {
	if len(p.Ports) == 0 {
		return []int32{talosPort}
	}
	return p.Ports
}

func list(ports []int32) string {
	return strings.ReplaceAll(strings.Trim(fmt.Sprint(ports), "[]"), " ", ", ")
}

// within reports whether a range has an address. One that cannot be read has none.
func within(cidr string, a netip.Addr) bool {
	r, err := netip.ParsePrefix(cidr)
	return err == nil && r.Contains(a)
}
