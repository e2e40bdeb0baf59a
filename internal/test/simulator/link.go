package simulator

import (
	"slices"
	"strings"

	networkpb "github.com/siderolabs/talos/pkg/machinery/api/resource/definitions/network"
	"github.com/siderolabs/talos/pkg/machinery/cel/celenv"
	"github.com/siderolabs/talos/pkg/machinery/config"
	configconfig "github.com/siderolabs/talos/pkg/machinery/config/config"
	"github.com/siderolabs/talos/pkg/machinery/nethelpers"
	"github.com/siderolabs/talos/pkg/machinery/proto"
	"github.com/siderolabs/talos/pkg/machinery/resources/network"
)

// linkStatus describes the only network interface.
func (s *system) linkStatus() *network.LinkStatus {
	r, mac := network.NewLinkStatus(network.NamespaceName, linkName), s.m.HardwareAddress()
	*r.TypedSpec() = network.LinkStatusSpec{
		Index: 2, LinkIndex: 2, Type: nethelpers.LinkEther, MTU: 1500, HardwareAddr: mac, PermanentAddr: mac,
		OperationalState: nethelpers.OperStateUp, LinkState: true, Driver: linkDriver, BusPath: linkBus,
	}
	return r
}

// linkNames returns the name of the link, followed by the first alias that selects it.
func (s *system) linkNames(cfg config.Config) []string {
	byName := func(a, b configconfig.NetworkLinkAliasConfig) int { return strings.Compare(a.Name(), b.Name()) }
	for _, alias := range slices.SortedFunc(slices.Values(cfg.NetworkLinkAliasConfigs()), byName) {
		link, matches := &networkpb.LinkStatusSpec{}, false
		err := proto.ResourceSpecToProto(s.linkStatus(), link)
		if err == nil {
			matches, err = alias.LinkSelector().EvalBool(celenv.LinkLocator(), map[string]any{"link": link})
		}
		if err != nil {
			s.log.Warn("cannot evaluate a link selector", "alias", alias.Name(), "error", err)
		}
		if matches {
			return []string{linkName, strings.Replace(alias.Name(), "%d", "0", 1)}
		}
	}
	return []string{linkName}
}
