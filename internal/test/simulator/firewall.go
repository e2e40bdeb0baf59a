package simulator

import (
	"net"
	"net/netip"
	"slices"

	"github.com/siderolabs/talos/pkg/machinery/constants"
	"github.com/siderolabs/talos/pkg/machinery/nethelpers"
)

// admits reports whether the ingress firewall of the active configuration accepts a new connection to the Talos API. As in Talos,
// established connections are not affected. Unlike Talos, the simulator does not trust loopback, because every client connects through it.
func (m *Machine) admits(c net.Conn) bool {
	s := m.system()
	if s == nil {
		return true
	}
	cfg := s.activeConfig()
	client, err := netip.ParseAddrPort(c.RemoteAddr().String())
	if cfg == nil || err != nil {
		return true
	}
	hasClient := func(p netip.Prefix) bool { return p.Contains(client.Addr().Unmap()) }
	hasPort := func(r [2]uint16) bool { return r[0] <= constants.ApidPort && constants.ApidPort <= r[1] }
	blocks := cfg.NetworkRules().DefaultAction() == nethelpers.DefaultActionBlock
	for _, rule := range cfg.NetworkRules().Rules() {
		if rule.Protocol() != nethelpers.ProtocolTCP || !slices.ContainsFunc(rule.PortRanges(), hasPort) {
			continue
		}
		// With the default action block, a rule accepts its subnets. With accept, it drops all other sources.
		isListed := slices.ContainsFunc(rule.Subnets(), hasClient) && !slices.ContainsFunc(rule.ExceptSubnets(), hasClient)
		if isListed == blocks {
			return isListed
		}
	}
	return !blocks
}
