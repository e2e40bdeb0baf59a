package machineconfig

import (
	"cmp"
	"fmt"
	"slices"

	coreconfig "github.com/siderolabs/talos/pkg/machinery/config"
)

// since names the documents that came with each minor version of Talos 1, after the oldest that works. The machinery takes all of them
// for every version, and a machine refuses a configuration with one that it does not know.
var since = map[int][]string{
	13: {
		"BlackholeRouteConfig", "EnvironmentConfig", "ExternalVolumeConfig", "ImageVerificationConfig", "KubeSpanConfig", "RoutingRuleConfig",
		"TCPProbeConfig", "VRFConfig",
	},
	14: {
		"BGPInstanceConfig", "CRIBaseRuntimeSpecConfig", "CRICustomizationConfig", "ContainerConfig", "DiscoveryIdentityConfig",
		"DiscoveryServiceConfig", "EtcFileConfig", "FilesystemScrubConfig", "FilesystemTrimConfig", "HTTPProbeConfig", "ImageCacheConfig",
		"KernelModuleConfig", "KubeAPIServerCAConfig", "KubeAPIServerConfig", "KubeAdmissionControlConfig", "KubeAggregatorCAConfig",
		"KubeAuditPolicyConfig", "KubeAuthenticationConfig", "KubeAuthorizerConfig", "KubeClusterConfig", "KubeControllerManagerConfig",
		"KubeCoreDNSConfig", "KubeCredentialProviderConfig", "KubeEtcdEncryptionConfig", "KubeExternalManifestConfig", "KubeFlannelCNIConfig",
		"KubeInlineManifestConfig", "KubeNetworkConfig", "KubeNodeConfig", "KubePrismConfig", "KubeProxyConfig", "KubeSchedulerConfig",
		"KubeServiceAccountConfig", "KubeStaticPodConfig", "KubeTalosAPIAccessConfig", "KubeletConfig", "LVMLogicalVolumeConfig",
		"LVMVolumeGroupConfig", "RAIDArrayConfig", "SecurityProfileConfig", "SysctlConfig", "SysfsConfig", "UdevRulesConfig",
		"UnattendedInstallConfig", "VethConfig",
	},
}

// knows returns an error if a configuration has a document that came after the version of Talos that will read it: the running one, or the
// declared one where that is not known.
func (in *Input) knows(c coreconfig.Provider) error {
	talos, err := contractOf("versions.talos", cmp.Or(in.ContractVersion, in.TalosVersion))
	if err != nil {
		return err
	}
	for _, d := range c.Documents() {
		for minor, kinds := range since {
			if minor > talos.Minor && slices.Contains(kinds, d.Kind()) {
				//nolint:staticcheck // It begins with a name.
				return fmt.Errorf("Talos 1.%d does not know the document %s. It can be used when all machines run Talos 1.%d",
					talos.Minor, d.Kind(), minor)
			}
		}
	}
	return nil
}
