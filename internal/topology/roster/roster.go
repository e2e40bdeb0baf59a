// Package roster reads off a topology what it declares: one cluster, and machines with everything that they inherit. The
// composition function makes objects of it, and admission judges the same. It must never know what is there already.
package roster

import (
	"fmt"
	"maps"
	"regexp"
	"slices"

	corev1 "k8s.io/api/core/v1"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/talos/address"
)

// A Machine as it is declared.
type Machine struct {
	Name string
	Role v1alpha1.MachineRole
	// Pool of a worker; empty for a control plane.
	Pool string
	// Parameters of its TalosMachine, with everything that it inherits.
	Parameters v1alpha1.TalosMachineParameters
}

// maxName is the longest name of a TalosCluster: names of Secrets and Leases are made from it.
const maxName = 50

var label = regexp.MustCompile(`^[a-z0-9]([-a-z0-9]*[a-z0-9])?$`)

// CheckName returns an error unless a topology, or a claim, can have this name.
func CheckName(name string) error {
	if len(name) > maxName || !label.MatchString(name) {
		return fmt.Errorf("the name %q must be at most %d lower-case letters, digits and hyphens: the names of the cluster and its "+
			"machines are made from it", name, maxName)
	}
	return nil
}

// Cluster is what the TalosCluster of a topology declares.
func Cluster(s topology.TalosTopologySpec) v1alpha1.TalosClusterParameters {
	return v1alpha1.TalosClusterParameters{
		Endpoint:      s.Endpoint,
		ControlPlane:  v1alpha1.ControlPlaneParameters{Count: s.ControlPlanes.Count},
		Versions:      s.Versions,
		Installer:     s.Installer,
		Network:       s.Network,
		CertSANs:      s.CertSANs,
		SecretsRef:    s.SecretsRef,
		RestoreFrom:   s.RestoreFrom,
		ConfigPatches: s.ConfigPatches,
		Rollout:       s.Rollout,
		Snapshots:     s.Snapshots,
	}
}

// List every machine that is declared, with what it inherits.
func List(s topology.TalosTopologySpec) []Machine {
	var out []Machine
	for _, m := range s.ControlPlanes.Machines {
		out = append(out,
			Machine{Name: m.Name, Role: v1alpha1.RoleControlPlane, Parameters: parameters(s.ControlPlanes.Settings, m, v1alpha1.RoleControlPlane)})
	}
	for _, p := range s.Pools {
		for _, m := range p.Machines {
			out = append(out,
				Machine{Name: m.Name, Role: v1alpha1.RoleWorker, Pool: p.Name, Parameters: parameters(p.Settings, m, v1alpha1.RoleWorker)})
		}
	}
	return out
}

// Taken is a machine that a pool takes from an inventory. Its name is made from those of both.
func Taken(p topology.Pool, m v1alpha1.InventoryMachine) Machine {
	return Machine{Name: p.Name + "-" + m.Name, Role: v1alpha1.RoleWorker, Pool: p.Name, Parameters: parameters(p.Settings, topology.Machine{
		Address: m.Address, Approved: m.Approved, UUID: m.UUID, MaintenanceFingerprint: m.MaintenanceFingerprint, Zone: m.Zone,
	}, v1alpha1.RoleWorker)}
}

// parameters of a machine: its own settings over those of its pool.
func parameters(pool topology.Settings, m topology.Machine, role v1alpha1.MachineRole) v1alpha1.TalosMachineParameters {
	return v1alpha1.TalosMachineParameters{
		Role:                   role,
		Approved:               m.Approved,
		Address:                m.Address,
		UUID:                   m.UUID,
		MaintenanceFingerprint: m.MaintenanceFingerprint,
		Hostname:               m.Hostname,
		Install:                first(m.Install, pool.Install),
		Node:                   node(pool.Node, m.Node, m.Zone),
		ConfigPatches:          slices.Concat(pool.ConfigPatches, m.ConfigPatches),
		Drain:                  first(m.Drain, pool.Drain),
		Reset:                  first(m.Reset, pool.Reset),
		Unreachable:            first(m.Unreachable, pool.Unreachable),
	}
}

// first of the values that is set.
func first[T any](values ...*T) T {
	for _, v := range values {
		if v != nil {
			return *v
		}
	}
	var zero T
	return zero
}

// node adds what the Node of a machine carries to what those of its pool do.
func node(pool, own *v1alpha1.MachineNode, zone string) v1alpha1.MachineNode {
	out := v1alpha1.MachineNode{Labels: map[string]string{}, Annotations: map[string]string{}}
	for _, n := range []*v1alpha1.MachineNode{pool, own} {
		if n == nil {
			continue
		}
		maps.Copy(out.Labels, n.Labels)
		maps.Copy(out.Annotations, n.Annotations)
		out.Taints = append(out.Taints, n.Taints...)
	}
	if zone != "" {
		out.Labels[corev1.LabelTopologyZone] = zone
	}
	return out
}

// Twice returns an error if a name or an address is declared for two machines.
func Twice(machines []Machine) error {
	names, addresses := map[string]bool{}, map[string]string{}
	for _, m := range machines {
		at := address.Normal(m.Parameters.Address)
		switch other := addresses[at]; {
		case names[m.Name]:
			return fmt.Errorf("machine %q is listed twice: names are unique over control planes and all pools", m.Name)
		case other != "" && at != "":
			return fmt.Errorf("machines %q and %q have the same address %s", other, m.Name, at)
		}
		names[m.Name], addresses[at] = true, m.Name
	}
	return nil
}
