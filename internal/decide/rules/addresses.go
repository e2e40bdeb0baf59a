package rules

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/maesh/provider-ichor/internal/decide/facts"
)

// peers indexes the machines of a cluster by the values that must be unique.
type peers struct {
	// byNode and byMember use the names of the Nodes and of the etcd members.
	byHostname, byNode, byMember map[string][]string
	byAddress                    map[netip.Addr][]string
	virtualIPs                   map[netip.Addr]bool
}

func newPeers() *peers {
	return &peers{
		byHostname: map[string][]string{}, byNode: map[string][]string{}, byMember: map[string][]string{},
		byAddress: map[netip.Addr][]string{}, virtualIPs: map[netip.Addr]bool{},
	}
}

func (p *peers) add(m *Machine) {
	for _, ip := range m.Network.VirtualIPs() {
		p.virtualIPs[ip] = true
	}
	if m.IsSample {
		return
	}
	if m.Hostname != "" && m.IsApproved {
		p.byHostname[m.Hostname] = append(p.byHostname[m.Hostname], m.Name)
		p.byNode[m.NodeName()] = append(p.byNode[m.NodeName()], m.Name)
		if label := firstLabel(m.Hostname); !m.IsWorker {
			p.byMember[label] = append(p.byMember[label], m.Name)
		}
	}
	for _, ip := range staticAddresses(m.Network) {
		p.byAddress[ip] = append(p.byAddress[ip], m.Name)
	}
}

// other returns a name that is not that of the machine, or an empty string.
func (c Change) other(names []string) string {
	if i := slices.IndexFunc(names, func(name string) bool { return name != c.Name }); i >= 0 && !c.IsSample {
		return names[i]
	}
	return ""
}

func firstLabel(hostname string) string {
	label, _, _ := strings.Cut(hostname, ".")
	return label
}

// staticAddresses omits links without a physical network, on which several machines may have one address.
func staticAddresses(n facts.Network) []netip.Addr {
	var all []netip.Addr
	for _, l := range n.Links {
		if l.Name != "lo" && (!l.IsCreated || len(l.Parents) > 0) {
			all = append(all, l.Addresses...)
		}
	}
	return all
}

func (c Change) hasDHCP() bool {
	return slices.ContainsFunc(c.Network.Links, func(l facts.LinkSpec) bool { return l.MayLease(c.Address) })
}

func addressInClusterNetwork(c Change) string {
	for _, n := range []struct {
		field string
		cidrs []netip.Prefix
	}{{"network.podCIDRs", c.PodCIDRs}, {"network.serviceCIDRs", c.ServiceCIDRs}} {
		if i := slices.IndexFunc(n.cidrs, func(p netip.Prefix) bool { return p.Contains(c.Address) }); i >= 0 {
			return fmt.Sprintf("The address %s is inside the cluster network %s, so Talos does not use it for the Node. Use another "+
				"address, or set %s of a new cluster to a free range", c.Address, n.cidrs[i], n.field)
		}
	}
	return ""
}

func (c Change) isInClusterNetwork(ip netip.Addr) bool {
	return slices.ContainsFunc(slices.Concat(c.PodCIDRs, c.ServiceCIDRs), func(p netip.Prefix) bool { return p.Contains(ip) })
}

func endpointInClusterNetwork(c Change) string {
	if !c.isInClusterNetwork(c.Endpoint) {
		return ""
	}
	return fmt.Sprintf("The endpoint %s is inside the pod network or the Service network, so a pod or a Service can take its address. Use "+
		"another endpoint, or set network of a new cluster to free ranges", c.Endpoint)
}

func addressFamily(c Change) string {
	hasFamily := func(p netip.Prefix) bool { return p.Addr().Is4() == c.Address.Is4() }
	if !c.Address.IsValid() || len(c.ServiceCIDRs) == 0 || c.IsPartial || slices.ContainsFunc(c.ServiceCIDRs, hasFamily) ||
		slices.ContainsFunc(staticAddresses(c.Network), func(ip netip.Addr) bool { return ip.Is4() != c.Address.Is4() }) {
		return ""
	}
	return fmt.Sprintf("The Node needs an address of the same IP family as the Service network %v, and address has the other family. Set "+
		"network.podCIDRs and network.serviceCIDRs of a new cluster, unless the machine has addresses of both families", c.ServiceCIDRs)
}

