// Package view is what people are shown of clusters: one structure for the command line, its JSON and the page. It is made from objects of
// the management cluster, with the rights of whoever asks. It must never open a machine, nor change anything.
package view

import (
	"time"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// A Fleet is every cluster that somebody may see. Its JSON is for scripts: fields are added, and never renamed or taken away.
type Fleet struct {
	// TakenAt is when the objects were read.
	TakenAt time.Time `json:"takenAt"`
	// Clusters by namespace and name.
	Clusters []Cluster `json:"clusters"`
	// Missing says what could not be read, each with the right that it takes.
	Missing []string `json:"missing,omitempty"`
}

// A State is how a cluster is, in a word.
type State string

// States of a cluster, the worst first.
const (
	// Down has no etcd that serves.
	Down State = "Down"
	// Degraded needs a person: its problems say for what.
	Degraded State = "Degraded"
	// Unknown was not looked at yet.
	Unknown State = "Unknown"
	// Changing has work under way that goes on by itself.
	Changing State = "Changing"
	// Healthy is at rest.
	Healthy State = "Healthy"
)

// A Cluster is one TalosCluster with all that belongs to it.
type Cluster struct {
	Namespace string `json:"namespace"`
	Name      string `json:"name"`
	// State in a word: Healthy, Changing, Degraded, Down or Unknown.
	State State `json:"state"`
	// Problems need a person. What goes on by itself is none.
	Problems []Problem `json:"problems,omitempty"`
	// Endpoint of the Kubernetes API.
	Endpoint string `json:"endpoint,omitempty"`
	// Talos and Kubernetes are the declared versions, each after those that machines still run instead.
	Talos      string `json:"talos,omitempty"`
	Kubernetes string `json:"kubernetes,omitempty"`
	// Deleting is true while the whole cluster is taken down.
	Deleting bool `json:"deleting,omitempty"`
	// Paused says why nothing begins on its machines; empty if it is not paused.
	Paused string `json:"paused,omitempty"`
	Etcd   Etcd   `json:"etcd"`
	// ControlPlanes by their names.
	ControlPlanes []Machine `json:"controlPlanes"`
	// Pools of workers, by their names.
	Pools []Pool `json:"pools,omitempty"`
	// Lock is the disruption that has the lock of the cluster; absent if none has.
	Lock *Lock `json:"lock,omitempty"`
	// Rollout of what is declared; absent if all machines run that.
	Rollout *Rollout `json:"rollout,omitempty"`
	// Operations that are not finished, the oldest first, and the one that was finished last.
	Operations []Operation `json:"operations,omitempty"`
	// CredentialsExpireAt is when the published kubeconfig and talosconfig do.
	CredentialsExpireAt *time.Time `json:"credentialsExpireAt,omitempty"`
	// SnapshotAt is when the last snapshot of etcd was taken that was kept.
	SnapshotAt *time.Time `json:"snapshotAt,omitempty"`
	// Events about the cluster, its machines and its operations, the latest first. Absent if they were not read.
	Events []Event `json:"events,omitempty"`
}

// Etcd is what its members say of it.
type Etcd struct {
	// Says is the reason of the condition EtcdHealthy.
	Says string `json:"says,omitempty"`
	// Leader is the machine that leads.
	Leader string `json:"leader,omitempty"`
	// Term in which it was elected. Each election begins another one.
	Term int64 `json:"term,omitempty"`
	// Voters and Healthy are how many members have a vote, and how many of those serve.
	Voters  int `json:"voters"`
	Healthy int `json:"healthy"`
	// Quorum is how many of them have to.
	Quorum  int      `json:"quorum"`
	Members []Member `json:"members,omitempty"`
}

// A Member of etcd.
type Member struct {
	// ID in hexadecimal.
	ID string `json:"id"`
	// Machine that runs it; empty if it is not known.
	Machine string `json:"machine,omitempty"`
	Leader  bool   `json:"leader,omitempty"`
	Learner bool   `json:"learner,omitempty"`
	// Healthy is yes, no or unknown.
	Healthy string   `json:"healthy"`
	Alarms  []string `json:"alarms,omitempty"`
	// DatabaseMiB is about how large its database is.
	DatabaseMiB int64 `json:"databaseMiB,omitempty"`
}

// A Machine is one TalosMachine.
type Machine struct {
	Name     string `json:"name"`
	Role     string `json:"role"`
	Address  string `json:"address,omitempty"`
	Approved bool   `json:"approved"`
	Ready    bool   `json:"ready"`
	// Stage as Talos names it, or unknown.
	Stage string `json:"stage,omitempty"`
	Talos string `json:"talos,omitempty"`
	// Node of the cluster that it is.
	Node string `json:"node,omitempty"`
	// Etcd is what its member is: voter, learner, unhealthy, absent, removed or unknown.
	Etcd string `json:"etcd,omitempty"`
	// Config says how its configuration compares to the declared one.
	Config string `json:"config,omitempty"`
	// Doing is what happens to it, or what it waits for, in a word; empty if nothing does. Message says that in sentences.
	Doing   string     `json:"doing,omitempty"`
	Message string     `json:"message,omitempty"`
	Since   *time.Time `json:"since,omitempty"`
	// Stuck is true if that needs a person.
	Stuck bool `json:"stuck,omitempty"`
	// Removal says how far it is; absent if the machine is not removed.
	Removal *Removal `json:"removal,omitempty"`
	// Removable is what a removal would be told now.
	Removable *Plan `json:"removable,omitempty"`
}

// A Removal is how far a machine is on its way out of the cluster.
type Removal struct {
	// Steps in their order, and the one that it is at: empty before the first.
	Steps []string `json:"steps"`
	Step  string   `json:"step,omitempty"`
	// Irreversible is true past the point of no return.
	Irreversible bool       `json:"irreversible,omitempty"`
	Since        *time.Time `json:"since,omitempty"`
}

// A Plan says whether something may be done now, and if not, why and what to do.
type Plan struct {
	// Verdict is Ready or Blocked.
	Verdict v1alpha1.PlanVerdict `json:"verdict"`
	Reason  string               `json:"reason,omitempty"`
	Message string               `json:"message,omitempty"`
	// WayOut says what a person can do about it. Without one, the message does.
	WayOut string `json:"wayOut,omitempty"`
	// Steps that each machine takes, in their order.
	Steps []string `json:"steps,omitempty"`
}

// A Pool is some workers that are declared together.
type Pool struct {
	Name     string    `json:"name"`
	Machines []Machine `json:"machines"`
}

// A Problem is what needs a person.
type Problem struct {
	// Object as kind/name.
	Object string `json:"object"`
	Reason string `json:"reason"`
	// Message says what was found, and what a person can do.
	Message string     `json:"message"`
	Since   *time.Time `json:"since,omitempty"`
}

// A Lock is who has the lock of a cluster.
type Lock struct {
	// Holder as kind/name.
	Holder string     `json:"holder"`
	For    string     `json:"for"`
	Since  *time.Time `json:"since,omitempty"`
}

// A Rollout is how far a declaration is.
type Rollout struct {
	Updated  int        `json:"updated"`
	Machines int        `json:"machines"`
	Changing []string   `json:"changing,omitempty"`
	Failed   []string   `json:"failed,omitempty"`
	Message  string     `json:"message,omitempty"`
	Since    *time.Time `json:"since,omitempty"`
}

// An Operation is one TalosOperation.
type Operation struct {
	Name     string `json:"name"`
	Kind     string `json:"kind"`
	Phase    string `json:"phase"`
	Progress string `json:"progress,omitempty"`
	// Reason why it is paused.
	Reason  string     `json:"reason,omitempty"`
	Message string     `json:"message,omitempty"`
	Since   *time.Time `json:"since,omitempty"`
	// Plan says whether it may go on now.
	Plan *Plan `json:"plan,omitempty"`
	// Turns of machines that had theirs, or have it, in that order.
	Turns []Turn `json:"turns,omitempty"`
}

// A Turn is how far one machine is in an operation.
type Turn struct {
	Machine string     `json:"machine"`
	Began   *time.Time `json:"began,omitempty"`
	Ended   *time.Time `json:"ended,omitempty"`
	// Failed says why the machine did not end up as it was to.
	Failed string `json:"failed,omitempty"`
}

// An Event is what happened to an object, as Kubernetes keeps it.
type Event struct {
	// At is when it happened last, and Count how often it did.
	At    time.Time `json:"at"`
	Count int       `json:"count"`
	// Object as kind/name.
	Object  string `json:"object"`
	Reason  string `json:"reason"`
	Message string `json:"message"`
	Warning bool   `json:"warning,omitempty"`
}

// Machines of the cluster: control planes, then workers.
func (c Cluster) Machines() []Machine {
	all := append([]Machine{}, c.ControlPlanes...)
	for _, p := range c.Pools {
		all = append(all, p.Machines...)
	}
	return all
}
