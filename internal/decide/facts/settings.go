package facts

import (
	"net/netip"
	"strings"
)

// Settings are the values of a machine configuration that the validation rules read. Both configuration forms give the same result.
type Settings struct {
	PodCIDRs, ServiceCIDRs []netip.Prefix
	DNSDomain              string
	// KubePrismPort is 0 if KubePrism is disabled.
	KubePrismPort int
	// Hostname is empty if DHCP, the platform or Talos sets it. RegistersFQDN is true if the Node name includes its domain.
	Hostname      string
	RegistersFQDN bool
	Network       Network
	// Labels has the keys of the labels that the machine sets on its own Node. HasTaints is true if it also sets taints.
	Labels    []string
	HasTaints bool
	// Partitions lists the system volumes that have their own partition instead of a directory on EPHEMERAL.
	Partitions []string
	// ExperimentalEtcdArgs are the etcd flags that etcd 3.7 does not have.
	ExperimentalEtcdArgs []string
	Unusable             []UnusableSetting
	// Doubtful describes the settings that are probably unusable.
	Doubtful []string
	// ExtensionServices and EtcFiles are the names of the ExtensionServiceConfig and EtcFileConfig documents.
	ExtensionServices, EtcFiles []string
	// APIPort is the port of the API server on a control plane node.
	APIPort int
	// SelectsNodeIP is true if the configuration restricts the address of the Node, and SelectsEtcdIP if it does so for etcd.
	SelectsNodeIP, SelectsEtcdIP bool
	// SystemDiskVolumes are the partitions that Talos creates on the system disk after EPHEMERAL. FillsSystemDisk is true if EPHEMERAL
	// leaves no room for them.
	SystemDiskVolumes []string
	FillsSystemDisk   bool
}

// An UnusableSetting is accepted by Talos, but prevents the start of etcd or a Kubernetes component at the next boot.
type UnusableSetting struct {
	// Problem names the setting without its value.
	Problem string
	// Since is the first affected Talos version, and Before is the first one that can use the setting. An empty version is no limit.
	Since, Before string
}

// NodeName returns the name that the kubelet registers, or an empty string if the configuration has no hostname.
func (s Settings) NodeName() string {
	if label, _, _ := strings.Cut(s.Hostname, "."); !s.RegistersFQDN {
		return label
	}
	return s.Hostname
}

// A Reference is a text in a patch that looks like a variable, and has reached the configuration unchanged.
type Reference struct {
	// Patch is the field of the patch. Text is the reference, such as ${link}, and Name is the variable in it.
	Patch, Text, Name string
}

// A PinnedImage is the image of a Kubernetes component that a patch sets. Version is empty if its tag names no Kubernetes version.
type PinnedImage struct{ Patch, Component, Version string }

// RuleMissingExtensionConfig is the name of the rule for an extension service that waits for its configuration.
const RuleMissingExtensionConfig = "MissingExtensionConfig"

// RuleUnusableSetting is the name of the rule for a setting that fails only at the next boot.
const RuleUnusableSetting = "UnusableSetting"
