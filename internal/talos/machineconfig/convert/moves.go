package convert

import (
	"errors"
	"regexp"

	"go.yaml.in/yaml/v4"

	"github.com/maesh/provider-ichor/internal/yamlnode"
)

// A move rewrites one field of the main document.
type move struct {
	// from is the path of the field. to is the path of its replacement, which starts with the kind of a document.
	from, to string
	// value returns the replacement, or nil if the new form needs none. If it is nil, the value stays as it is.
	value func(*yaml.Node) (*yaml.Node, error)
}

// errManual means that a value has no equivalent in the new form.
var errManual = errors.New("the value has no equivalent")

// deletion is the path below a document at which the directive to delete it is written.
const deletion = "$patch"

// moves lists the fields that the separate documents of Talos 1.14 replace. The admission plugins are a list of documents; see
// moveAdmission.
var moves = []move{
	{from: "machine.nodeLabels", to: "KubeNodeConfig.labels", value: unlessDeleted},
	{from: "machine.nodeAnnotations", to: "KubeNodeConfig.annotations"},
	{from: "machine.nodeTaints", to: "KubeNodeConfig.taints", value: unlessDeleted},
	{from: "machine.kubelet.nodeIP", to: "KubeNodeConfig.nodeIP"},
	{from: "machine.kubelet.registerWithFQDN", to: "KubeNodeConfig.registerWithFQDN"},
	{from: "machine.kubelet.skipNodeRegistration", to: "KubeNodeConfig.skipNodeRegistration"},
	{from: "machine.kubelet.image", to: "KubeletConfig.image"},
	{from: "machine.kubelet.extraArgs", to: "KubeletConfig.extraArgs"},
	{from: "machine.kubelet.extraConfig", to: "KubeletConfig.config"},
	{from: "machine.kubelet.clusterDNS", to: "KubeletConfig.clusterDNS"},
	{from: "machine.kubelet.defaultRuntimeSeccompProfileEnabled", to: "KubeletConfig.defaultRuntimeSeccompProfileEnabled"},
	{from: "machine.kubelet.credentialProviderConfig", to: "KubeCredentialProviderConfig.configuration"},
	{from: "machine.kubelet.disableManifestsDirectory", value: onlyTrue},
	{from: "machine.install.image", to: "UnattendedInstallConfig.installer.image"},
	{from: "machine.install.wipe", to: "UnattendedInstallConfig.provisioning.wipe"},
	{from: "machine.install.grubUseUKICmdline", value: onlyTrue},
	{from: "machine.features.kubePrism.port", to: "KubePrismConfig.port"},
	{from: "machine.features.kubePrism.enabled", to: "KubePrismConfig." + deletion, value: deleteIf("false", "true")},
	{from: "machine.features.hostDNS", to: "ResolverConfig.hostDNS"},
	{from: "machine.network.nameservers", to: "ResolverConfig.nameservers", value: asAddresses},
	{from: "machine.network.searchDomains", to: "ResolverConfig.searchDomains.domains"},
	{from: "machine.network.disableSearchDomain", to: "ResolverConfig.searchDomains.disableDefault"},
	{from: "machine.controlPlane.controllerManager.disabled", to: "KubeControllerManagerConfig.enabled", value: negated},
	{from: "machine.controlPlane.scheduler.disabled", to: "KubeSchedulerConfig.enabled", value: negated},
	{from: "cluster.allowSchedulingOnControlPlanes", to: "KubeNodeConfig.taints", value: withoutTaint},
	{from: "cluster.allowSchedulingOnMasters", to: "KubeNodeConfig.taints", value: withoutTaint},
	{from: "cluster.clusterName", to: "KubeClusterConfig.clusterName"},
	{from: "cluster.controlPlane.endpoint", to: "KubeClusterConfig.endpoint"},
	{from: "cluster.controlPlane.localAPIServerPort", to: "KubeAPIServerConfig.apiPort"},
	{from: "cluster.apiServer.image", to: "KubeAPIServerConfig.image"},
	{from: "cluster.apiServer.extraArgs", to: "KubeAPIServerConfig.extraArgs", value: unlessDenied},
	{from: "cluster.apiServer.env", to: "KubeAPIServerConfig.env"},
	{from: "cluster.apiServer.resources", to: "KubeAPIServerConfig.resources"},
	{from: "cluster.apiServer.certSANs", to: "KubeAPIServerConfig.certExtraSANs"},
	{from: "cluster.apiServer.auditPolicy", to: "KubeAuditPolicyConfig.configuration", value: unlessDeleted},
	{from: "cluster.apiServer.disablePodSecurityPolicy", value: onlyTrue},
	{from: "cluster.controllerManager.image", to: "KubeControllerManagerConfig.image"},
	{from: "cluster.controllerManager.extraArgs", to: "KubeControllerManagerConfig.extraArgs"},
	{from: "cluster.controllerManager.env", to: "KubeControllerManagerConfig.env"},
	{from: "cluster.controllerManager.resources", to: "KubeControllerManagerConfig.resources"},
	{from: "cluster.scheduler.image", to: "KubeSchedulerConfig.image"},
	{from: "cluster.scheduler.extraArgs", to: "KubeSchedulerConfig.extraArgs"},
	{from: "cluster.scheduler.env", to: "KubeSchedulerConfig.env"},
	{from: "cluster.scheduler.resources", to: "KubeSchedulerConfig.resources"},
	{from: "cluster.scheduler.config", to: "KubeSchedulerConfig.config"},
	{from: "cluster.proxy.disabled", to: "KubeProxyConfig.enabled", value: negated},
	{from: "cluster.proxy.image", to: "KubeProxyConfig.image"},
	{from: "cluster.proxy.mode", to: "KubeProxyConfig.mode"},
	{from: "cluster.coreDNS.disabled", to: "KubeCoreDNSConfig.enabled", value: negated},
	{from: "cluster.coreDNS.image", to: "KubeCoreDNSConfig.image"},
	{from: "cluster.network.dnsDomain", to: "KubeNetworkConfig.dnsDomain"},
	{from: "cluster.network.podSubnets", to: "KubeNetworkConfig.podSubnets", value: unlessDeleted},
	{from: "cluster.network.serviceSubnets", to: "KubeNetworkConfig.serviceSubnets", value: unlessDeleted},
	{from: "cluster.network.cni.flannel.extraArgs", to: "KubeFlannelCNIConfig.extraArgs"},
	{from: "cluster.network.cni.flannel.kubeNetworkPoliciesEnabled", to: "KubeFlannelCNIConfig.kubeNetworkPoliciesEnabled"},
	{from: cniName, to: flannel + "." + deletion, value: deleteIf("none", "flannel")},
	{from: "cluster.discovery.registries.service.endpoint", to: discovery + ".endpoint"},
	{from: "cluster.discovery.registries.kubernetes.disabled", value: onlyTrue},
	{from: "cluster.discovery.registries.service.disabled", to: discovery + "." + deletion, value: deleteIf("true", "false")},
	{from: "cluster.discovery.enabled", to: discovery + "." + deletion, value: deleteIf("false", "true")},
}

