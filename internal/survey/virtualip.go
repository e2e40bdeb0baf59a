package survey

import (
	"context"
	"net/netip"
	"slices"

	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/talos/machineconfig"
)

// readTargetVirtualIP determines whether a control plane node whose removal has started holds a virtual IP.
func (o *objects) readTargetVirtualIP(ctx context.Context, a Access, target facts.MachineID) {
	for i := range o.machines {
		m := &o.machines[i]
		if live, _ := m.Live.Get(); m.ID == target && m.Role == facts.ControlPlane && m.Record != nil && live.Mode == facts.Configured {
			holds, err := holdsVirtualIP(ctx, a.Machine(m.Address))
			m.MayHoldVirtualIP = holds || err != nil
		}
	}
}

func holdsVirtualIP(ctx context.Context, m Machine) (bool, error) {
	linksCtx, cancel := context.WithTimeout(ctx, nodeBudget) // A timeout must leave time to read the configuration.
	defer cancel()
	links, linksErr := m.Links(linksCtx)
	var candidates []netip.Addr
	for _, l := range links {
		for _, p := range l.Addresses {
			if p.IsSingleIP() { // Talos assigns a virtual IP with the longest prefix.
				candidates = append(candidates, p.Addr())
			}
		}
	}
	if linksErr == nil && len(candidates) == 0 {
		return false, nil
	}
	ctx, cancel = context.WithTimeout(ctx, nodeBudget)
	defer cancel()
	config, err := m.Config(ctx)
	if err != nil {
		return false, err
	}
	network, err := machineconfig.NetworkOf(config.Active)
	mayHold := func(ip netip.Addr) bool { return linksErr != nil || slices.Contains(candidates, ip) }
	return slices.ContainsFunc(network.VirtualIPs(), mayHold), err
}