func addressIsVirtualIP(c Change) string {
	if !c.peers.virtualIPs[c.Address] {
		return ""
	}
	return fmt.Sprintf("The address %s is the virtual IP, which exists only after the bootstrap and moves between control planes. Set "+
		"address to the own address of the machine", c.Address)
}

func duplicateHostname(c Change) string {
	const format = "The hostname starts with %q, like that of %s. The machines would share one %s. Set another hostname"
	sameNode := c.peers.byNode[c.NodeName()]
	if c.IsPartial { // An unread patch may set registerWithFQDN. The provider checks that.
		sameNode = c.peers.byHostname[c.Hostname]
	}
	switch node, member := c.other(sameNode), c.other(c.peers.byMember[firstLabel(c.Hostname)]); {
	case !c.IsApproved:
	case node != "":
		return fmt.Sprintf(format, c.NodeName(), node, "Node")
	case member != "" && !c.IsWorker:
		return fmt.Sprintf(format, firstLabel(c.Hostname), member, "etcd member name")
	}
	return ""
}

// lowerAddress follows Talos, which uses the lowest address of a family on any link.
func lowerAddress(c Change) string {
	var had []netip.Addr
	if p := c.Previous; p != nil && (c.SelectsNodeIP || !p.SelectsNodeIP) && (c.SelectsEtcdIP || !p.SelectsEtcdIP) {
		had = linkAddresses(c.Previous.Network)
	}
	all := linkAddresses(c.Network)
	i := slices.IndexFunc(all, func(ip netip.Addr) bool {
		return ip.BitLen() == c.Address.BitLen() && ip.IsGlobalUnicast() && ip.Less(c.Address) && !slices.Contains(had, ip) &&
			!c.isInClusterNetwork(ip)
	})
	switch {
	case i < 0 || c.IsPartial || otherStaticAddress(c) != "":
	case !c.SelectsNodeIP:
		return fmt.Sprintf("Talos gives the Node its lowest address, which is %s instead of %s. Set nodeIP.validSubnets in a patch", all[i],
			c.Address)
	case !c.SelectsEtcdIP && !c.IsWorker:
		return fmt.Sprintf("Talos gives etcd its lowest address, which is %s instead of %s. Set cluster.etcd.advertisedSubnets in a patch",
			all[i], c.Address)
	}
	return ""
}

func linkAddresses(n facts.Network) (all []netip.Addr) {
	for _, l := range n.Links {
		all = append(all, l.Addresses...)
	}
	return all
}

func noAddress(c Change) string {
	if n := c.Network; c.IsPartial || n.HasDefaultDHCP || c.hasDHCP() || len(staticAddresses(n)) > 0 {
		return ""
	}
	return "A link document turns off the default DHCP client, and no link has an address. Add a DHCPv4Config or a static address, unless " +
		"the platform supplies the address"
}

func otherStaticAddress(c Change) string {
	static := staticAddresses(c.Network)
	if !c.Address.IsValid() || c.IsPartial || len(static) == 0 || c.hasDHCP() || slices.Contains(static, c.Address) {
		return ""
	}
	// With machine.network.interfaces, other links keep DHCP. A static address is then suspect only in the subnet of the address.
	subnet, _ := c.Address.Prefix(min(c.Address.BitLen()-8, 64)) // The length is always valid.
	if c.Network.HasDefaultDHCP && !slices.ContainsFunc(static, subnet.Contains) {
		return ""
	}
	return fmt.Sprintf("The address %s is none of the static addresses %v, so the machine may become unreachable. Correct address or the "+
		"patch, unless the address is translated", c.Address, static)
}

func sharedStaticAddress(c Change) string {
	for _, ip := range staticAddresses(c.Network) {
		if other := c.other(c.peers.byAddress[ip]); other != "" {
			return fmt.Sprintf("The static address %s is also that of %s. Use ${address} with substitute: true, or one patch per machine",
				ip, other)
		}
	}
	return ""
}

func workerVirtualIP(c Change) string {
	if !c.IsWorker || len(c.Network.VirtualIPs()) == 0 {
		return ""
	}
	return "A worker cannot announce a virtual IP, because the election needs etcd. Give the patch scope: ControlPlane"
}
