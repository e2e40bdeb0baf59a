// Package view builds the cluster status model that the CLI, its JSON output and the web UI share. It reads the management cluster with
// the caller's permissions. It must never connect to a machine or modify an object.
package view

import (
	"cmp"
	"time"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// A Fleet holds all clusters that the caller can read. Scripts depend on its JSON form, so fields may be added but never renamed or
// removed.
type Fleet struct {
	// TakenAt is the time at which the objects were read.
	TakenAt time.Time `json:"takenAt"`
	// Clusters is sorted by namespace and name.
	Clusters []Cluster `json:"clusters"`
	// Missing describes each resource that could not be read, such as for lack of permission.
	Missing []string `json:"missing,omitempty"`
	// LacksLabels is true if Missing includes the topology of a cluster.
	LacksLabels bool `json:"-"`
}

// A Cluster describes a TalosCluster with its machines and operations.
type Cluster struct {
	Namespace string `json:"namespace"`
	Name      string `json:"name"`
	// Labels are those of the TalosCluster and of its topology or claim.
	Labels map[string]string `json:"-"`
	// Order is nil unless the cluster has a predecessor or a follower.
	Order *Order `json:"order,omitempty"`
	// State is Healthy, Changing, Waiting, Blocked, Degraded or Unknown.
	State v1alpha1.State `json:"state"`
	// Activity names the work that is advancing, if any.
	Activity string `json:"activity,omitempty"`
	// Problems lists the causes that need manual intervention, and Waits those that may end automatically.
	Problems []Problem `json:"problems,omitempty"`
	Waits    []Problem `json:"waits,omitempty"`
	// IsComposed is true if a topology or a claim defines the cluster.
	IsComposed bool `json:"composed,omitempty"`
	// Endpoint is the Kubernetes API URL.
	Endpoint string `json:"endpoint,omitempty"`
	// Talos and Kubernetes are the desired versions. Each is preceded by any other versions that machines still run.
	Talos      string `json:"talos,omitempty"`
	Kubernetes string `json:"kubernetes,omitempty"`
	// Deleting is true during cluster teardown.
	Deleting bool `json:"deleting,omitempty"`
	// Paused is the pause reason. It is empty if the cluster is not paused.
	Paused string `json:"paused,omitempty"`
	// Resume is the command that ends the pause.
	Resume string `json:"resume,omitempty"`
	Etcd   Etcd   `json:"etcd"`
	// ControlPlanes lists the control plane machines, sorted by name.
	ControlPlanes []Machine `json:"controlPlanes"`
	// Pools lists the worker pools, sorted by name.
	Pools []Pool `json:"pools,omitempty"`
	// VMs lists the VMs that were created from a TalosMachineClass, control plane first. It includes VMs without a TalosMachine.
	VMs []VM `json:"vms,omitempty"`
	// VMActivity describes the creation, replacement or deletion of VMs. It is nil if no such work is in progress.
	VMActivity *Activity `json:"vmActivity,omitempty"`
	// Pending describes why the TalosCluster of a topology does not exist yet. It is nil if the TalosCluster exists.
	Pending *Activity `json:"pending,omitempty"`
	// Lock describes the holder of the cluster lock. It is nil if the lock is free.
	Lock *Lock `json:"lock,omitempty"`
	// Rollout describes the current rollout. It is nil if all machines are up to date.
	Rollout *Rollout `json:"rollout,omitempty"`
	// Operations lists the unfinished operations, oldest first, followed by the most recently finished operation.
	Operations []Operation `json:"operations,omitempty"`
	// CredentialsExpireAt is the expiry time of the published kubeconfig and talosconfig.
	CredentialsExpireAt *time.Time `json:"credentialsExpireAt,omitempty"`
	// SnapshotAt is the time of the latest stored etcd snapshot.
	SnapshotAt *time.Time `json:"snapshotAt,omitempty"`
	// Events lists the events of the cluster, its machines and its operations, newest first. It is empty if events were not read.
	Events []Event `json:"events,omitempty"`
}

// Etcd describes the etcd cluster as reported by its members.
type Etcd struct {
	// Says is the reason of the EtcdHealthy condition.
	Says string `json:"says,omitempty"`
	// Leader is the machine that runs the etcd leader.
	Leader string `json:"leader,omitempty"`
	// Term is the Raft term of the leader. It increases with each election.
	Term int64 `json:"term,omitempty"`
	// Voters is the number of voting members. Healthy is the number of healthy voting members.
	Voters  int `json:"voters"`
	Healthy int `json:"healthy"`
	// Quorum is the number of healthy voters that etcd requires.
	Quorum  int      `json:"quorum"`
	Members []Member `json:"members,omitempty"`
}

// A Member describes an etcd member.
type Member struct {
	// ID is the member ID in hexadecimal.
	ID string `json:"id"`
	// Machine is the machine that runs the member. It is empty if unknown.
	Machine string `json:"machine,omitempty"`
	Leader  bool   `json:"leader,omitempty"`
	Learner bool   `json:"learner,omitempty"`
	// Healthy is yes, no or unknown.
	Healthy string   `json:"healthy"`
	Alarms  []string `json:"alarms,omitempty"`
	// DatabaseMiB is the approximate database size.
	DatabaseMiB int64 `json:"databaseMiB,omitempty"`
}

// A Machine describes a TalosMachine.
type Machine struct {
	Name string `json:"name"`
	// ShortName is the name of the machine within its topology. It is empty for other machines.
	ShortName string `json:"shortName,omitempty"`
	Role      string `json:"role"`
	Address   string `json:"address,omitempty"`
	Approved  bool   `json:"approved"`
	Ready     bool   `json:"ready"`
	// Stage is the Talos machine stage, or unknown.
	Stage string `json:"stage,omitempty"`
	Talos string `json:"talos,omitempty"`
	// MaintenanceAddress is the address in maintenance mode. It is empty unless the spec sets it.
	MaintenanceAddress string `json:"maintenanceAddress,omitempty"`
	// HardwareAddress is the pinned MAC address, if any. HardwareAddresses lists the MAC addresses that the machine reports.
	HardwareAddress   string   `json:"hardwareAddress,omitempty"`
	HardwareAddresses []string `json:"hardwareAddresses,omitempty"`
	// Schematic is the Image Factory schematic ID of the running image. Extensions lists its official extensions.
	Schematic  string   `json:"schematic,omitempty"`
	Extensions []string `json:"extensions,omitempty"`
	// VM is the VM as kind/name, if the machine comes from a TalosMachineClass. Cluster.VMs has its state.
	VM string `json:"vm,omitempty"`
	// Node is the name of the Kubernetes Node.
	Node string `json:"node,omitempty"`
	// Etcd is the state of the etcd member: voter, learner, unhealthy, absent, removed or unknown.
	Etcd string `json:"etcd,omitempty"`
	// Config is the state of the active configuration relative to the desired configuration.
	Config string `json:"config,omitempty"`
	// Doing and Message are the reason and message of the condition that describes the current activity. They are empty for an idle machine.
	Doing   string     `json:"doing,omitempty"`
	Message string     `json:"message,omitempty"`
	Since   *time.Time `json:"since,omitempty"`
	// Work is Advancing if requested work is changing the machine, Waiting if that work waits, and OutOfService during a repair.
	Work string `json:"work,omitempty"`
	// Stuck is true if the machine needs manual intervention.
	Stuck bool `json:"stuck,omitempty"`
	// Removal describes the removal progress. It is nil unless the machine is being removed.
	Removal *Removal `json:"removal,omitempty"`
	// Removable describes whether the machine could be removed now.
	Removable *Plan `json:"removable,omitempty"`
}

// A Removal describes the progress of a machine removal.
type Removal struct {
	// Steps lists all steps in order. Step is the current step, and is empty before the first step.
	Steps []string `json:"steps"`
	Step  string   `json:"step,omitempty"`
	// Irreversible is true after the point of no return.
	Irreversible bool       `json:"irreversible,omitempty"`
	Since        *time.Time `json:"since,omitempty"`
	// Cancel explains how to cancel the removal. It is empty if that is no longer possible.
	Cancel string `json:"cancel,omitempty"`
}

// A Plan describes whether an action can run now. If the action is blocked, it gives the reason and the next step.
type Plan struct {
	// Verdict is Ready or Blocked.
	Verdict v1alpha1.PlanVerdict `json:"verdict"`
	Reason  string               `json:"reason,omitempty"`
	Message string               `json:"message,omitempty"`
	// WayOut is the suggested next step. If it is empty, Message contains the next step.
	WayOut string `json:"wayOut,omitempty"`
	// Targets lists the machines that a Reset or Reinstall has selected.
	Targets []string `json:"targets,omitempty"`
	// Steps lists the steps for each machine in order.
	Steps []string `json:"steps,omitempty"`
}

// A Pool is a named group of workers.
type Pool struct {
	Name     string    `json:"name"`
	Machines []Machine `json:"machines"`
}

// A Problem is one cause of the state of a cluster.
type Problem struct {
	State v1alpha1.State `json:"state"`
	// Others is the number of further objects with the same reason.
	Others int `json:"others,omitempty"`
	// Object is the affected object as kind/name.
	Object string `json:"object"`
	Reason string `json:"reason"`
	// Message describes the problem and the next step.
	Message string     `json:"message"`
	Since   *time.Time `json:"since,omitempty"`
}

// A Lock describes the holder of a cluster lock.
type Lock struct {
	// Holder is the lock holder as kind/name.
	Holder string     `json:"holder"`
	For    string     `json:"for"`
	Since  *time.Time `json:"since,omitempty"`
}

// A Rollout describes the progress of a rollout.
type Rollout struct {
	Updated  int        `json:"updated"`
	Machines int        `json:"machines"`
	Changing []string   `json:"changing,omitempty"`
	Failed   []string   `json:"failed,omitempty"`
	Message  string     `json:"message,omitempty"`
	Since    *time.Time `json:"since,omitempty"`
	// Path lists the upgrades if the versions need several. Step is the number of the current one, or zero.
	Path []string `json:"path,omitempty"`
	Step int      `json:"step,omitempty"`
}

// An Operation describes a TalosOperation.
type Operation struct {
	Name     string `json:"name"`
	Kind     string `json:"kind"`
	Phase    string `json:"phase"`
	Progress string `json:"progress,omitempty"`
	// Reason is the reason why the operation is paused.
	Reason  string     `json:"reason,omitempty"`
	Message string     `json:"message,omitempty"`
	Since   *time.Time `json:"since,omitempty"`
	// Resume is the command that ends a pause of the operation.
	Resume string `json:"resume,omitempty"`
	// Plan describes whether the operation can continue now.
	Plan *Plan `json:"plan,omitempty"`
	// Turns lists the machines that the operation has started or finished, in order.
	Turns []Turn `json:"turns,omitempty"`
}

// A Turn describes the progress of an operation on one machine.
type Turn struct {
	Machine string     `json:"machine"`
	Began   *time.Time `json:"began,omitempty"`
	Ended   *time.Time `json:"ended,omitempty"`
	// Failed is the reason why the operation failed on the machine.
	Failed string `json:"failed,omitempty"`
}

// An Event describes a Kubernetes event.
type Event struct {
	// At is the time of the last occurrence. Count is the number of occurrences.
	At    time.Time `json:"at"`
	Count int       `json:"count"`
	// Object is the involved object as kind/name.
	Object  string `json:"object"`
	Reason  string `json:"reason"`
	Message string `json:"message"`
	Warning bool   `json:"warning,omitempty"`
}

// Machines returns the control plane machines followed by the workers.
func (c Cluster) Machines() []Machine {
	all := append([]Machine{}, c.ControlPlanes...)
	for _, p := range c.Pools {
		all = append(all, p.Machines...)
	}
	return all
}

// Label returns the name that the user has written.
func (m Machine) Label() string { return cmp.Or(m.ShortName, m.Name) }
