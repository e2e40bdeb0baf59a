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

// RuleUnusableSetting is the name of the rule for a setting that fails only at the next boot.
const RuleUnusableSetting = "UnusableSetting"
