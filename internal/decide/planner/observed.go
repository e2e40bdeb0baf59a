package planner

import (
	"cmp"
	"fmt"
	"time"

	"github.com/maesh/provider-ichor/internal/decide/approval"
)

// Observed is the spec of a topology together with its existing objects.
type Observed struct {
	Spec

	// SpecErr is set if the spec is invalid regardless of the existing objects.
	SpecErr error
	Now     time.Time
	Cluster Cluster
	// Machines and VMs are sorted by name.
	Machines []Machine
	VMs      []VM
	// Usages has an entry for each machine whose VM has a Usage. The value is true if the Usage is ready and is not being deleted.
	Usages map[string]bool
	// ClassVMs holds the object names of all VMs of each class in the namespace, oldest first. Taken holds the unavailable VM names.
	ClassVMs map[string][]string
	Taken    map[string]bool
	// LastNumbers is the value of the last result. It may be outdated or lost.
	LastNumbers map[string]int
	// Reservations holds the addresses that the topology has reserved, by machine name. Held holds those that other topologies use.
	Reservations map[string]Reservation
	Held         map[string]bool
	// Seed differs between topologies, so that they select different addresses after a conflict.
	Seed int
	// Abandoned names the machines whose VM a user allows to be deleted without a confirmed removal.
	Abandoned []string
	// IsComplete is true if Machines includes the machines that were dropped and are still being removed.
	IsComplete bool
	// HasPredecessor is true while objects of an earlier topology with this name exist.
	HasPredecessor bool
	// HasOtherResources is true if the topology has composed a connection Secret or an endpoint resource.
	HasOtherResources bool
	// CanComposeCluster is true if the endpoint and the versions are known. IsEndpointStuck is true if the class cannot update the endpoint.
	CanComposeCluster, IsEndpointStuck bool
	// Size is the estimated size of the composed resources, in bytes.
	Size int
}

// A Spec is the part of a topology that decides about its machines.
type Spec struct {
	// Name is the name of the cluster, which is the prefix of the object names.
	Name          string
	ControlPlanes int
	// Site is the site of all machines, or empty.
	Site string
	// Talos is the desired Talos version. It is empty while it is not known.
	Talos string
	// Listed are the machines in the spec, in spec order. Removals is spec.removals.
	Listed   []Entry
	Removals []string
	// Pools are the pools with replicas. Groups are the control plane and the pools that use a class, in that order.
	Pools  []Pool
	Groups []Group
	// Paused is rollout.paused. Opens is the start of the current or next maintenance window, unless WindowErr is set.
	Paused, WindowErr string
	Opens             time.Time
}

// ObjectName returns the name of the TalosMachine and of the VM of a machine.
func (s Spec) ObjectName(machine string) string { return s.Name + "-" + machine }

// HasControlPlaneClass reports whether the first group is the control plane.
func (s Spec) HasControlPlaneClass() bool {
	return len(s.Groups) > 0 && s.Groups[0].Role == ControlPlane
}

// A Role is the role of a machine, as the API spells it.
type Role string

// Roles of a machine.
const (
	ControlPlane Role = "controlplane"
	Worker       Role = "worker"
)

// A Source is the origin of the settings of a machine.
type Source int

// Sources of settings. Kept stands for the existing TalosMachine.
const (
	Kept Source = iota
	FromSpec
	FromInventory
	FromClass
)

// An Entry describes one machine. Its name is unique within the topology, and Pool is empty for a control plane.
type Entry struct {
	approval.Identity

	Name, Pool string
	Role       Role
	Source     Source
	Approved   bool
	// At is the normalized address, or that to which the machine has moved.
	At string
}

// A Pool is a pool with replicas, or a control plane that uses an inventory. The control plane has no name.
type Pool struct {
	Name     string
	Replicas int
	HasClass bool
	// Inventory is empty if the pool has none. Offers are its machines. IsUnavailable is true if it does not exist or cannot be read.
	Inventory     string
	Offers        []Offer
	IsUnavailable bool
}

func (p Pool) String() string { return cmp.Or(p.Name, "the control plane") }

// An Offer is a machine in an inventory.
type Offer struct {
	Entry

	// IsFree is true if the inventory reports the machine as free at its current address.
	IsFree, IsSelected bool
	// IsAtSite is true if the inventory has the site of the topology.
	IsAtSite bool
	// NameErr is set if the machine cannot have its name in this topology.
	NameErr error
}

