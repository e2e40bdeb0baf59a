package machineconfig

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	coreconfig "github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/config/config"
	"github.com/siderolabs/talos/pkg/machinery/config/types/network"
	"github.com/siderolabs/talos/pkg/machinery/constants"
	"github.com/siderolabs/talos/pkg/machinery/nethelpers"
)

// A port is a TCP port on which a machine must accept connections.
type port struct {
	number  int
	purpose string
}

// checkFirewall returns an error if the ingress firewall blocks by default and has no rule for a port that the cluster needs. A try cannot
// detect that, because Talos keeps established connections. The error names the last patch that sets the default action.
func (in *Input) checkFirewall(c coreconfig.Provider) error {
	if c.NetworkRules().DefaultAction() != nethelpers.DefaultActionBlock {
		return nil
	}
	var closed []string
	for _, p := range in.requiredPorts(c) {
		if !slices.ContainsFunc(c.NetworkRules().Rules(), p.isOpenedBy) {
			closed = append(closed, fmt.Sprintf("%d (%s)", p.number, p.purpose))
		}
	}
	if len(closed) == 0 {
		return nil
	}
	name := in.Patches[0].Name // Only a patch enables the firewall.
	for _, p := range in.Patches {
		if bytes.Contains(p.Data, []byte(network.DefaultActionConfig)) {
			name = p.Name
		}
	}
	return &PatchError{Name: name, Incomplete: true, Problem: fmt.Sprintf("the ingress firewall blocks these TCP ports, which a %s "+
		"machine needs: %s. Add a NetworkRuleConfig for them", in.Role, strings.Join(closed, ", "))}
}

// requiredPorts returns the ports that the provider and the other machines connect to. The firewall does not filter KubeSpan, which
// carries the traffic between machines if it is enabled.
func (in *Input) requiredPorts(c coreconfig.Provider) []port {
	ports := []port{{constants.ApidPort, "Talos API"}}
	if in.Role != RoleControlPlane {
		return ports
	}
	if api := c.K8sAPIServerConfig(); api != nil {
		ports = append(ports, port{api.APIPort(), "Kubernetes API"})
	}
	if kubeSpan := c.NetworkKubeSpanConfig(); kubeSpan != nil && kubeSpan.Enabled() {
		return ports
	}
	if in.HasWorkers { // Control planes sign their own certificates.
		ports = append(ports, port{constants.TrustdPort, "trustd"})
	}
	if in.HasEtcdPeers {
		ports = append(ports, port{constants.EtcdClientPort, "etcd clients"}, port{constants.EtcdPeerPort, "etcd peers"})
	}
	return ports
}

func (p port) isOpenedBy(rule config.NetworkRule) bool {
	return rule.Protocol() == nethelpers.ProtocolTCP && len(rule.Subnets()) > 0 &&
		slices.ContainsFunc(rule.PortRanges(), func(r [2]uint16) bool { return int(r[0]) <= p.number && p.number <= int(r[1]) })
}
