package scaffold

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"slices"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/talos"
	"github.com/maesh/provider-ichor/internal/talos/address"
)

// parseVIP returns the virtual IP and makes it the default endpoint. The result is invalid if the user has requested none.
func (w *Options) parseVIP(found []Machine) (netip.Addr, error) {
	if w.VIP == "" {
		return netip.Addr{}, nil
	}
	ip, err := netip.ParseAddr(w.VIP)
	if err != nil {
		return ip, fmt.Errorf("invalid --vip=%q: must be an IP address, such as 192.0.2.10", w.VIP)
	}
	if slices.ContainsFunc(found, func(m Machine) bool { return address.Host(m.Address) == ip.String() }) {
		return ip, fmt.Errorf("invalid --vip=%q: a machine has this address. Use an unused address outside the DHCP range", w.VIP)
	}
	w.Endpoint = cmp.Or(w.Endpoint, "https://"+net.JoinHostPort(ip.String(), "6443"))
	return ip, nil
}

// announceVIP adds the patches with which the control plane nodes announce a virtual IP. They share one patch if their links have one name.
func announceVIP(group *topology.ControlPlanes, found []Machine, ip netip.Addr, requested string) error {
	patchFor := func(link string) []v1alpha1.ConfigPatch {
		return []v1alpha1.ConfigPatch{{Inline: fmt.Sprintf("apiVersion: v1alpha1\nkind: Layer2VIPConfig\nname: %q\nlink: %q\n", ip, link)}}
	}
	links := make([]string, len(group.Machines))
	for i := range links {
		var err error
		if links[i], err = found[i].linkFor(ip, requested); err != nil {
			return err
		}
	}
	if !slices.ContainsFunc(links, func(link string) bool { return link != links[0] }) {
		group.ConfigPatches = patchFor(links[0])
		return nil
	}
	for i, link := range links {
		group.Machines[i].ConfigPatches = patchFor(link)
	}
	return nil
}

// WithoutLink returns the machines that do not have the named link. A patch may still create it, as a bond or a VLAN.
func WithoutLink(machines []Machine, name string) []Machine {
	return slices.DeleteFunc(slices.Clone(machines), func(m Machine) bool {
		return name == "" || slices.ContainsFunc(m.Links, func(l talos.Link) bool { return slices.Contains(l.Names(), name) })
	})
}

// linkFor returns the requested link. Without a request, it returns the link in the subnet of the virtual IP.
func (m Machine) linkFor(ip netip.Addr, requested string) (string, error) {
	if requested != "" {
		return requested, nil
	}
	var found string
	for _, l := range m.Links {
		for _, p := range l.Addresses {
			if p.Contains(ip) && (found == "" || p.Addr().String() == address.Host(m.Address)) {
				found = l.Name
			}
		}
	}
	if found == "" {
		return "", fmt.Errorf("invalid --vip=%q: the machine at %s has no link in that subnet. Its links are: %s. "+
			"Correct the address, or specify --vip-link", ip, m.Address, talos.DescribeLinks(m.Links))
	}
	return found, nil
}
