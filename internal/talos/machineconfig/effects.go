package machineconfig

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/maesh/provider-ichor/internal/talos/doctree"
)

// A Tristate is a boolean that can be unknown. The zero value is neither Yes nor No, and is printed as unknown.
type Tristate int

// These are the values of a Tristate.
const (
	Yes Tristate = 1 + iota
	No
	Unknown
)

// String returns yes, no or unknown.
func (a Tristate) String() string {
	switch a {
	case Yes:
		return "yes"
	case No:
		return "no"
	case Unknown:
	}
	return "unknown"
}

// An effect describes when a changed value takes effect on a running machine. The zero value means unknown.
type effect struct {
	reboot Tristate
	// restarts is the component that Talos restarts, if any.
	restarts string
	// deferred describes when the value takes effect, if applying it changes nothing yet.
	deferred string
}

var (
	immediate = effect{reboot: No}
	reboots   = effect{reboot: Yes}

	atInstall    = effect{reboot: No, deferred: "takes effect only when Talos is installed or upgraded"}
	atCreation   = effect{reboot: No, deferred: "does not change an existing volume; it takes effect only when the volume is created"}
	atNextBoot   = effect{reboot: No, deferred: "can grow an existing volume at the next boot, but never shrinks it"}
	atUpgrade    = effect{reboot: No, deferred: "does not update existing Kubernetes objects before the next Talos or Kubernetes upgrade"}
	addOnSwitch  = effect{reboot: No, deferred: "never deletes or updates the objects of a disabled add-on; delete them with kubectl"}
	userManifest = effect{reboot: No, deferred: "creates only missing Kubernetes objects; existing objects are updated only by an " +
		"upgrade with rollout.syncUserManifests"}
)

// ControlPlaneComponents lists the components in Comparison.Restarts that only control plane nodes run.
var ControlPlaneComponents = []string{"API server", "controller manager", "scheduler"}

func restarts(component string) effect { return effect{reboot: No, restarts: component} }

