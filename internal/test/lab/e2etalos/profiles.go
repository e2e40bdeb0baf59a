package e2etalos

import (
	"fmt"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/contract"
	"github.com/maesh/provider-ichor/internal/test/lab/guest"
	"github.com/maesh/provider-ichor/internal/test/lab/talosimage"
)

// A profile is the Talos version and the settings with which a scenario creates its cluster.
type profile struct {
	release contract.Release
	cni     string
	// isolationPatch disables discovery and the kubelet's use of iptables, in the configuration form of the release.
	isolationPatch string
	// hasPods enables kube-proxy and the scheduler.
	hasPods bool
}

var (
	// withPods has Flannel, kube-proxy and the scheduler.
	withPods = profile{release: contract.Current, cni: "flannel", isolationPatch: isolationDocuments, hasPods: true}
	// withOwnCNI is withPods without Flannel.
	withOwnCNI = profile{release: contract.Current, cni: "none", isolationPatch: isolationDocuments, hasPods: true}
	// withoutPods has none of them, which saves CPU time. Only pods in the host network can run.
	withoutPods = profile{release: contract.Current, cni: "none", isolationPatch: isolationDocuments}
	// previousMinor is withoutPods for the previous Talos version.
	previousMinor = profile{release: contract.Previous, cni: "none", isolationPatch: isolationFields}
)

func (p profile) patches() []v1alpha1.ClusterConfigPatch {
	all, controlPlane := unusedCNIPatch, p.release.MinimalControlPlanePatch
	if p.hasPods {
		all, controlPlane = localVolumePatch, "{apiVersion: v1alpha1, kind: KubeCoreDNSConfig, enabled: false}"
	}
	return []v1alpha1.ClusterConfigPatch{
		{Inline: servicesPatch}, {Inline: p.isolationPatch}, {Inline: all},
		{Scope: v1alpha1.PatchScopeControlPlane, Inline: controlPlane}, {Scope: v1alpha1.PatchScopeControlPlane, Inline: slowEtcdPatch},
	}
}

// lowLoadPatch reduces the periodic work of a control plane node, so that several emulated machines fit on two cores.
func (p profile) lowLoadPatch() string {
	const etcd = "cluster: {etcd: {extraArgs: {backend-batch-interval: 5s, log-level: error}}}\n"
	if p == previousMinor {
		return etcd + "machine: {kubelet: {extraArgs: {housekeeping-interval: 5m}}}"
	}
	return etcd + "---\n{apiVersion: v1alpha1, kind: KubeletConfig, extraArgs: {housekeeping-interval: 5m}}"
}

const (
	isolationDocuments = `{apiVersion: v1alpha1, kind: KubeletConfig, config: {makeIPTablesUtilChains: false}}
---
{apiVersion: v1alpha1, kind: DiscoveryServiceConfig, name: default, $patch: delete}
`
	isolationFields = "{machine: {kubelet: {extraConfig: {makeIPTablesUtilChains: false}}}, cluster: {discovery: {enabled: false}}}"

	// localVolumePatch provides /var/mnt/data.
	localVolumePatch = "{apiVersion: v1alpha1, kind: UserVolumeConfig, name: data, volumeType: directory}"

	// unusedCNIPatch makes Nodes Ready without a pod network.
	unusedCNIPatch = `machine:
  files:
    - op: create
      path: /etc/cri/conf.d/20-customization.part
      content: |
        [plugins."io.containerd.cri.v1.runtime".cni]
          conf_dir = "` + talosimage.UnusedCNIDir + `"
`
)

// servicesPatch points a machine to the services of the lab. Both configuration forms accept it. Without a default route, Talos reports
// network connectivity only if a probe succeeds.
var servicesPatch = fmt.Sprintf(`machine:
  sysctls:
    kernel.panic_on_oops: "1" # The kubelet rejects the default of Debian's kernel.
---
apiVersion: v1alpha1
kind: RegistryMirrorConfig
name: "*"
endpoints:
  - url: http://%[2]s
skipFallback: true
---
apiVersion: v1alpha1
kind: ResolverConfig
nameservers:
  - address: %[1]s
---
apiVersion: v1alpha1
kind: TimeSyncConfig
ntp:
  servers: [%[1]s]
---
apiVersion: v1alpha1
kind: TCPProbeConfig
name: registry
endpoint: %[2]s
interval: 5s
failureThreshold: 3
`, guest.Host, guest.HostPort(guest.RegistryPort))

// slowEtcdPatch allows for the latency of an emulated CPU.
const slowEtcdPatch = `cluster:
  etcd:
    extraArgs:
      heartbeat-interval: "500"
      election-timeout: "5000"
`
