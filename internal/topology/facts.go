package topology

import (
	"slices"
	"time"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	protection "github.com/crossplane/crossplane/apis/v2/protection/v1beta1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/approval"
	"github.com/maesh/provider-ichor/internal/machineclass"
	"github.com/maesh/provider-ichor/internal/topology/roster"
)

// Facts are the inputs of a decision: the spec and the observed state.
type Facts struct {
	// Owner is the topology itself.
	Owner Owner
	// Spec is the spec of the topology.
	Spec topology.TalosTopologySpec
	// SpecErr is the validation error of the spec, or nil. While it is set, all composed resources stay unchanged.
	SpecErr error
	// Earlier lists the remaining objects of an earlier topology with this name that is being torn down.
	Earlier []string
	// LookedAt is zero unless Crossplane's circuit breaker is dropping events for this topology. It then advances in whole minutes from the
	// time the breaker opened.
	LookedAt time.Time
	// Listed are the machines in the spec, in spec order.
	Listed []roster.Machine
	// Surplus names the running machines that exceed their pool's replicas. Short describes the pools with fewer machines than replicas.
	Surplus, Short []string
	// Inventories holds the inventories that pools refer to, by name. An inventory that does not exist or cannot be read has no entry.
	Inventories map[string]*v1alpha1.TalosInventory
	// MissingInventory names the pools whose inventory is unavailable.
	MissingInventory []string
	// Cluster is the observed TalosCluster.
	Cluster Cluster
	// Machines are the existing TalosMachines, sorted by name.
	Machines []Machine
	// Complete is true if Machines includes the machines that were dropped and are still being removed. It is false until Crossplane has
	// supplied the required resources.
	Complete bool
	// Secret is the data of the previously composed connection Secret, or nil.
	Secret map[string][]byte
	// Guards holds the Ready conditions of the Usages that protect against deletion, by composed resource name.
	Guards map[string]Condition

	// Now is the time of the reconcile.
	Now time.Time
	ClassFacts
}

// ClassFacts are the facts about the machines that come from a TalosMachineClass.
type ClassFacts struct {
	// Groups are the control plane and the pools that use a class.
	Groups []Group
	// VMs are the existing VMs, sorted by name. EndpointResources are the existing endpoint resources, by name.
	VMs               []Resource
	EndpointResources map[string]Resource
	// Usages holds the existing Usages of the VMs and the endpoint resources, by composed resource name.
	Usages map[string]*protection.Usage
	// Foreign holds the observed objects that have the composed resource name of a VM but no record, by machine name.
	Foreign map[string]*unstructured.Unstructured
	// VMKinds holds the kind of the VMs of each usable class, and ClassVMs holds all its VMs in the namespace, oldest first.
	VMKinds  map[string]metav1.TypeMeta
	ClassVMs map[string][]classVM
	// VMNames holds the object names of all known VMs in the namespace.
	VMNames map[string]bool
	// Gone holds the names of the retiring VMs whose TalosMachine is known not to exist.
	Gone map[string]bool
	// ReportsVMs is true if the topology already has the VMsReady condition.
	ReportsVMs bool

	// Members are the existing and the new machines from a class.
	Members  []*Member
	Endpoint Endpoint
	// Problems are the reasons why VMs are not added or repaired.
	Problems []machineclass.Problem
	// Replacing describes what the replacement of outdated VMs is waiting for. Repairing names the dead worker that is being removed.
	Replacing, Repairing string
	// Size caches the estimated size of the composed resources.
	Size int
}

// An Owner holds the metadata of the topology.
type Owner struct {
	APIVersion, Kind, Name, UID string
	// Claim names the claim that the topology belongs to. It is empty for a namespaced topology.
	Claim string
	// ClaimAPIVersion and ClaimKind identify the type of that claim.
	ClaimAPIVersion, ClaimKind string
	// Namespace is the namespace of the composed resources.
	Namespace string
	// AllowDelete is true if the user has allowed the deletion of the whole cluster.
	AllowDelete bool
	// Unsynced is true if Crossplane's last reconcile failed or used an earlier spec. The composed resources may then have that earlier spec.
	Unsynced bool
}

