package facts

import "net/netip"

// A Network holds the links that a machine configuration names.
type Network struct {
	// Links can have several entries for one link.
	Links []LinkSpec
	// Aliases are in the order in which Talos assigns them.
	Aliases []LinkAlias
	// HasDefaultDHCP is true if Talos runs DHCP on the links that the configuration does not name.
	HasDefaultDHCP bool
}

// A LinkSpec is the configuration of one link.
type LinkSpec struct {
	Name string
	// IsCreated is true if Talos creates the link. Parents are the members of a bond or a bridge, or the parent of a VLAN.
	IsCreated bool
	Parents   []string
	// HasDHCP is true for any DHCP client, and IsIPv6Only is true if it requests no IPv4 address.
	HasDHCP, IsIPv6Only bool
	Addresses           []netip.Addr
	// VirtualIP is invalid if the entry has none.
	VirtualIP netip.Addr
}

// MayLease reports whether DHCP may give the link an address. The address is invalid if it is unknown.
func (l LinkSpec) MayLease(address netip.Addr) bool {
	return l.HasDHCP && (!l.IsIPv6Only || !address.Is4())
}

// A LinkAlias names the links that a CEL expression selects. A name with %d numbers several links.
type LinkAlias struct {
	Name, Selector string
	// IsDeviceSelector is true for a selector in machine.network.interfaces, which can match any number of links of any kind.
	IsDeviceSelector bool
}

// An Announcement states whether the running configuration of a machine has a virtual IP that may be the cluster endpoint.
type Announcement int

// The possible announcements.
const (
	NotAnnounced Announcement = iota
	Announced
	UnknownAnnouncement
)

// VirtualIPs returns the addresses that the control plane nodes share.
func (n Network) VirtualIPs() []netip.Addr {
	var all []netip.Addr
	for _, l := range n.Links {
		if l.VirtualIP.IsValid() {
			all = append(all, l.VirtualIP)
		}
	}
	return all
}
