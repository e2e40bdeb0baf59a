// Package roster expands a topology spec into one cluster and its machines, including their inherited settings. It also converts between
// API objects and the planner. The composition function, the webhook and ichorctl share it. It must never decide which machines run.
package roster

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/identity"
	"github.com/maesh/provider-ichor/internal/talos/address"
)

// A Machine is a machine in the spec of a topology.
type Machine struct {
	Name string
	Role v1alpha1.MachineRole
	// Pool is the pool of a worker. It is empty for a control plane.
	Pool string
	// Class is empty unless the machine is a VM from a class.
	Class string
	// Parameters are the parameters of its TalosMachine, including inherited settings.
	Parameters v1alpha1.TalosMachineParameters
}

// maxName is the maximum length of a TalosCluster name, from which the names of Secrets and Leases are derived.
const maxName = 50

// maxMachineName is the maximum length of a TalosMachine name, which is also the default hostname.
const maxMachineName = 63

var label = regexp.MustCompile(`^[a-z0-9]([-a-z0-9]*[a-z0-9])?$`)

// CheckName returns an error unless the name is valid for a topology or claim.
func CheckName(name string) error {
	if len(name) > maxName || !label.MatchString(name) {
		return fmt.Errorf("the name %q must be at most %d lower-case letters, digits and hyphens, because the names of the cluster and "+
			"its machines are derived from it", name, maxName)
	}
	return nil
}

// IsLabel reports whether a name is valid for a pool or a machine.
func IsLabel(name string) bool { return label.MatchString(name) }

// CheckMachineName returns an error unless a machine can have a name in a topology.
func CheckMachineName(topologyName, name string) error {
	if !IsLabel(name) {
		return fmt.Errorf("the machine name %q must consist of lower-case letters, digits and hyphens", name)
	}
	if len(topologyName)+1+len(name) > maxMachineName {
		return fmt.Errorf("the combined name of the topology and machine %q is too long: %s-%s must be at most %d characters", name,
			topologyName, name, maxMachineName)
	}
	return nil
}

// UsesInventory reports whether a pool takes its machines from an inventory.
func UsesInventory(p topology.Pool) bool { return p.From != nil && p.From.Class == "" }

// Pools returns the pools of a topology. A control plane that uses an inventory is the first one, and has no name.
func Pools(s topology.TalosTopologySpec) []topology.Pool {
	c := s.ControlPlanes
	if own := (topology.Pool{Settings: c.Settings, Replicas: &c.Count, From: c.From}); UsesInventory(own) {
		return append([]topology.Pool{own}, s.Pools...)
	}
	return s.Pools
}

// InventoryPrefix returns the start of the names of the machines that one of the Pools takes from its inventory.
func InventoryPrefix(p topology.Pool) string { return cmp.Or(p.Name, "cp") + "-" }

// Cluster returns the parameters of the topology's TalosCluster.
func Cluster(s topology.TalosTopologySpec) v1alpha1.TalosClusterParameters {
	return v1alpha1.TalosClusterParameters{
		Endpoint:      s.Endpoint,
		Site:          s.Site,
		ControlPlane:  v1alpha1.ControlPlaneParameters{Count: s.ControlPlanes.Count, AllowScheduling: s.ControlPlanes.AllowScheduling},
		Versions:      s.Versions,
		ConfigVersion: s.ConfigVersion,
		Installer:     s.Installer,
		Network:       s.Network,
		CertSANs:      s.CertSANs,
		SecretsRef:    s.SecretsRef,
		RestoreFrom:   s.RestoreFrom,
		SkipRestoreOf: s.SkipRestoreOf,
		Vars:          s.Vars,
		ConfigPatches: s.ConfigPatches,
		Addons:        s.Addons,
		Rollout:       s.Rollout,
		Credentials:   s.Credentials,
		Snapshots:     s.Snapshots,

		RetiredEncryptionKeys: s.RetiredEncryptionKeys,
	}
}

// List returns every machine in the spec, including its inherited settings.
func List(s topology.TalosTopologySpec) []Machine {
	var out []Machine
	for _, m := range s.ControlPlanes.Machines {
		out = append(out,
			Machine{Name: m.Name, Role: v1alpha1.RoleControlPlane, Parameters: parameters(s.ControlPlanes.Settings, m, v1alpha1.RoleControlPlane)})
	}
	for _, p := range s.Pools {
		for _, m := range p.Machines {
			out = append(out,
				Machine{Name: m.Name, Role: v1alpha1.RoleWorker, Pool: p.Name, Parameters: workerParameters(p, m)})
		}
	}
	for i := range out {
		out[i].Parameters.Site = s.Site
	}
	return out
}

