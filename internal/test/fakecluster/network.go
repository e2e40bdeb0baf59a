package fakecluster

import (
	"bytes"
	"context"
	"net/netip"
	"slices"

	"github.com/siderolabs/talos/pkg/machinery/nethelpers"
	"github.com/siderolabs/talos/pkg/machinery/resources/network"

	"github.com/maesh/provider-ichor/internal/talos"
)

// Link is the name of the only network interface of each machine.
const Link = "enp1s0"

func (m *Machine) links() []talos.Link {
	l := talos.Link{Name: Link, Spec: network.LinkStatusSpec{
		Type: nethelpers.LinkEther, Driver: "igc", HardwareAddr: nethelpers.HardwareAddr{0, 0, 0x5e, 0, 0x53, 1},
	}}
	if m.VirtualIP.IsValid() {
		l.Addresses = []netip.Prefix{netip.PrefixFrom(m.VirtualIP, m.VirtualIP.BitLen())}
	}
	return []talos.Link{l}
}

// RestartKubelet moves a virtual IP to the next voter that is configured for it. Without one, the machine keeps the address. Talos
// resigns when it removes the status of the API server pod, so the restart has no effect while that status is missing.
func (a API) RestartKubelet(context.Context) error {
	m := a.m
	return a.change("RestartKubelet", func() {
		hadStatus := m.PodStatusDelay == 0
		m.PodStatusDelay = 2
		i := slices.Index(m.cluster.Machines, m) // A machine that resigns joins the end of the election queue.
		for _, other := range slices.Concat(m.cluster.Machines[i+1:], m.cluster.Machines[:i]) {
			isCandidate := m.cluster.isVoter(other.Member) && other.up() && bytes.Contains(other.Active, []byte(m.VirtualIP.String()))
			if hadStatus && isCandidate {
				other.VirtualIP, m.VirtualIP = m.VirtualIP, netip.Addr{}
				return
			}
		}
	})
}