const (
	cniName   = "cluster.network.cni.name"
	flannel   = "KubeFlannelCNIConfig"
	discovery = "DiscoveryServiceConfig/default"
	admission = "KubeAdmissionControlConfig"
)

// controlPlaneKinds lists the targets of moves that Talos rejects on a worker, which ignores the fields that they replace.
var controlPlaneKinds = []string{
	"KubeAPIServerConfig", "KubeAuditPolicyConfig", "KubeControllerManagerConfig", "KubeSchedulerConfig", "KubeProxyConfig",
	"KubeCoreDNSConfig", flannel, admission,
}

// replaced lists the sections that the new form does not allow in the main document, in addition to the sources of moves.
var replaced = []string{
	"machine.kubelet", "machine.install", "machine.features.kubePrism", "machine.controlPlane", "cluster.controlPlane", "cluster.apiServer",
	"cluster.controllerManager", "cluster.scheduler", "cluster.proxy", "cluster.coreDNS", "cluster.network", "cluster.discovery",
}

// replacements tells a user where the fields without a move belong.
var replacements = map[string]string{
	"machine.nodeLabels.$patch": "delete single labels in a KubeNodeConfig, which also has the role label of a control plane",
	"machine.nodeTaints.$patch": "delete single taints in a KubeNodeConfig, which also has the taint of a control plane",
	"cluster.apiServer.extraArgs": "replace the arguments for OIDC, authentication and authorization with a KubeAuthenticationConfig or " +
		"a KubeAuthorizerConfig, and move the others to a KubeAPIServerConfig",
	"machine.kubelet.extraMounts":           "use a UserVolumeConfig, which Talos mounts for the kubelet under /var/mnt",
	"machine.install.disk":                  "set install.disk in the spec",
	"machine.install.diskSelector":          "set install.diskSelector in the spec",
	"machine.install.extraKernelArgs":       "set installer.kernelArgs in the spec",
	"cluster.apiServer.authorizationConfig": "use one KubeAuthorizerConfig for each authorizer",
	"cluster.proxy.extraArgs":               "use config of a KubeProxyConfig, because kube-proxy ignores most flags in the new form",
	"cluster.network.cni":                   "delete the KubeFlannelCNIConfig, and use one KubeExternalManifestConfig for each URL",
}

// onlyTrue drops a switch that the new form always has on.
var onlyTrue = deleteIf("", "true")

// deleteIf deletes a document for one value, and keeps it for another.
func deleteIf(deletes, keeps string) func(*yaml.Node) (*yaml.Node, error) {
	return func(n *yaml.Node) (*yaml.Node, error) {
		switch {
		case n.Value == keeps:
			return nil, nil
		case n.Value == deletes && deletes != "":
			return yamlnode.Scalar("delete"), nil
		}
		return nil, errManual
	}
}

func negated(n *yaml.Node) (*yaml.Node, error) {
	opposite, isBoolean := map[string]string{"true": "false", "false": "true"}[n.Value]
	if !isBoolean {
		return nil, errManual
	}
	return &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!bool", Value: opposite, LineComment: n.LineComment}, nil
}

func withoutTaint(n *yaml.Node) (*yaml.Node, error) {
	directive, err := deleteIf("true", "false")(n)
	if directive == nil {
		return nil, err
	}
	return yamlnode.Mapping("node-role.kubernetes.io/control-plane", yamlnode.Mapping(deletion, directive)), nil
}

func unlessDeleted(n *yaml.Node) (*yaml.Node, error) {
	if yamlnode.Child(n, deletion) != nil {
		return nil, errManual
	}
	return n, nil
}

// unlessDenied refuses the arguments of the API server that Talos accepts only in the earlier form.
func unlessDenied(n *yaml.Node) (*yaml.Node, error) {
	for i := 0; i < len(n.Content); i += 2 {
		if deniedArgument.MatchString(n.Content[i].Value) {
			return nil, errManual
		}
	}
	return n, nil
}

var deniedArgument = regexp.MustCompile(`^(anonymous-auth|oidc-|authentication-config|authorization-(config|mode|webhook-))`)

func asAddresses(n *yaml.Node) (*yaml.Node, error) {
	if n.Kind != yaml.SequenceNode {
		return nil, errManual
	}
	for i, address := range n.Content {
		n.Content[i] = yamlnode.Mapping("address", address)
	}
	return n, nil
}