// effectRules classifies configuration paths, separated by spaces. A path starts with a document kind, or with a top-level field of the
// main document. The longest matching path applies, and the effect of any other path is unknown.
//
// The rules follow Talos 1.12 and 1.13. Talos 1.14 accepts every change without a reboot, but still reads the same values only at boot.
var effectRules = []struct {
	effect effect
	paths  string
}{
	{reboots, `version persist machine.type machine.token machine.disks machine.files machine.env machine.systemDiskEncryption machine.udev
		machine.baseRuntimeSpecOverrides machine.features.rbac machine.features.stableHostname machine.features.apidCheckExtKeyUsage
		machine.features.diskQuotaSupport`},
	// Talos accepts these values immediately, but the running services keep the previous ones.
	{reboots, `cluster.etcd EnvironmentConfig RegistryAuthConfig machine.registries.config.*.auth SecurityProfileConfig
		VolumeConfig/EPHEMERAL.mount`},

	{atInstall, `machine.install UnattendedInstallConfig`},
	{atCreation, `VolumeConfig.provisioning VolumeConfig.filesystem UserVolumeConfig.provisioning UserVolumeConfig.filesystem
		RawVolumeConfig.provisioning SwapVolumeConfig.provisioning`},
	{atNextBoot, `VolumeConfig.provisioning.maxSize VolumeConfig.provisioning.grow UserVolumeConfig.provisioning.maxSize
		UserVolumeConfig.provisioning.grow RawVolumeConfig.provisioning.maxSize RawVolumeConfig.provisioning.grow
		SwapVolumeConfig.provisioning.maxSize SwapVolumeConfig.provisioning.grow`},
	{atUpgrade, `cluster.proxy cluster.coreDNS cluster.network.cni KubeProxyConfig KubeCoreDNSConfig KubeFlannelCNIConfig`},
	{addOnSwitch, `cluster.proxy.disabled cluster.coreDNS.disabled cluster.network.cni.name KubeProxyConfig.enabled
		KubeCoreDNSConfig.enabled`},
	{immediate, `cluster.proxy.image KubeProxyConfig.image`}, // The image changes as part of an upgrade.
	{userManifest, `cluster.inlineManifests cluster.extraManifests cluster.extraManifestHeaders cluster.externalCloudProvider.manifests
		cluster.network.cni.urls KubeInlineManifestConfig KubeExternalManifestConfig`},

	{restarts("API server"), `cluster.apiServer KubeAPIServerConfig KubeAdmissionControlConfig KubeAuditPolicyConfig
		KubeAuthenticationConfig KubeAuthorizerConfig KubeEtcdEncryptionConfig`},
	{restarts("controller manager"), `cluster.controllerManager KubeControllerManagerConfig`},
	{restarts("scheduler"), `cluster.scheduler KubeSchedulerConfig`},
	{restarts("kubelet"), `machine.kubelet KubeletConfig KubeCredentialProviderConfig HostnameConfig machine.network.hostname
		KubeNodeConfig.nodeIP KubeNodeConfig.taints KubeNodeConfig.skipNodeRegistration KubeNodeConfig.registerWithFQDN`},
	{restarts("container runtime"), `CRIBaseRuntimeSpecConfig CRICustomizationConfig`},

	{immediate, `debug machine.ca machine.acceptedCAs machine.time machine.certSANs machine.network machine.sysfs machine.sysctls
		machine.logging machine.controlPlane machine.kernel machine.registries machine.pods machine.seccompProfiles machine.nodeAnnotations
		machine.nodeLabels machine.nodeTaints machine.features.kubernetesTalosAPIAccess machine.features.kubePrism machine.features.hostDNS
		machine.features.imageCache machine.features.nodeAddressSortAlgorithm`},
	{immediate, `cluster.id cluster.secret cluster.controlPlane cluster.clusterName cluster.network cluster.token
		cluster.aescbcEncryptionSecret cluster.secretboxEncryptionSecret cluster.ca cluster.acceptedCAs cluster.aggregatorCA
		cluster.serviceAccount cluster.discovery cluster.externalCloudProvider cluster.adminKubeconfig cluster.allowSchedulingOnMasters
		cluster.allowSchedulingOnControlPlanes`},
	{immediate, `DiscoveryIdentityConfig DiscoveryServiceConfig KubeAPIServerCAConfig KubeAggregatorCAConfig KubeClusterConfig
		KubeNetworkConfig KubeNodeConfig KubePrismConfig KubeServiceAccountConfig KubeStaticPodConfig KubeTalosAPIAccessConfig`},
	{immediate, `ExistingVolumeConfig ExternalVolumeConfig FilesystemScrubConfig FilesystemTrimConfig LVMLogicalVolumeConfig
		LVMVolumeGroupConfig RAIDArrayConfig RawVolumeConfig SwapVolumeConfig UserVolumeConfig VolumeConfig ZswapConfig`},
	{immediate, `BGPInstanceConfig BlackholeRouteConfig BondConfig BridgeConfig DHCPv4Config DHCPv6Config DummyLinkConfig EthernetConfig
		HCloudVIPConfig HTTPProbeConfig KubeSpanConfig KubeSpanEndpoints KubeSpanEndpointsConfig Layer2VIPConfig
		LinkAliasConfig LinkConfig NetworkDefaultActionConfig NetworkRuleConfig ResolverConfig RoutingRuleConfig StaticHostConfig
		TCPProbeConfig TimeSyncConfig VLANConfig VRFConfig VethConfig WireguardConfig`},
	{immediate, `ContainerConfig EtcFileConfig EventSinkConfig ExtensionServiceConfig ImageCacheConfig ImageVerificationConfig
		KernelModuleConfig KmsgLogConfig OOMConfig PCIDriverRebindConfig RegistryMirrorConfig RegistryTLSConfig SideroLinkConfig SysctlConfig
		SysfsConfig TrustedRootsConfig UdevRulesConfig WatchdogTimerConfig`},
}

