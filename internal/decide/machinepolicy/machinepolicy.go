// Package machinepolicy decides whether the machine policy allows a machine, regardless of its approval. It must never resolve a host
// name, because the owner of that name would then control the decision.
package machinepolicy

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// talosPort is the default Talos API port.
const talosPort = 50000

// A Policy specifies which machines an administrator allows.
type Policy struct {
	// Name is the name of the ClusterProviderConfig that defines the policy.
	Name string
	// Addresses are the allowed ranges in CIDR notation. If it is empty, any address or host name is allowed.
	Addresses []string
	// Ports are the allowed Talos API ports. If it is empty, only the default port is allowed.
	Ports []int32
	// UUID and Fingerprint are true if a machine must pin the corresponding value.
	UUID, Fingerprint bool
}

// A Machine holds the spec fields that a policy checks.
type Machine struct {
	// Address is the unparsed address from the spec.
	Address string
	// IP and Port are parsed from Address. IP is invalid if Address is a host name.
	IP   netip.Addr
	Port uint16
	// UUID and Fingerprint are the pinned values, or empty.
	UUID, Fingerprint string
	// Maintenance is the same machine at its maintenance address, or nil if it has none.
	Maintenance *Machine
}

// A Violation describes why a policy does not allow a machine, with the next step.
type Violation struct{ Message string }

// Error returns the message.
func (v *Violation) Error() string { return v.Message }

// Check returns the first violation of any policy, or nil if every policy allows the machine.
func Check(policies []Policy, m Machine) *Violation {
	for _, p := range policies {
		why := p.findViolation("address", m)
		if why == "" && m.Maintenance != nil {
			why = p.findViolation("maintenanceAddress", *m.Maintenance)
		}
		if why != "" {
			return &Violation{Message: fmt.Sprintf("%s. This rule is defined in spec.machinePolicy of ClusterProviderConfig %q", why, p.Name)}
		}
	}
	return nil
}

func (p Policy) findViolation(field string, m Machine) string {
	ranges, ports := strings.Join(p.Addresses, ", "), p.allowedPorts()
	switch {
	case len(p.Addresses) > 0 && !m.IP.IsValid():
		return fmt.Sprintf("spec.forProvider.%s %q is not an IP address, but the machine policy only allows addresses in %s. Set "+
			"the IP address of the machine", field, m.Address, ranges)
	case len(p.Addresses) > 0 && !slices.ContainsFunc(p.Addresses, func(r string) bool { return isInRange(r, m.IP) }):
		return fmt.Sprintf("spec.forProvider.%s %q is outside the allowed ranges: %s. Set an allowed address, or have an "+
			"administrator add its range", field, m.Address, ranges)
	case !slices.Contains(ports, int32(m.Port)):
		return fmt.Sprintf("spec.forProvider.%s %q uses port %d. Allowed ports: %s. Set an allowed port, or have an administrator "+
			"add this port", field, m.Address, m.Port, formatPorts(ports))
	case p.UUID && m.UUID == "":
		return "spec.forProvider.uuid is required by the machine policy. Set it to the SMBIOS UUID shown on the machine's console"
	case p.Fingerprint && m.Fingerprint == "":
		return "spec.forProvider.maintenanceFingerprint is required by the machine policy. Set it to the fingerprint shown on the " +
			"machine's console"
	}
	return ""
}

func (p Policy) allowedPorts() []int32 {
	if len(p.Ports) == 0 {
		return []int32{talosPort}
	}
	return p.Ports
}

func formatPorts(ports []int32) string {
	return strings.ReplaceAll(strings.Trim(fmt.Sprint(ports), "[]"), " ", ", ")
}

// isInRange reports whether a CIDR range contains an address. An invalid range contains no address.
func isInRange(cidr string, a netip.Addr) bool {
	r, err := netip.ParsePrefix(cidr)
	return err == nil && r.Contains(a)
}
