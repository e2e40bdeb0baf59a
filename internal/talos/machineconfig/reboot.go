package machineconfig

import "slices"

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

// These lists specify which fields of the main document Talos 1.12 and 1.13 can apply immediately, and which require a reboot. The result
// for any other field is unknown. Talos 1.14 accepts every change without a reboot, but still reads the fields in the reboot lists only
// at boot.
var (
	immediateTop     = []string{"debug", "cluster"}
	rebootTop        = []string{"version", "persist"}
	immediateMachine = []string{
		"ca",
		"acceptedCAs",
		"time",
		"certSANs",
		"install",
		"network",
		"sysfs",
		"sysctls",
		"logging",
		"controlPlane",
		"kubelet",
		"kernel",
		"registries",
		"pods",
		"seccompProfiles",
		"nodeAnnotations",
		"nodeLabels",
		"nodeTaints",
	}
	rebootMachine     = []string{"type", "token", "disks", "files", "env", "systemDiskEncryption", "udev", "baseRuntimeSpecOverrides"}
	immediateFeatures = []string{"kubernetesTalosAPIAccess", "kubePrism", "hostDNS", "imageCache", "nodeAddressSortAlgorithm"}
	rebootFeatures    = []string{"rbac", "stableHostname", "apidCheckExtKeyUsage", "diskQuotaSupport"}
)

// rebootDocuments lists the paths in other documents that Talos reads only at boot: whether pods run in a separate namespace, and the
// mount options of the volume that holds pod data.
var rebootDocuments = []path{{"SecurityProfileConfig"}, {"VolumeConfig/EPHEMERAL", "mount"}}

// needsReboot reports whether changing the configuration from have to want requires a reboot.
func needsReboot(have, want []document) Tristate {
	if findDocument(have, mainDocument) == nil || findDocument(want, mainDocument) == nil {
		return Unknown
	}
	if changesVolumeKeys(have, want) {
		return Yes
	}
	result := No
	walkDifferences(documentTree(have), documentTree(want), nil, func(at path, _, _ any) {
		switch pathNeedsReboot(at) {
		case Yes:
			result = Yes
		case Unknown:
			if result == No {
				result = Unknown
			}
		case No:
		}
	})
	return result
}

// pathNeedsReboot reports whether changing the value at a configuration path requires a reboot.
func pathNeedsReboot(at path) Tristate {
	if at[0] == mainDocument {
		return mainPathNeedsReboot(at[1:])
	}
	if slices.ContainsFunc(rebootDocuments, func(p path) bool { return len(at) >= len(p) && slices.Equal(at[:len(p)], p) }) {
		return Yes
	}
	return No
}

// mainPathNeedsReboot reports whether changing the value at a path in the main document requires a reboot.
func mainPathNeedsReboot(at path) Tristate {
	switch {
	case at[0] == "cluster" && len(at) > 1 && at[1] == "etcd":
		return Yes // Talos accepts the change immediately, but etcd uses it only after the next boot.
	case at[0] != "machine":
		return keyNeedsReboot(at[0], immediateTop, rebootTop)
	case len(at) > 2 && at[1] == "features":
		return keyNeedsReboot(at[2], immediateFeatures, rebootFeatures)
	case len(at) > 1:
		return keyNeedsReboot(at[1], immediateMachine, rebootMachine)
	}
	return Unknown
}

func keyNeedsReboot(key string, immediate, reboot []string) Tristate {
	switch {
	case slices.Contains(immediate, key):
		return No
	case slices.Contains(reboot, key):
		return Yes
	}
	return Unknown
}

// componentPaths maps each Kubernetes component to its settings in the main document and in separate documents.
var componentPaths = map[string][]path{
	"API server": {
		{mainDocument, "cluster", "apiServer"}, {"KubeAPIServerConfig"}, {"KubeAdmissionControlConfig"}, {"KubeAuditPolicyConfig"},
		{"KubeAuthenticationConfig"}, {"KubeAuthorizerConfig"}, {"KubeEtcdEncryptionConfig"},
	},
	"controller manager": {{mainDocument, "cluster", "controllerManager"}, {"KubeControllerManagerConfig"}},
	"kubelet":            {{mainDocument, "machine", "kubelet"}, {"KubeletConfig"}},
	"scheduler":          {{mainDocument, "cluster", "scheduler"}, {"KubeSchedulerConfig"}},
}

// restartedComponent returns the Kubernetes component that restarts when the value at a path changes, or an empty string.
func restartedComponent(at path) string {
	for part, places := range componentPaths {
		if slices.ContainsFunc(places, func(p path) bool { return len(at) >= len(p) && slices.Equal(at[:len(p)], p) }) {
			return part
		}
	}
	return ""
}
