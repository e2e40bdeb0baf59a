package survey

import (
	"context"
	"net/netip"
	"net/url"
	"slices"

	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/talos/machineconfig"
)

// mayHoldVirtualIP reports whether a control plane node that is being removed may hold a virtual IP.
func mayHoldVirtualIP(ctx context.Context, a Access, m facts.Machine) bool {
	if live, _ := m.Live.Get(); m.Role != facts.ControlPlane || !isBeingRemoved(m) || live.Mode != facts.Configured {
		return false
	}
	holds, err := holdsVirtualIP(ctx, a.Machine(m.Address))
	return holds || err != nil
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
	configured, err := readVirtualIPs(ctx, m)
	mayHold := func(ip netip.Addr) bool { return linksErr != nil || slices.Contains(candidates, ip) }
	return slices.ContainsFunc(configured, mayHold), err
}

func readAnnouncement(ctx context.Context, m Machine, endpoint string) facts.Announcement {
	configured, readErr := readVirtualIPs(ctx, m)
	u, parseErr := url.Parse(endpoint)
	if readErr != nil || parseErr != nil {
		return facts.UnknownAnnouncement
	}
	host, _ := netip.ParseAddr(u.Hostname()) // A DNS name may resolve to any virtual IP.
	if slices.ContainsFunc(configured, func(ip netip.Addr) bool { return !host.IsValid() || ip == host }) {
		return facts.Announced
	}
	return facts.NotAnnounced
}

// readVirtualIPs returns the virtual IPs of the running configuration.
func readVirtualIPs(ctx context.Context, m Machine) ([]netip.Addr, error) {
	ctx, cancel := context.WithTimeout(ctx, nodeBudget)
	defer cancel()
	config, err := m.Config(ctx)
	if err != nil {
		return nil, err
	}
	parsed, err := machineconfig.Parse(config.Active)
	if err != nil {
		return nil, err
	}
	network, err := parsed.Network()
	return network.VirtualIPs(), err
}