// A Group is the control plane or a pool whose machines come from a class.
type Group struct {
	// Pool is empty for the control plane.
	Pool, Class string
	Role        Role
	// Count is the desired number of machines, including listed ones.
	Count int
	// RepairAfter is zero if dead workers are not replaced. MaxUnhealthy is nil for the default.
	RepairAfter  time.Duration
	MaxUnhealthy *int
	// IsUsable is false while the class cannot be used, and the VMs of the group are left unchanged. Limit is its maxMachines.
	IsUsable bool
	Limit    int
	// Domains and Addresses list the values that the class assigns to its VMs. Both may be empty.
	Domains, Addresses []string
	// HasImage is true if the VMs depend on the Talos version. ReplacesOnUpgrade is true if they are not upgraded in place.
	HasImage, ReplacesOnUpgrade bool
	// PinnedTalos is the newest Talos version that the VMs of a pool may get, or is empty.
	PinnedTalos string
	// Refusal is the error with which the API server has recently refused a new VM, or is empty.
	Refusal string
	// Measure returns the estimated size of a new VM, or the error of its template. It must be a pure function, and may be nil.
	Measure func(machine string, at Placement) (int, error)
}

// MachineName returns the name of the group's machine with the given number, such as cp-1 or workers-1.
func (g Group) MachineName(n int) string { return fmt.Sprintf("%s-%d", g.NamePrefix(), n) }

// NamePrefix returns the part of the machine names before the number.
func (g Group) NamePrefix() string { return cmp.Or(g.Pool, "cp") }

// String returns the name of the group for messages.
func (g Group) String() string {
	if g.Pool == "" {
		return "controlPlanes"
	}
	return "pool " + g.Pool
}

// A Condition is a status condition of an object. The zero Condition means that it is not reported.
type Condition struct {
	Status, Reason, Message string
	// Stale is true if the condition was observed at an older generation of the object.
	Stale bool
}

// True reports whether the condition is known to be true now.
func (c Condition) True() bool { return c.Status == "True" && !c.Stale }

// False reports whether the condition is known to be false now.
func (c Condition) False() bool { return c.Status == "False" && !c.Stale }

// Suffix formats the reason and the message for the end of a sentence.
func (c Condition) Suffix() string {
	switch {
	case c.Reason == "":
		return ""
	case c.Message == "":
		return fmt.Sprintf(" (%s)", c.Reason)
	}
	return fmt.Sprintf(" (%s: %s)", c.Reason, c.Message)
}

// Cluster is the observed state of the TalosCluster.
type Cluster struct {
	Exists, Deleting, Paused bool
	// Bootstrapped is true once etcd was bootstrapped, or may have been.
	Bootstrapped         bool
	Ready, Transitioning Condition
	// Approved is the number of approved control planes in its status.
	Approved int
	// Disruption describes the holder and purpose of the cluster lock. It is empty if the lock is free.
	Disruption string
	// EtcdMachines holds the name of the TalosMachine of each etcd member. The name is empty for an unknown member.
	EtcdMachines []string
	// UnhealthyVoters names the TalosMachines whose etcd voter is not known to be healthy.
	UnhealthyVoters []string
	// Removed holds the UIDs of the TalosMachines whose removal the provider has confirmed.
	Removed []string
}

// A Machine is an existing TalosMachine.
type Machine struct {
	Entry

	// Talos is the version that the machine runs. It may be empty.
	UID, Talos string
	Created    time.Time
	// Referenced is true while the topology has a resource reference to the machine. Crossplane deletes referenced resources that are not
	// desired.
	Referenced bool
	// Deleting is true if the machine is being deleted, and Allowed is true if it has the allow-delete annotation.
	Deleting, Allowed bool
	// CanPrepare is true if its removal starts before its deletion, and Preparing is true if the provider was asked to start it.
	CanPrepare, Preparing bool
	// WasNamed is true if its deletion was allowed because of spec.removals.
	WasNamed bool
	// Joined is true if the machine is ready, or joined earlier and is now unreachable. HasJoined is true if it has ever been a member.
	Joined, HasJoined bool
	// IsBound is true if the machine was configured or adopted.
	IsBound bool
	// NodeNotReadySince is zero unless its Node is known to be NotReady.
	NodeNotReadySince time.Time
	// HasVM is true for a machine from a class. PinnedUUID may be empty.
	HasVM, Disposable bool
	PinnedUUID        string
	// Orphaned is true if deleting the TalosMachine does not remove the machine. Held is true if it has a hold, is paused or is out
	// of service.
	Orphaned, Held bool
	// OutOfService is true for a machine that may be off. It is not repaired or replaced, and it delays no other machine.
	OutOfService bool
	// Voteless is true for a control plane that is not an etcd voter, according to its status.
	Voteless bool
	// AwaitsReplacement is true if the machine has passed the checks of an upgrade to the desired Talos version, and is not upgraded.
	AwaitsReplacement bool
	// LocalData is the state of its local volumes at the last check of a removal.
	LocalData LocalData
	// RemovesMember is true if the provider may remove its etcd member while it is unreachable.
	RemovesMember                        bool
	Ready, Reachable, Removable, Removal Condition
	// Site is the site in the TalosMachine, or empty.
	Site string
}

func (m *Machine) isNodeDown() bool { return !m.NodeNotReadySince.IsZero() }
