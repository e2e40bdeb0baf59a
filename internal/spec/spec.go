// Package spec turns what a TalosCluster and a TalosMachine declare into the input of a machine configuration, so that
// admission judges what the controllers send. It must never read anything: secrets are for whoever renders to add.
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

// Input is what the two objects say, without secrets and patches. The factory is that of the site, for a cluster that names none.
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
		InstallDisk:       machine.Install.Disk,
		InstallImage:      Installer(c, factory).Ref(),
		CertSANs:          certSANs(cluster.CertSANs, machine.Address),
		NodeLabels:        settable(m),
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

// Installer is that of the declared version of Talos. The factory is that of the site, for a cluster that names none.
func Installer(c *v1alpha1.TalosCluster, factory string) machineconfig.Installer {
	i := machineconfig.Installer{Version: c.Spec.ForProvider.Versions.Talos, Factory: factory}
	if d := c.Spec.ForProvider.Installer; d != nil {
		i.Image, i.Schematic, i.Factory = d.Image, d.Schematic, cmp.Or(d.Factory, factory)
	}
	return i
}

// BeganWith returns the Talos version whose configuration form a cluster uses. It is empty if the cluster uses the form of its current
// version, or if the form is not known yet.
func BeganWith(c *v1alpha1.TalosCluster) string {
	if ref := c.Spec.ForProvider.SecretsRef; ref != nil && ref.TalosVersion != "" {
		return ref.TalosVersion
	}
	return c.Status.AtProvider.BeganWith
}

// Build identifies the Talos build that a cluster specifies: the version, followed by the schematic if it is known.
func Build(c *v1alpha1.TalosCluster) string {
	return strings.TrimSpace(c.Spec.ForProvider.Versions.Talos + " " + Installer(c, "").MadeFrom())
}

// certSANs are the declared names and the address at which the machine is asked. Talos knows its own addresses, but
// neither a name for them nor an address that is translated on the way: without it the machine could not be asked again.
func certSANs(declared []string, at string) []string {
	host := address.Host(at)
	if slices.Contains(declared, host) {
		return declared
	}
	return append(slices.Clone(declared), host)
}

// A Patch is a declared patch with the name of the field that it is in, so that an error names the line that a person has to
// change.
type Patch struct {
	v1alpha1.ConfigPatch

	// Name of the field.
	Name string
	// Shared is true if the patch is the cluster's, and other machines have it too.
	Shared bool
}

// Patches of a machine in the order in which they apply: those of its cluster, then its own.
func Patches(c *v1alpha1.TalosCluster, m *v1alpha1.TalosMachine) []Patch {
	var all []Patch
	for i, p := range c.Spec.ForProvider.ConfigPatches {
		if applies(p.Scope, m.Spec.ForProvider.Role) {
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

// applies reports whether a patch of the cluster is meant for machines of a role.
func applies(s v1alpha1.PatchScope, r v1alpha1.MachineRole) bool {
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