// Base returns the name of the cluster, which is also the name prefix of the other composed resources.
func (o Owner) Base() string {
	if o.Claim != "" {
		return o.Claim
	}
	return o.Name
}

// A Condition is a status condition of an object. The zero Condition means that it is not reported.
type Condition struct {
	Status  corev1.ConditionStatus
	Reason  xpv2.ConditionReason
	Message string
	// Stale is true if the condition was observed at an older generation of the object.
	Stale bool
}

// True reports whether the condition is known to be true now.
func (c Condition) True() bool { return c.Status == corev1.ConditionTrue && !c.Stale }

// False reports whether the condition is known to be false now.
func (c Condition) False() bool { return c.Status == corev1.ConditionFalse && !c.Stale }

// Cluster is the observed state of the TalosCluster.
type Cluster struct {
	// Exists is true if the TalosCluster exists, and Deleting is true if it is being deleted.
	Exists, Deleting bool
	// Bootstrapped is true once etcd was bootstrapped, or may have been.
	Bootstrapped bool
	// Ready, Synced and Transitioning are its conditions.
	Ready, Synced, Transitioning Condition
	// Approved is the number of approved control planes in its status.
	Approved int
	// Disruption describes the holder and purpose of the cluster lock. It is empty if the lock is free.
	Disruption string
	// Connection holds the published connection details: kubeconfig, talosconfig, endpoint and CA. It is empty until they are published.
	Connection map[string][]byte
	// Behind is true if the TalosCluster counts machines that are not known to run its spec.
	Behind bool
	// Paused is true if its reconciliation is paused.
	Paused bool
	// Endpoint and Versions are the values in its spec.
	Endpoint string
	Versions v1alpha1.ClusterVersions
	// EtcdMachines holds the name of the TalosMachine of each etcd member. The name is empty for an unknown member.
	EtcdMachines []string
	// UnhealthyVoters names the TalosMachines whose etcd voter is not known to be healthy.
	UnhealthyVoters []string
	// Running are the versions that its machines run.
	Running v1alpha1.ObservedVersions
	// Spec is the observed spec.
	Spec map[string]any
}

// A Machine is an existing TalosMachine.
type Machine struct {
	// Name is the name of the machine within the topology.
	Name     string
	Role     v1alpha1.MachineRole
	Pool     string
	Created  time.Time
	Approved bool
	Identity approval.Identity
	// Referenced is true while the topology has a resource reference to the machine. Crossplane deletes referenced resources that are not
	// desired.
	Referenced bool
	// Deleting is true if the machine is being deleted, and Allowed is true if it has the allow-delete annotation.
	Deleting, Allowed bool
	// Joined is true if the machine is ready, or joined earlier and is now unreachable. Removals do not wait for such a machine to join.
	Joined bool
	// HasJoined is true if the machine has ever been a cluster member.
	HasJoined bool
	// NodeNotReadySince is zero unless its Node is known to be NotReady.
	NodeNotReadySince time.Time
	// VM identifies the VM of a machine from a class, and is empty for other machines.
	VM string
	// UUID is its pinned SMBIOS UUID, or empty.
	UUID string
	// Install and Disposable are the values in its spec.
	Install    v1alpha1.MachineInstall
	Disposable bool
	// Orphaned is true if deleting the TalosMachine does not remove the machine. Held is true if it has a hold or is paused.
	Orphaned, Held bool
	// Voteless is true for a control plane that is not an etcd voter, according to its status.
	Voteless bool
	// EtcdBlocked is true if its etcd member cannot start.
	EtcdBlocked bool
	// RemovesMember is true if the provider may remove its etcd member while it is unreachable.
	RemovesMember bool
	// Ready, Synced, Reachable, Configured, Removable and Removal are its conditions.
	Ready, Synced, Reachable, Configured, Removable, Removal Condition
	// Spec is the observed spec. It is unstructured, so that a machine is kept intact regardless of the API version that created it.
	Spec map[string]any
}

