package machineconfig

import (
	"maps"
	"slices"

	"github.com/siderolabs/talos/pkg/machinery/config/config"
	"github.com/siderolabs/talos/pkg/machinery/config/types/block"

	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/talos/componentconfig"
)

// Settings returns the values of the configuration that the validation rules read.
func (c *Config) Settings() (facts.Settings, error) {
	typed, err := c.Typed()
	if err != nil {
		return facts.Settings{}, err
	}
	s := facts.Settings{Network: networkOf(typed), Unusable: append(componentconfig.Unusable(typed), newlyReservedEtcdArgs(typed)...)}
	if n := typed.K8sNetworkConfig(); n != nil {
		s.PodCIDRs, s.ServiceCIDRs, s.DNSDomain = n.PodCIDRs(), n.ServiceCIDRs(), n.DNSDomain()
	}
	if prism := typed.K8sKubePrismConfig(); prism != nil {
		s.KubePrismPort = prism.Port()
	}
	if h := typed.NetworkHostnameConfig(); h != nil {
		s.Hostname = h.Hostname()
	}
	if node := typed.K8sNodeConfig(); node != nil {
		s.Labels, s.HasTaints = slices.Sorted(maps.Keys(node.Labels())), len(node.Taints()) > 0
		s.RegistersFQDN = node.RegisterWithFQDN()
	}
	for _, name := range config.PromotableSystemVolumeNames {
		if v, exists := typed.Volumes().ByName(name); exists && block.ProvisioningRequested(v.Provisioning()) {
			s.Partitions = append(s.Partitions, name)
		}
	}
	if cluster := typed.Cluster(); cluster != nil {
		s.ExperimentalEtcdArgs = experimental(cluster.Etcd().ExtraArgs())
	}
	return s, nil
}

// ComponentArguments returns the arguments that the configuration adds to each Kubernetes component. It is empty if they cannot be read.
func (c *Config) ComponentArguments() map[string][]string {
	typed, err := c.Typed()
	if err != nil {
		return nil
	}
	return componentconfig.Arguments(typed)
}
