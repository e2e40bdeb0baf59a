package machineconfig

import (
	"cmp"
	"fmt"
	"slices"

	coreconfig "github.com/siderolabs/talos/pkg/machinery/config"
)

// kindsByMinor lists the document kinds that each Talos 1.x minor version added after the oldest supported version. The Talos machinery
// module accepts all kinds for every version, but a machine rejects a configuration that has an unknown kind.
var kindsByMinor = map[int][]string{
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

// checkKindsSupported returns an error if a configuration has a document kind that the machine's Talos version does not support. It uses
// the running version, or the desired version if the running version is unknown.
func (in *Input) checkKindsSupported(c coreconfig.Provider) error {
	talos, err := contractOf("versions.talos", cmp.Or(in.ContractVersion, in.TalosVersion))
	if err != nil {
		return err
	}
	for _, d := range c.Documents() {
		for minor, kinds := range kindsByMinor {
			if minor > talos.Minor && slices.Contains(kinds, d.Kind()) {
				hint := cmp.Or(olderFormHint(d.Kind()), fmt.Sprintf("They can be used once all machines run Talos 1.%d", minor))
				//nolint:staticcheck // The message starts with a proper noun.
				return fmt.Errorf("Talos 1.%d does not support %s documents. %s", talos.Minor, d.Kind(), hint)
			}
		}
	}
	return nil
}
