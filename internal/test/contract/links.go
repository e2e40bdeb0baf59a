package contract

import (
	"context"
	"fmt"

	"github.com/cosi-project/runtime/pkg/safe"
	talosclient "github.com/siderolabs/talos/pkg/machinery/client"
	"github.com/siderolabs/talos/pkg/machinery/resources/network"

	"github.com/maesh/provider-ichor/internal/talos"
)

// observeLinks records the network interfaces of a machine in the current section. They depend only on the hardware, so they are not
// probed in every state. Only counts are recorded, because names and addresses differ between environments.
func (s *Suite) observeLinks(m *machine) action {
	return sequence(
		s.query("HardwareAddresses", m, func(c *talos.Client, ctx context.Context) (string, error) {
			addresses, err := c.HardwareAddresses(ctx)
			return fmt.Sprintf("{permanentAddresses:%d}", len(addresses)), err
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
