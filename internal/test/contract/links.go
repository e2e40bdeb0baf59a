package contract

import (
	"context"
	"fmt"
	"net/netip"
	"slices"

	"github.com/cosi-project/runtime/pkg/safe"
	talosclient "github.com/siderolabs/talos/pkg/machinery/client"
	"github.com/siderolabs/talos/pkg/machinery/resources/network"

	"github.com/maesh/provider-ichor/internal/talos"
	"github.com/maesh/provider-ichor/internal/talos/address"
)

// observeLinks records the network interfaces of a machine in the current section. They depend only on the hardware, so they are not
// probed in every state. Only counts are recorded, because names and addresses differ between environments.
func (s *Suite) observeLinks(m *machine) action {
	return sequence(
		s.query("HardwareAddresses", m, func(c *talos.Client, ctx context.Context) (string, error) {
			addresses, err := c.HardwareAddresses(ctx)
			return fmt.Sprintf("{permanentAddresses:%d}", len(addresses)), err
		}),
		s.query("Links", m, func(c *talos.Client, ctx context.Context) (string, error) {
			links, err := c.Links(ctx)
			if err != nil {
				return "", err
			}
			i := slices.IndexFunc(links, func(l talos.Link) bool { return slices.ContainsFunc(l.Addresses, m.isOwn) })
			if i < 0 {
				return "{}", nil
			}
			matches, err := talos.MatchLinks(links, fmt.Sprintf("mac(link.permanent_addr) == %q", links[i].Spec.PermanentAddr))
			return fmt.Sprintf("{ownAddressOnPhysicalLink:%t selectorMatches:%d}", links[i].Spec.Physical(), len(matches)), err
		}),
		s.query(ResourcePrefix+network.AddressStatusType, m, func(_ *talos.Client, ctx context.Context) (string, error) {
			var lengths []int
			err := m.withRawClient(ctx, func(c *talosclient.Client) error {
				addresses, err := safe.StateListAll[*network.AddressStatus](ctx, c.COSI)
				for a := range addresses.All() {
					if m.isOwn(a.TypedSpec().Address) {
						lengths = append(lengths, a.TypedSpec().Address.Bits())
					}
				}
				return err
			})
			return fmt.Sprintf("{ownPrefixLengths:%d}", lengths), err
		}),
		s.query(ResourcePrefix+network.LinkStatusType, m, func(_ *talos.Client, ctx context.Context) (string, error) {
			physical := 0
			err := m.withRawClient(ctx, func(c *talosclient.Client) error {
				links, err := safe.StateListAll[*network.LinkStatus](ctx, c.COSI)
				for link := range links.All() {
					if link.TypedSpec().Physical() {
						physical++
					}
				}
				return err
			})
			return fmt.Sprintf("{physicalLinks:%d}", physical), err
		}),
	)
}

func (m *machine) isOwn(p netip.Prefix) bool { return p.Addr().String() == address.Host(m.Address) }
