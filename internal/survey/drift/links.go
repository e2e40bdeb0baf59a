package drift

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/maesh/provider-ichor/internal/decide/link"
	"github.com/maesh/provider-ichor/internal/talos"
	"github.com/maesh/provider-ichor/internal/talos/address"
	"github.com/maesh/provider-ichor/internal/talos/machineconfig"
)

// checkLinks returns an error unless the machine has the links that a first configuration depends on.
func (s Subject) checkLinks(config *machineconfig.Config) error {
	network, err := config.Network()
	if err != nil || len(network.Links) == 0 {
		return err
	}
	links, known := s.Links.Get()
	if !known {
		return fmt.Errorf("cannot configure %q: its links are unknown: %s", s.Machine.GetName(), s.Links.Why())
	}
	m := link.Machine{Matches: map[string][]string{}, Summary: talos.DescribeLinks(links)}
	m.Address, _ = netip.ParseAddr(address.Host(s.Machine.Spec.ForProvider.Address)) // A DNS name matches no static address.
	for _, l := range links {
		m.Names = append(m.Names, l.Names()...)
	}
	for _, a := range network.Aliases {
		candidates := slices.DeleteFunc(slices.Clone(links), func(l talos.Link) bool { return !a.IsDeviceSelector && !l.Spec.Physical() })
		if m.Matches[a.Name], err = talos.MatchLinks(candidates, a.Selector); err != nil {
			return RefusedError{err}
		}
	}
	if err := link.Check(network, m); err != nil {
		return RefusedError{err}
	}
	return nil
}