// FromInventory returns the machine for an inventory entry in one of the Pools. Its name combines the pool name and the entry name.
func FromInventory(p topology.Pool, m v1alpha1.InventoryMachine) Machine {
	all := workerParameters(p, topology.Machine{
		Address: m.Address, Approved: m.Approved, UUID: m.UUID, MaintenanceFingerprint: m.MaintenanceFingerprint, Zone: m.Zone,
		MaintenanceAddress: m.MaintenanceAddress, HardwareAddress: m.HardwareAddress,
	})
	if p.Name == "" {
		all.Role = v1alpha1.RoleControlPlane
	}
	return Machine{Name: InventoryPrefix(p) + m.Name, Role: all.Role, Pool: p.Name, Parameters: all}
}

func workerParameters(p topology.Pool, m topology.Machine) v1alpha1.TalosMachineParameters {
	all := parameters(p.Settings, m, v1alpha1.RoleWorker)
	all.WorkerUpdates = p.WorkerUpdates
	return all
}

// parameters returns the parameters of a machine. Its own settings override those of its pool.
func parameters(pool topology.Settings, m topology.Machine, role v1alpha1.MachineRole) v1alpha1.TalosMachineParameters {
	return v1alpha1.TalosMachineParameters{
		Role:                   role,
		Approved:               m.Approved,
		OutOfService:           m.OutOfService,
		Address:                m.Address,
		MaintenanceAddress:     m.MaintenanceAddress,
		UUID:                   m.UUID,
		HardwareAddress:        m.HardwareAddress,
		MaintenanceFingerprint: m.MaintenanceFingerprint,
		Hostname:               m.Hostname,
		HostnameSource:         m.HostnameSource,
		Installer:              pool.Installer.Merge(m.Installer),
		Vars:                   mergeVars(pool.Vars, m.Vars),
		Install:                *cmp.Or(m.Install, pool.Install, &v1alpha1.MachineInstall{}),
		Node:                   mergeNode(pool.Node, m.Node, m.Zone),
		ConfigPatches:          slices.Concat(pool.ConfigPatches, m.ConfigPatches),
		Drain:                  *cmp.Or(m.Drain, pool.Drain, &v1alpha1.MachineDrain{}),
		Reset:                  *cmp.Or(m.Reset, pool.Reset, &v1alpha1.MachineReset{}),
		Unreachable:            *cmp.Or(m.Unreachable, pool.Unreachable, &v1alpha1.MachineUnreachable{}),
	}
}

func mergeVars(pool, own map[string]string) map[string]string {
	if len(pool) == 0 {
		return own
	}
	all := maps.Clone(pool)
	maps.Copy(all, own)
	return all
}

// mergeNode merges the labels, annotations and taints of a machine into those of its pool.
func mergeNode(pool, own *v1alpha1.MachineNode, zone string) v1alpha1.MachineNode {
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

// CheckDuplicates returns an error if two machines have the same name or address.
func CheckDuplicates(machines []Machine) error {
	names, addresses := map[string]bool{}, identity.Index{}
	for _, m := range machines {
		at := address.Normalize(m.Parameters.Address)
		switch other, _ := addresses.AddUnique(&identity.Claim{Name: m.Name, Address: at}); {
		case names[m.Name]:
			return fmt.Errorf("machine %q is listed twice: names must be unique across control planes and all pools", m.Name)
		case other != "" && at != "":
			return fmt.Errorf("machines %q and %q have the same address %s", other, m.Name, at)
		}
		names[m.Name] = true
	}
	return nil
}

// RemovalWarnings returns a warning for each name that an edit adds to spec.removals and no machine has. exists takes an object name.
func RemovalWarnings(cluster string, before, now []string, exists func(string) bool) (all []string) {
	for _, name := range now {
		if slices.Contains(before, name) || exists(cluster+"-"+name) {
			continue
		}
		warning := fmt.Sprintf("spec.removals has %q, which is not a machine of the topology, so nothing is removed", name)
		if short, hasPrefix := strings.CutPrefix(name, cluster+"-"); hasPrefix && exists(name) {
			warning += fmt.Sprintf(". The name of that machine within the topology is %q", short)
		}
		all = append(all, warning)
	}
	return all
}
