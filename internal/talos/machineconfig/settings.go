package machineconfig

import (
	"errors"
	"maps"
	"slices"

	"github.com/siderolabs/talos/pkg/machinery/config/config"
	"github.com/siderolabs/talos/pkg/machinery/config/configloader"
	"github.com/siderolabs/talos/pkg/machinery/config/types/block"

	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/talos/componentconfig"
)

// SettingsOf returns the values of a configuration that the validation rules read.
func SettingsOf(data []byte) (facts.Settings, error) {
	c, err := configloader.NewFromBytes(data)
	if err != nil {
		return facts.Settings{}, ErrUnreadable
	}
	s := facts.Settings{Network: networkOf(c), Unusable: append(componentconfig.Unusable(c), newlyReservedEtcdArgs(c)...)}
	if n := c.K8sNetworkConfig(); n != nil {
		s.PodCIDRs, s.ServiceCIDRs, s.DNSDomain = n.PodCIDRs(), n.ServiceCIDRs(), n.DNSDomain()
	}
	if prism := c.K8sKubePrismConfig(); prism != nil {
		s.KubePrismPort = prism.Port()
	}
	if h := c.NetworkHostnameConfig(); h != nil {
		s.Hostname = h.Hostname()
	}
	if node := c.K8sNodeConfig(); node != nil {
		s.Labels, s.HasTaints = slices.Sorted(maps.Keys(node.Labels())), len(node.Taints()) > 0
		s.RegistersFQDN = node.RegisterWithFQDN()
	}
	for _, name := range config.PromotableSystemVolumeNames {
		if v, exists := c.Volumes().ByName(name); exists && block.ProvisioningRequested(v.Provisioning()) {
			s.Partitions = append(s.Partitions, name)
		}
	}
	if cluster := c.Cluster(); cluster != nil {
		s.ExperimentalEtcdArgs = experimental(cluster.Etcd().ExtraArgs())
	}
	return s, nil
}

// ErrUnreadable replaces errors from the configuration loader, which may quote the configuration.
var ErrUnreadable = errors.New("cannot read the machine configuration: it contains settings that this provider version does not support")
