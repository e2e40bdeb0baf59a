// Package spec converts the specs of a TalosCluster and a TalosMachine to the input of a machine configuration, so that admission
// validates the same configuration that the controllers apply. It must never read from an API; the caller that renders the configuration
// adds the secrets.
package spec

import (
	"cmp"
	"slices"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/compat"
	"github.com/maesh/provider-ichor/internal/talos/address"
	"github.com/maesh/provider-ichor/internal/talos/machineconfig"
	"github.com/maesh/provider-ichor/internal/versions"
)

// Input returns the configuration input from the two objects, without secrets and patches. factory is the default image factory, which is
// used if the cluster specifies none.
func Input(c *v1alpha1.TalosCluster, m *v1alpha1.TalosMachine, factory string) machineconfig.Input {
	return InputAt(c, m, factory, versions.Target(c))
}

// InputAt is like Input while the cluster gets the versions of a step.
func InputAt(c *v1alpha1.TalosCluster, m *v1alpha1.TalosMachine, factory string, step compat.Versions) machineconfig.Input {
	cluster, machine := c.Spec.ForProvider, m.Spec.ForProvider
	in := machineconfig.Input{
		ClusterName:       c.GetName(),
		Endpoint:          cluster.Endpoint,
		KubernetesVersion: step.Kubernetes,
		KubeletVersion:    c.GetAnnotations()[v1alpha1.AnnotationKubelets],
		TalosVersion:      versions.Pinned(step, m).Talos,
		ConfigVersion:     string(cluster.ConfigVersion),
		Role:              string(machine.Role),
		HasEtcdPeers:      cluster.ControlPlane.Count > 1,
		AllowsScheduling:  cluster.ControlPlane.AllowScheduling,
		HasWorkers:        HasWorkers(c),
		Hostname:          m.Hostname(),
		OmitsHostname:     machine.HostnameSource == v1alpha1.HostnameFromPlatform,
		InstallDisk:       machine.Install.Disk,
		InstallImage:      InstallerAt(c, m, factory, step).Default(),
		CertSANs:          certSANs(cluster.CertSANs, machine.Address),
		NodeLabels:        selfAssignableLabels(m),
		RetiredKeys:       cluster.RetiredEncryptionKeys,
		NodeAnnotations:   machine.Node.Annotations,
	}
	in.InstallDiskSelector = (*machineconfig.DiskSelector)(machine.Install.DiskSelector.DeepCopy())
	if n := cluster.Network; n != nil {
		in.Network = machineconfig.Network(*n)
	}
	for _, t := range machine.Node.Taints {
		in.NodeTaints = append(in.NodeTaints, machineconfig.Taint{Key: t.Key, Value: t.Value, Effect: string(t.Effect)})
	}
	return in
}

// HasWorkers reports whether the status of a cluster counts a worker.
func HasWorkers(c *v1alpha1.TalosCluster) bool {
	at := c.Status.AtProvider
	return at.Rollout != nil && at.Rollout.Machines > at.ControlPlanes.Approved
}

// ContractVersion returns the Talos version whose configuration format a cluster uses. It returns an empty string if the cluster uses the
// format of its current version, or if the format is not known yet.
func ContractVersion(c *v1alpha1.TalosCluster) string {
	return cmp.Or(SpecifiedContract(c.Spec.ForProvider), c.Status.AtProvider.BeganWith)
}

// SpecifiedContract returns the Talos version whose configuration format a spec selects, or an empty string.
func SpecifiedContract(p v1alpha1.TalosClusterParameters) string {
	if p.ConfigVersion == "" && p.SecretsRef != nil {
		return v1alpha1.NormalizeVersion(p.SecretsRef.TalosVersion)
	}
	return string(p.ConfigVersion)
}

// ValidatingTalos returns the Talos version that must accept the configuration of a machine now, or an empty string if it is unknown.
func ValidatingTalos(c *v1alpha1.TalosCluster, m *v1alpha1.TalosMachine) string {
	running := compat.Oldest(c.Status.AtProvider.Versions.Talos)
	if pin := versions.Pin(m); compat.Newer(cmp.Or(running, c.DesiredVersions().Talos), pin) {
		return pin
	}
	return running
}

// certSANs returns the SANs from the spec plus the host at which the provider reaches the machine. Talos includes its own IP addresses,
// but not DNS names or NAT addresses. Without that host, the provider could not connect after the machine is configured.
func certSANs(declared []string, at string) []string {
	host := address.Host(at)
	if slices.Contains(declared, host) {
		return declared
	}
	return append(slices.Clone(declared), host)
}
