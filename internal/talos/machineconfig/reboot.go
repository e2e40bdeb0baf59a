package machineconfig

import "slices"

// An Answer to a question that may have none. The zero Answer is none.
type Answer int

// Answers.
const (
	Yes Answer = 1 + iota
	No
	Unknown
)

// String is yes, no or unknown.
func (a Answer) String() string {
	switch a {
	case Yes:
		return "yes"
	case No:
		return "no"
	case Unknown:
	}
	return "unknown"
}

// What Talos 1.12 and 1.13 can change in the main document while they run, and what they cannot. Whatever is in neither list is not known.
// Talos 1.14 takes every change at once, and does with what is in the second lists the same as before: it reads them when it boots.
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

// rebootDocuments are the parts of other documents that Talos reads only when it boots: whether pods run in a namespace of their own, and
// how the volume is mounted on which it keeps their data.
var rebootDocuments = []path{{"SecurityProfileConfig"}, {"VolumeConfig/EPHEMERAL", "mount"}}

// needsReboot reports whether Talos must reboot to go from have to want.
func needsReboot(have, want []document) Answer {
	if find(have, mainDocument) == nil || find(want, mainDocument) == nil {
		return Unknown
	}
	if changesVolumeKeys(have, want) {
		return Yes
	}
	answer := No
	differences(bodies(have), bodies(want), nil, func(at path, _, _ any) {
		switch partOf(at) {
		case Yes:
			answer = Yes
		case Unknown:
			if answer == No {
				answer = Unknown
			}
		case No:
		}
	})
	return answer
}

// partOf reports whether Talos must reboot to change the value at this path of a configuration.
func partOf(at path) Answer {
	if at[0] == mainDocument {
		return section(at[1:])
	}
	if slices.ContainsFunc(rebootDocuments, func(p path) bool { return len(at) >= len(p) && slices.Equal(at[:len(p)], p) }) {
		return Yes
	}
	return No
}

// section reports whether Talos must reboot to change the value at this path of the main document.
func section(at path) Answer {
	switch {
	case at[0] == "cluster" && len(at) > 1 && at[1] == "etcd":
		return Yes // Talos takes it on while it runs, and starts its etcd with it at the next boot.
	case at[0] != "machine":
		return listed(at[0], immediateTop, rebootTop)
	case len(at) > 2 && at[1] == "features":
		return listed(at[2], immediateFeatures, rebootFeatures)
	case len(at) > 1:
		return listed(at[1], immediateMachine, rebootMachine)
	}
	return Unknown
}

func listed(key string, immediate, reboot []string) Answer {
	switch {
	case slices.Contains(immediate, key):
		return No
	case slices.Contains(reboot, key):
		return Yes
	}
	return Unknown
}

// parts of Kubernetes, by where their configuration is: in the main document, and in one of their own.
var parts = map[string][]path{
	"API server": {
		{mainDocument, "cluster", "apiServer"}, {"KubeAPIServerConfig"}, {"KubeAdmissionControlConfig"}, {"KubeAuditPolicyConfig"},
		{"KubeAuthenticationConfig"}, {"KubeAuthorizerConfig"}, {"KubeEtcdEncryptionConfig"},
	},
	"controller manager": {{mainDocument, "cluster", "controllerManager"}, {"KubeControllerManagerConfig"}},
	"kubelet":            {{mainDocument, "machine", "kubelet"}, {"KubeletConfig"}},
	"scheduler":          {{mainDocument, "cluster", "scheduler"}, {"KubeSchedulerConfig"}},
}

// restarts is the part of Kubernetes that starts anew when the value at this path changes; empty if none does.
func restarts(at path) string {
	for part, places := range parts {
		if slices.ContainsFunc(places, func(p path) bool { return len(at) >= len(p) && slices.Equal(at[:len(p)], p) }) {
			return part
		}
	}
	return ""
}