// effectOf returns the effect of changing the value at a path, and the part of the path that determines it.
func effectOf(at doctree.Path) (found effect, matched doctree.Path) {
	at = fieldName(at)
	kind, _, _ := strings.Cut(at[0], "/")
	for _, rule := range effectRules {
		for text := range strings.FieldsSeq(rule.paths) {
			if !strings.HasPrefix(text, kind) {
				continue
			}
			steps := strings.Split(text, ".")
			if len(steps) > len(matched) && len(steps) <= len(at) && (steps[0] == kind || steps[0] == at[0]) &&
				slices.EqualFunc(steps[1:], at[1:len(steps)], func(want, got string) bool { return want == got || want == "*" }) {
				found, matched = rule.effect, at[:len(steps)]
			}
		}
	}
	return found, matched
}

// effects accumulates the effects of the differences between two configurations.
type effects struct {
	// have is the running configuration, and want is the desired one.
	have, want []doctree.Document
	reboot     Tristate
	restarts   map[string]bool
	deferred   map[string]bool
	// actsNow is true if at least one difference is not deferred.
	actsNow bool
}

func newEffects(have, want []doctree.Document) *effects {
	e := &effects{have: have, want: want, reboot: No, restarts: map[string]bool{}, deferred: map[string]bool{}}
	switch {
	case doctree.Find(have, doctree.Main) == nil || doctree.Find(want, doctree.Main) == nil:
		e.reboot = Unknown
	case changesVolumeKeys(have, want), !maps.Equal(moduleParameters(have), moduleParameters(want)):
		e.reboot = Yes
	}
	return e
}

func (e *effects) add(at doctree.Path, s Screen) {
	found, matched := effectOf(at)
	if strings.HasPrefix(at[0], "Kube") && (found == atUpgrade || found == addOnSwitch) && doctree.Find(e.want, at[0]) == nil {
		found, matched = addOnSwitch, at[:1] // Deleting the document disables the add-on.
	} else if found == addOnSwitch && !disables(at[len(at)-1], doctree.ValueAt(doctree.Find(e.want, at[0]), at[1:]...)) {
		found = atUpgrade
	}
	switch {
	case found.reboot == Yes:
		e.reboot = Yes
	case found.reboot != No && e.reboot == No:
		e.reboot = Unknown
	}
	if found.restarts != "" {
		e.restarts[found.restarts] = true
	}
	provisions := found == atCreation || found == atNextBoot
	isNewVolume := provisions && !strings.HasPrefix(at[0], "VolumeConfig/") && doctree.Find(e.have, at[0]) == nil
	if found.deferred == "" || isNewVolume {
		e.actsNow = true
		return
	}
	e.deferred[strings.Join(s.path(matched), ".")+" "+found.deferred] = true
}

// disables reports whether the value of a switch turns its add-on off.
func disables(field string, value any) bool {
	return slices.Contains([]string{"disabled=true", "enabled=false", "name=none", "name=custom"}, fmt.Sprint(field, "=", value))
}

// moduleParameters returns the parameters of each kernel module that has any. The kernel reads them only when it loads the module, and a
// module can be loaded before it appears in the configuration.
func moduleParameters(all []doctree.Document) map[string]string {
	kernel, _ := doctree.MapAt(doctree.Find(all, doctree.Main), "machine", "kernel")
	modules, _ := kernel["modules"].([]any)
	for _, d := range all {
		if strings.HasPrefix(d.ID, "KernelModuleConfig/") {
			modules = append(slices.Clip(modules), d.Body)
		}
	}
	byName := map[string]string{}
	for _, item := range modules {
		if m, _ := item.(map[string]any); m["parameters"] != nil {
			byName[doctree.StringAt(m, "name")] += fmt.Sprint(m["parameters"])
		}
	}
	return byName
}
