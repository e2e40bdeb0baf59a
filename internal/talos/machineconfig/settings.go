package machineconfig

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/siderolabs/talos/pkg/machinery/config/config"
	"github.com/siderolabs/talos/pkg/machinery/config/types/block"
	"github.com/siderolabs/talos/pkg/machinery/constants"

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
	s.Doubtful = componentconfig.Doubtful(typed)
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
		s.RegistersFQDN, s.SelectsNodeIP = node.RegisterWithFQDN(), len(node.NodeIP().ValidSubnets()) > 0
	}
	addVolumes(&s, typed)
	addServices(&s, typed)
	return s, nil
}

func addVolumes(s *facts.Settings, c config.Config) {
	for _, name := range config.PromotableSystemVolumeNames {
		if v, exists := c.Volumes().ByName(name); exists && block.ProvisioningRequested(v.Provisioning()) {
			s.Partitions = append(s.Partitions, name)
		}
	}
	add := func(name string, p config.VolumeProvisioningConfig) {
		if selector, isSet := p.DiskSelector().Get(); isSet && selectsSystemDisk(c, selector.String()) {
			s.SystemDiskVolumes = append(s.SystemDiskVolumes, name)
		}
	}
	for _, v := range c.UserVolumeConfigs() {
		add(constants.UserVolumePrefix+v.Name(), v.Provisioning())
	}
	for _, v := range c.RawVolumeConfigs() {
		add(constants.RawVolumePrefix+v.Name(), v.Provisioning())
	}
	for _, v := range c.SwapVolumeConfigs() {
		add(constants.SwapVolumePrefix+v.Name(), v.Provisioning())
	}
	// A new partition takes all free space up to maxSize, even with grow: false.
	ephemeral, _ := c.Volumes().ByName(constants.EphemeralPartitionLabel)
	selector, isMoved := ephemeral.Provisioning().DiskSelector().Get()
	s.FillsSystemDisk = !ephemeral.Provisioning().MaxSize().IsPresent() && (!isMoved || selectsSystemDisk(c, selector.String()))
}

// selectsSystemDisk reports whether an expression can match only the system disk, as far as its text shows.
func selectsSystemDisk(c config.Config, expression string) bool {
	device := ""
	if install := c.UnattendedInstallConfig(); install != nil {
		_, _ = fmt.Sscanf(install.VolumeSelector().String(), matchDevice, &device) // Other selectors name no device.
	} else if c.Machine() != nil {
		device = c.Machine().Install().Disk()
	}
	required := []string{"system_disk", "system_disk == true", fmt.Sprintf(matchDevice, device)}
	terms := strings.Split(strings.ReplaceAll(expression, "'", `"`), "&&")
	return !strings.Contains(expression, "||") && !strings.Contains(expression, "!(") &&
		slices.ContainsFunc(terms, func(term string) bool { return slices.Contains(required, strings.Trim(term, " \n()")) })
}

func addServices(s *facts.Settings, c config.Config) {
	for _, e := range c.ExtensionServiceConfigs() {
		s.ExtensionServices = append(s.ExtensionServices, e.Name())
	}
	for _, f := range c.EtcFileConfigs() {
		s.EtcFiles = append(s.EtcFiles, f.Name())
	}
	if api := c.K8sAPIServerConfig(); api != nil {
		s.APIPort = api.APIPort()
	}
	if kubelet := c.K8sKubeletConfig(); kubelet != nil && kubelet.ExtraArgs()["node-ip"] != nil {
		s.SelectsNodeIP = true
	}
	if cluster := c.Cluster(); cluster != nil {
		s.ExperimentalEtcdArgs, s.SelectsEtcdIP = experimental(cluster.Etcd().ExtraArgs()), len(cluster.Etcd().AdvertisedSubnets()) > 0
	}
}

// ComponentArguments returns the arguments that the configuration adds to each Kubernetes component. It is empty if they cannot be read.
func (c *Config) ComponentArguments() map[string][]string {
	typed, err := c.Typed()
	if err != nil {
		return nil
	}
	return componentconfig.Arguments(typed)
}