// forProvider returns a string field of the observed spec.forProvider.
func (m Machine) forProvider(field string) string {
	text, _, _ := unstructured.NestedString(m.Spec, "forProvider", field)
	return text
}

func (m Machine) isNodeDown() bool { return !m.NodeNotReadySince.IsZero() }

// machine returns the TalosMachine with the given name.
func (f Facts) machine(name string) (Machine, bool) {
	i := slices.IndexFunc(f.Machines, func(m Machine) bool { return m.Name == name })
	if i < 0 {
		return Machine{}, false
	}
	return f.Machines[i], true
}

// isListed reports whether the spec lists a machine with the given name.
func (f Facts) isListed(name string) bool {
	return slices.ContainsFunc(f.Listed, func(l roster.Machine) bool { return l.Name == name })
}

// isRemovalRequested reports whether the user has requested the removal of a machine, by name or by reducing replicas.
func (f Facts) isRemovalRequested(name string) bool { return slices.Contains(f.removals(), name) }

// isLeaving reports whether a machine is being deleted, or was dropped and its deletion is not observed yet.
func (f Facts) isLeaving(m Machine) bool {
	return m.Deleting || (!m.Referenced && m.Allowed && f.isRemovalRequested(m.Name))
}

// isFailedVoter reports whether the TalosCluster reports an unhealthy etcd voter for a machine that is not ready. etcd may accept no
// replacement until that voter is removed.
func (f Facts) isFailedVoter(m Machine) bool {
	return !m.Ready.True() && slices.Contains(f.Cluster.UnhealthyVoters, machineName(f, m.Name))
}

// isKnownToHaveFailed is like isFailedVoter, for a machine that no user has named. The provider may only have lost its connection to an
// unreachable machine, so its Node must be down too.
func (f Facts) isKnownToHaveFailed(m Machine) bool {
	return f.isFailedVoter(m) && (m.Reachable.True() || m.isNodeDown())
}

// approvedControlPlanes counts the approved control planes that are not being removed.
func (f Facts) approvedControlPlanes() int {
	n := 0
	for _, m := range f.Machines {
		if m.Role == v1alpha1.RoleControlPlane && m.Approved && !f.isLeaving(m) {
			n++
		}
	}
	return n
}

// awaitsTeardown reports whether an earlier topology with this name is still being torn down, or may be. Nothing is composed until then,
// because its remaining resources would be mistaken for those of this topology.
func (f Facts) awaitsTeardown() bool { return f.isNew() && (len(f.Earlier) > 0 || !f.Complete) }

// isNew reports whether the topology has not composed any resources yet. If only the TalosCluster is missing, it was deleted externally.
// Its machines still exist, and Crossplane would delete them if they were not desired.
func (f Facts) isNew() bool {
	return !f.Cluster.Exists && f.Secret == nil && !slices.ContainsFunc(f.Machines, func(m Machine) bool { return m.Referenced }) &&
		len(f.EndpointResources) == 0 && !slices.ContainsFunc(f.VMs, func(vm Resource) bool { return vm.Referenced })
}

// canComposeCluster reports whether the endpoint and the versions are known. They may be missing if they come from a class.
func (f Facts) canComposeCluster() bool { return f.Spec.Endpoint != "" && f.Spec.Versions.Talos != "" }

// isUsable reports whether clients can use the cluster. Missing or unready machines do not affect the result.
func (f Facts) isUsable() bool {
	return f.Cluster.Exists && f.Cluster.Ready.True() && (len(f.Cluster.Connection) > 0 || len(f.Secret) > 0)
}

// isSettled reports whether no change is in progress.
func (f Facts) isSettled(p Plan) bool {
	return f.isUsable() && !f.Owner.AllowDelete && !f.Owner.Unsynced &&
		!slices.ContainsFunc(p.VMs, func(v PlannedVM) bool { return v.Unwanted || v.Machine == nil || !v.Machine.Approved }) &&
		p.Removal.Reason == topology.ReasonNothingToRemove &&
		!slices.ContainsFunc(p.Machines, func(m Planned) bool { return m.isApproved() && !m.Ready() })
}
