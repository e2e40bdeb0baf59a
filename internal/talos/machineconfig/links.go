package machineconfig

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/siderolabs/talos/pkg/machinery/config/config"
	"github.com/siderolabs/talos/pkg/machinery/nethelpers"

	"github.com/maesh/provider-ichor/internal/decide/facts"
)

// Network returns the links that the configuration names, in documents or in machine.network.interfaces.
func (c *Config) Network() (facts.Network, error) {
	typed, err := c.Typed()
	if err != nil {
		return facts.Network{}, err
	}
	return networkOf(typed), nil
}

func networkOf(c config.Config) facts.Network {
	n := networkReader{facts.Network{HasDefaultDHCP: c.RunDefaultDHCPOperators()}}
	for _, a := range c.NetworkLinkAliasConfigs() {
		n.Aliases = append(n.Aliases, facts.LinkAlias{Name: a.Name(), Selector: a.LinkSelector().String()})
	}
	slices.SortFunc(n.Aliases, func(a, b facts.LinkAlias) int { return cmp.Compare(a.Name, b.Name) })
	for _, l := range c.NetworkCommonLinkConfigs() {
		n.Links = append(n.Links, linkOf(l))
	}
	for _, d := range c.NetworkDHCPConfigs() {
		_, isIPv6 := d.(config.NetworkDHCPv6Config)
		n.Links = append(n.Links, facts.LinkSpec{Name: d.Name(), HasDHCP: true, IsIPv6Only: isIPv6})
	}
	for _, v := range c.NetworkVirtualIPConfigs() {
		n.Links = append(n.Links, facts.LinkSpec{Name: v.Link(), VirtualIP: v.VIP()})
	}
	if c.Machine() != nil {
		for _, d := range slices.DeleteFunc(c.Machine().Network().Devices(), config.Device.Ignore) {
			n.addDevice(d)
		}
	}
	return n.Network
}

func linkOf(c config.NetworkCommonLinkConfig) facts.LinkSpec {
	l := facts.LinkSpec{Name: c.Name(), IsCreated: true}
	switch c := c.(type) {
	case config.NetworkPhysicalLinkConfig:
		l.IsCreated = false
	case config.NetworkVLANConfig:
		l.Parents = []string{c.ParentLink()}
	case interface{ Links() []string }:
		l.Parents = c.Links()
	}
	for _, a := range c.Addresses() {
		l.Addresses = append(l.Addresses, a.Address().Addr())
	}
	return l
}

type networkReader struct{ facts.Network }

// addDevice adds an entry of machine.network.interfaces.
func (n *networkReader) addDevice(d config.Device) {
	l := addressingOf(d)
	if l.Name = d.Interface(); d.Selector() != nil {
		l.Name = n.addSelector(d.Selector())
	}
	l.IsCreated = d.Bond() != nil || d.Bridge() != nil || d.Dummy() || d.WireguardConfig() != nil
	if bridge := d.Bridge(); bridge != nil {
		l.Parents = bridge.Interfaces()
	}
	if bond := d.Bond(); bond != nil {
		l.Parents = slices.Clone(bond.Interfaces())
		for _, s := range bond.Selectors() {
			l.Parents = append(l.Parents, n.addSelector(s))
		}
	}
	n.Links = append(n.Links, l)
	for _, v := range d.Vlans() {
		vlan := addressingOf(v)
		vlan.Name, vlan.IsCreated, vlan.Parents = nethelpers.VLANLinkName(l.Name, v.ID()), true, []string{l.Name}
		n.Links = append(n.Links, vlan)
	}
}

// addressing is the part that a device and a VLAN have in common.
type addressing interface {
	Addresses() []string
	DHCP() bool
	DHCPOptions() config.DHCPOptions
	VIPConfig() config.VIPConfig
}

func addressingOf(a addressing) facts.LinkSpec {
	l := facts.LinkSpec{HasDHCP: a.DHCP(), IsIPv6Only: !a.DHCPOptions().IPv4()}
	for _, text := range a.Addresses() {
		host, _, _ := strings.Cut(text, "/")
		if ip, err := netip.ParseAddr(host); err == nil {
			l.Addresses = append(l.Addresses, ip)
		}
	}
	if vip := a.VIPConfig(); vip != nil {
		l.VirtualIP, _ = netip.ParseAddr(vip.IP()) // Talos ignores an invalid address.
	}
	return l
}

// addSelector converts a device selector to an alias, and returns its name. As in Talos, a MAC address in upper case matches nothing.
func (n *networkReader) addSelector(s config.NetworkDeviceSelector) string {
	terms, values := []string{"true"}, []string{}
	for _, field := range [][2]string{
		{"mac(link.hardware_addr)", s.HardwareAddress()},
		{"mac(link.permanent_addr)", s.PermanentAddress()},
		{"link.pciid", s.PCIID()},
		{"link.driver", s.KernelDriver()},
		{"link.bus_path", s.Bus()},
	} {
		if field[1] != "" {
			terms, values = append(terms, fmt.Sprintf("glob(%q, %s)", field[1], field[0])), append(values, field[1])
		}
	}
	if physical := s.Physical(); physical != nil {
		terms = append(terms, fmt.Sprintf(`(link.type == %d && link.kind == "") == %t`, nethelpers.LinkEther, *physical))
		values = append(values, fmt.Sprint("physical=", *physical))
	}
	name := "deviceSelector(" + strings.Join(values, ",") + ")"
	n.Aliases = append(n.Aliases, facts.LinkAlias{Name: name, Selector: strings.Join(terms, " && "), IsDeviceSelector: true})
	return name
}
