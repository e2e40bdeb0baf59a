// Package spec converts the specs of a TalosCluster and a TalosMachine to the input of a machine configuration, so that admission
// validates the same configuration that the controllers apply. It must never read from an API; the caller that renders the configuration
// adds the secrets.
package spec

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/talos/address"
	"github.com/maesh/provider-ichor/internal/talos/machineconfig"
)

// Input returns the configuration input from the two objects, without secrets and patches. factory is the default image factory, which is
// used if the cluster specifies none.
func Input(c *v1alpha1.TalosCluster, m *v1alpha1.TalosMachine, factory string) machineconfig.Input {
	cluster, machine := c.Spec.ForProvider, m.Spec.ForProvider
	in := machineconfig.Input{
		ClusterName:       c.GetName(),
		Endpoint:          cluster.Endpoint,
		KubernetesVersion: cluster.Versions.Kubernetes,
		KubeletVersion:    c.GetAnnotations()[v1alpha1.AnnotationKubelets],
		TalosVersion:      cluster.Versions.Talos,
		Role:              string(machine.Role),
		Hostname:          m.Hostname(),
		OmitsHostname:     machine.HostnameSource == v1alpha1.HostnameFromPlatform,
		InstallDisk:       machine.Install.Disk,
		InstallImage:      Installer(c, m, factory).Ref(),
		CertSANs:          certSANs(cluster.CertSANs, machine.Address),
		NodeLabels:        selfAssignableLabels(m),
		NodeAnnotations:   machine.Node.Annotations,
	}
	if d := machine.Install.DiskSelector; d != nil {
		in.InstallDiskSelector = &machineconfig.DiskSelector{
			Size: d.Size, Model: d.Model, Serial: d.Serial, WWID: d.WWID, BusPath: d.BusPath, Type: d.Type,
		}
	}
	if n := cluster.Network; n != nil {
		in.Network = machineconfig.Network{PodCIDRs: n.PodCIDRs, ServiceCIDRs: n.ServiceCIDRs, DNSDomain: n.DNSDomain, CNI: n.CNI}
	}
	for _, t := range machine.Node.Taints {
		in.NodeTaints = append(in.NodeTaints, machineconfig.Taint{Key: t.Key, Value: t.Value, Effect: string(t.Effect)})
	}
	return in
}

// Installer returns the installer of a machine for the desired Talos version. If m is nil or has no installer, that of the cluster applies.
// factory is the default image factory.
func Installer(c *v1alpha1.TalosCluster, m *v1alpha1.TalosMachine, factory string) machineconfig.Installer {
	i := machineconfig.Installer{Version: c.Spec.ForProvider.Versions.Talos, Factory: factory}
	levels := []*v1alpha1.Installer{c.Spec.ForProvider.Installer}
	if m != nil {
		levels = append(levels, m.Spec.ForProvider.Installer)
	}
	for _, d := range levels {
		if d != nil {
			i.Image, i.Schematic, i.Factory = d.Image, d.Schematic, cmp.Or(d.Factory, i.Factory)
		}
	}
	return i
}

// ContractVersion returns the Talos version whose configuration format a cluster uses. It returns an empty string if the cluster uses the
// format of its current version, or if the format is not known yet.
func ContractVersion(c *v1alpha1.TalosCluster) string {
	if ref := c.Spec.ForProvider.SecretsRef; ref != nil && ref.TalosVersion != "" {
		return ref.TalosVersion
	}
	return c.Status.AtProvider.BeganWith
}

// Build identifies the desired Talos build of a machine, or of the cluster if m is nil: the version, followed by the schematic if it is
// known.
func Build(c *v1alpha1.TalosCluster, m *v1alpha1.TalosMachine) string {
	return strings.TrimSpace(c.Spec.ForProvider.Versions.Talos + " " + Installer(c, m, "").SchematicID())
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

// A Patch is a configuration patch together with its field path, so that errors can point the user to the field to fix.
type Patch struct {
	v1alpha1.ConfigPatch

	// Name is the path of the field that specifies the patch.
	Name string
	// Shared is true if the patch comes from the TalosCluster and also applies to other machines.
	Shared bool
}

// Patches returns the patches of a machine in the order in which they apply: first the cluster's patches, then the machine's.
func Patches(c *v1alpha1.TalosCluster, m *v1alpha1.TalosMachine) []Patch {
	var all []Patch
	for i, p := range c.Spec.ForProvider.ConfigPatches {
		if appliesToRole(p.Scope, m.Spec.ForProvider.Role) {
			all = append(all, Patch{
				Name:        fmt.Sprintf("spec.forProvider.configPatches[%d] of TalosCluster %q", i, c.GetName()),
				ConfigPatch: p.ConfigPatch,
				Shared:      true,
			})
		}
	}
	for i, p := range m.Spec.ForProvider.ConfigPatches {
		all = append(all, Patch{Name: fmt.Sprintf("spec.forProvider.configPatches[%d]", i), ConfigPatch: p})
	}
	return all
}

// appliesToRole reports whether a cluster patch with the given scope applies to machines of a role.
func appliesToRole(s v1alpha1.PatchScope, r v1alpha1.MachineRole) bool {
	switch s {
	case v1alpha1.PatchScopeControlPlane:
		return r == v1alpha1.RoleControlPlane
	case v1alpha1.PatchScopeWorker:
		return r == v1alpha1.RoleWorker
	case v1alpha1.PatchScopeAll, "":
		return true
	}
	return false
}
