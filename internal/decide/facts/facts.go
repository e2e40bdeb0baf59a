// Package facts defines a point-in-time view of a cluster, including which values are unknown. It contains only values and must never
// import a package that accesses a clock, a network or a log, so that the same facts always produce the same decision.
package facts

import (
	"cmp"
	"slices"
	"time"
)

// A MachineID is the UID of a TalosMachine. It distinguishes a re-created object from an earlier one with the same name.
type MachineID string

// A MemberID is the ID of an etcd member. Zero means no member.
type MemberID uint64

// A Role is the role of a machine in its cluster.
type Role int

// Machine roles.
const (
	ControlPlane Role = 1 + iota
	Worker
)

// MaxSnapshotAge is how long an etcd snapshot is considered current.
const MaxSnapshotAge = time.Hour

// An Outage is a failure between the provider and a cluster, which shows nothing about the machines.
type Outage int

// Outages of a cluster.
const (
	NoOutage Outage = iota
	// NoClients means that the provider cannot load the credentials or the proxy settings of the cluster.
	NoClients
	// ProxyDown means that the proxy of its site has failed.
	ProxyDown
)

// A Cluster is the observed state of a cluster from one survey.
type Cluster struct {
	// Name is the name of the TalosCluster. It is used in messages.
	Name string

	// Source is how the facts were read. Only facts from a Survey can authorize a step.
	Source Source
	// TakenAt is when the survey started.
	TakenAt time.Time

	// DesiredCount is the desired number of control planes. It is unknown if the TalosCluster cannot be read.
	DesiredCount Known[int]

	// Gone is true if the TalosCluster does not exist.
	Gone bool

	// Outage is why the provider cannot query the cluster, if it cannot. No machine is then known.
	Outage Outage

	// Teardown is true while the TalosCluster is being deleted with permission, which tears down the whole cluster.
	Teardown bool

	// SelfManaged is true if this cluster is also the management cluster, so that the provider runs on one of its Nodes.
	SelfManaged bool

	// Bootstrapped is the SMBIOS UUID of the machine that was recorded as the target of Bootstrap, or empty.
	Bootstrapped string
	// Release is the revision of the recorded release that the machines were compared with, or empty.
	Release string
	// Restored is the snapshot from which etcd was last restored, or empty.
	Restored string
	// RestoredAt is when that happened, or zero if it is not recorded. LostMembers are the etcd members that the restore did not wipe.
	RestoredAt  time.Time
	LostMembers []MemberID
	// WipesLost is true if the user has consented to a wipe of the lost members when they return.
	WipesLost bool
	// Restoring is true if the cluster status shows that an EtcdRestore holds the lock. It may be stale, so only messages use it.
	Restoring bool

	// BootstrapBoot is the boot ID that the target of Bootstrap had when it acknowledged the call. It is empty if no acknowledgement is
	// recorded.
	BootstrapBoot string

	// UnstartedSince is when the etcd learner UnstartedLearner was first observed. Both are zero unless a learner has not started.
	UnstartedLearner MemberID
	UnstartedSince   time.Time

	// LastSnapshot is when the latest stored etcd snapshot was taken, or zero if there is none.
	LastSnapshot time.Time

	// Generation is the generation of the TalosCluster, which changes with its spec.
	Generation int64

	// ID is the Talos cluster ID, or empty if it is not recorded yet.
	ID string
	// Checkpoint is the record on the TalosCluster. AcceptedCheckpoint is the checkpoint of the machines that a user has accepted.
	Checkpoint         Checkpoint
	AcceptedCheckpoint int64

	// Rollout controls when machines may be disrupted, and how many at a time.
	Rollout RolloutPolicy

	// FailedChanges are the changes that failed on machines that have since been removed, and that a user has not retried.
	FailedChanges []FailedChange

	// Machines are all TalosMachines of the cluster, sorted by name.
	Machines []Machine

	// Etcd is the state that the etcd members report.
	Etcd Etcd
}

// A Checkpoint marks a change of the requested work.
type Checkpoint struct {
	// At is a Unix time, or zero before the first change.
	At int64 `json:"at"`
	// Inputs identifies the requested work. It is empty if there is no record.
	Inputs string `json:"inputs"`
	// HasPredecessor is true if a control plane had an earlier checkpoint.
	HasPredecessor bool `json:"hasPredecessor,omitempty"`
}

// A FailedChange is a change that was applied to a machine and did not pass its health checks before the machine was removed.
type FailedChange struct {
	// Machine is the name of the machine. Change identifies the change, and Description describes it in messages.
	Machine, Change, Description string
	// Talos is the version of a Talos upgrade, and is empty for a configuration change.
	Talos string
}

// A RolloutPolicy specifies when the machines of a cluster may be disrupted, and how many at a time. Package gate evaluates its strings.
type RolloutPolicy struct {
	// RestoreHold is the checkpoint of the machines that a user must accept, or empty. CheckpointUnknown is why it cannot be read.
	RestoreHold, CheckpointUnknown string
	// UpgradeHold is why a migration of the stored data has stopped all changes, or empty.
	UpgradeHold string
	// Paused is the reason why no disruption may start, or empty.
	Paused string
	// Suspended names the object whose crossplane.io/paused annotation stops new disruptions, such as "TalosCluster prod", or is empty.
	Suspended string
	// PauseUnknown names the topology or claim that the provider may not read, or is empty.
	PauseUnknown string
	// WindowClosed explains that changes are outside their maintenance window, or is empty. Other disruptions may still start.
	WindowClosed string
	// UnmetCheck describes the rollout check that prevents a change from starting, or is empty. Other disruptions may still start.
	UnmetCheck string
	// MaxConcurrent is the number of workers that may be updated at the same time.
	MaxConcurrent int
	// AcceptDowntime allows a reboot or a Kubernetes minor version upgrade of the only control plane, and a reboot of the last
	// Node that can run the provider.
	AcceptDowntime bool
	// WorkersFirst is true if every worker must have the desired configuration before a control plane is changed.
	WorkersFirst bool
	// AlwaysPowerCycles and NeverPowerCycles override which reboots pass through the firmware.
	AlwaysPowerCycles, NeverPowerCycles bool
}

// MaxConcurrentFor returns how many workers may be in progress when a machine starts, including that machine.
func (p RolloutPolicy) MaxConcurrentFor(m Machine) int {
	return max(cmp.Or(m.MaxConcurrent, p.MaxConcurrent), 1)
}

// A Config is the result of the last comparison between the running and the desired configuration of a machine.
type Config struct {
	// Rejected is true if the desired configuration is invalid or refused. The other fields may then describe an earlier spec.
	Rejected bool
	// Compared is the cluster generation that was used for the comparison. It matches no generation if the desired configuration has since
	// changed without a spec change.
	Compared int64
	// PatchVersions has an entry <kind>/<name>=<resource version> for each referenced patch in the comparison of a control plane.
	PatchVersions Names
	// APIServer is the API server version with which the machine was last healthy. It is empty if there is no API server or none was
	// observed.
	APIServer string
	// Changed is when the machine last passed its health checks after a change, and Took is how long that change took. Both are only
	// displayed.
	Changed time.Time
	Took    time.Duration
	// Images is the Kubernetes version whose images the machine has pre-pulled, or empty if no pull was needed.
	Images string
	// PullFailed is the Kubernetes version or the installer image that the machine has failed to pull, or empty.
	PullFailed string
	// LastKeyFailed is true if the machine may not be able to open its STATE volume in its next boot.
	LastKeyFailed bool
	// Pending is true if the machine does not run the desired configuration, or has not yet passed its health checks with it.
	Pending bool
	// Unknown is true if the status holds no result of a comparison, as for a machine that is unreachable. It is false if the last
	// result has shown that the spec no longer has a failed change.
	Unknown bool
	// Reverted is true if the machine failed its health checks and runs its previous configuration again.
	Reverted bool
	// Unverified is true if a change was applied and the machine has not yet passed its health checks.
	Unverified bool
	// Kept identifies the last applied change, if the machine passed its health checks after it.
	Kept string
	// KeptUnready is true if the Node was not Ready before that change, so that the change is not proven to keep a Node Ready.
	KeptUnready bool
	// Upgraded is true if the last applied change was a Talos upgrade, which leaves the configuration unchanged.
	Upgraded bool
	// Failed identifies the last applied change, if the machine failed its health checks after it. It is recorded before Reverted becomes
	// true.
	Failed string
	// Description describes the last applied change in messages. Talos is its version if it is a Talos upgrade.
	Description, Talos string
	// Warnings names the validation rules that the desired or the running configuration breaks.
	Warnings Names
	// UnmetCheck describes the rollout check that prevents the change from starting, or is empty.
	UnmetCheck string
	// Stopped explains that the pending change has failed on a machine that was since removed, or is empty.
	Stopped string
	// IsOnlyServer is true if the change waits because no other control plane serves the Kubernetes API.
	IsOnlyServer bool
	// Postponed is when the change was postponed because the drain timed out, or zero.
	Postponed time.Time
	// Unreachable is true if the machine did not respond as a member of its cluster when it was last observed.
	Unreachable bool
	// Contract is the Talos version for which the configuration was generated. It is empty if it was not determined.
	Contract string
	// PathPassed is true if the machine can take the remaining steps of the upgrade path. PathProblem is why it cannot, or empty.
	PathPassed  bool
	PathProblem string
	// WasInSync is true if the machine is unreachable, and ran the current spec when it last responded.
	WasInSync bool
	// Frozen is true if the TalosMachine is paused, is out of service or does not allow updates.
	Frozen bool
}

// A Hold blocks changes to a machine and the irreversible steps of its removal until the owner removes the hold.
type Hold struct{ Owner, Reason string }

// A Record stores the state that can no longer be observed once a removal is in progress. It is persisted before the removal continues.
type Record struct {
	UUID string
	// BootID is the boot ID at the time of the last recorded reset, or at the time of this record if there was no reset. It is empty if the
	// boot ID was unknown.
	BootID string
	// Member is the etcd member ID of the machine before the removal, or zero if the machine was not a member.
	Member MemberID
	// Reset is true if a reset may have been sent. It is recorded before the call.
	Reset bool
	// Resets is the number of reset attempts, including the current one. Resending a reset within the same boot is not a new attempt.
	Resets int
	// KeptOut is true if the provider only keeps the machine out of etcd. Either no reset has wiped it, or Resets is zero and the machine has
	// failed with local volumes that must not be destroyed yet.
	KeptOut bool
	// VirtualIPMoves is the number of attempts to move a virtual IP to another machine, and VirtualIPMoveAt is the time of the last one.
	VirtualIPMoves  int
	VirtualIPMoveAt time.Time
}

// A Mode is the mode in which a machine serves the Talos API.
type Mode int

// Talos API modes.
const (
	// Maintenance means that the machine is in maintenance mode and has no configuration.
	Maintenance Mode = 1 + iota
	// Configured means that the machine has a configuration with the PKI of this cluster.
	Configured
)

// Live is the state that a machine reports through the Talos API.
type Live struct {
	Mode   Mode
	UUID   string
	BootID Known[string]
	// Stage is the Talos machine stage, such as running or resetting.
	Stage string
	// Ready is the readiness that Talos reports. It is only meaningful in stage running.
	Ready bool
	// AwaitsNode is true if the Node's Ready condition is the only failing Talos readiness check.
	AwaitsNode bool
	// TalosVersion is the running Talos version, with the leading v.
	TalosVersion Known[string]
	// Nodename is the node name that the kubelet uses, usually the hostname. It is unknown in maintenance mode or if it was not queried.
	Nodename Known[string]
	// EtcdService is the state of the etcd service, such as Preparing, Running, Finished or Failed. It is unknown for workers and if it
	// cannot be read.
	EtcdService Known[string]
	// EtcdData reports whether the etcd data directory has any content. It is only queried in state Preparing. Without data, the service
	// stays in that state until it is bootstrapped or joins. With data, it stays there for a few seconds after each boot.
	EtcdData Known[bool]
	// BootedAt is when the machine booted. It is only queried if the etcd service has failed.
	BootedAt Known[time.Time]
	// EtcdLastEvent is the last event of the etcd service, or empty. It is only displayed and never affects a decision.
	EtcdLastEvent string
	Installation  Installation
	// InstallError is the error of a failed attempt of that installation, or empty. It is only displayed.
	InstallError string
	// Checkpoint is read from control planes only. It is empty if the machine has none.
	Checkpoint Known[string]
	// Member is the member ID that the etcd on this machine reports. It is unknown if that etcd does not respond.
	Member Known[MemberID]
}

// Etcd is the state that the etcd members report.
type Etcd struct {
	// Views holds the response of each queried etcd member, sorted by machine name.
	Views []View
	// Alarms are the active etcd alarms. They are unknown if no voter could be queried.
	Alarms Known[[]Alarm]
}

// A View is the response of a single etcd member to a direct query.
type View struct {
	Machine MachineID
	// Self is the ID of the responding member.
	Self MemberID
	// Learner is true if the responding member is a learner.
	Learner bool
	// Members is this member's copy of the member list. It is unknown if the member did not return the list.
	Members Known[[]Member]
	// Leader is the leader that this member follows, or zero.
	Leader MemberID
	// Term is the current Raft term of this member.
	Term uint64
	// Index is the last Raft log index of this member in that term.
	Index uint64
	// Storage is the storage version of the database, such as 3.6.0, or empty.
	Storage string
	// Size is the database size in bytes, and Unused is the number of those bytes that are not in use.
	Size, Unused int64
	// Healthy is true if the member has a leader and reports no errors.
	Healthy Known[bool]
}

// A Member is one entry in the etcd member list.
type Member struct {
	ID MemberID
	// Name is empty if the member was added but has never started.
	Name    string
	Learner bool
	// PeerHosts are the hosts in the peer URLs of the member.
	PeerHosts []string
}

// An Alarm is an active etcd alarm for one member.
type Alarm struct {
	Member MemberID
	// Name is NOSPACE or CORRUPT.
	Name string
}

// Machine returns the machine with the given ID.
func (c Cluster) Machine(id MachineID) (Machine, bool) {
	for i := range c.Machines { // Indexing avoids copying thousands of large structs.
		if c.Machines[i].ID == id {
			return c.Machines[i], true
		}
	}
	return Machine{}, false
}

// IsApprovedControlPlane reports whether the machine counts as a control plane. A machine that is being deleted counts until its removal
// completes. Every count must use this method, or it could allow or defer work differently from the guards.
func (m Machine) IsApprovedControlPlane() bool {
	return m.Role == ControlPlane && m.Approved && !m.Removed
}

// IsKeptOut reports whether the machine is being removed but cannot be wiped, so that the provider keeps it out of etcd instead. This
// state can last indefinitely, so the machine is not counted and no workflow waits for it.
func (m Machine) IsKeptOut() bool { return m.Record != nil && m.Record.KeptOut }

// CanOrphan reports whether messages may suggest orphaning. A disposable machine would be destroyed, and a VM would be managed again.
func (m Machine) CanOrphan() bool { return !m.Disposable && !m.HasVM }

// APIServers returns the machines that run a Kubernetes API server, including those that are currently down.
func (c Cluster) APIServers() []Machine {
	var all []Machine
	for _, m := range c.Machines {
		if m.IsApprovedControlPlane() && !m.IsKeptOut() && !m.Untouched {
			all = append(all, m)
		}
	}
	return all
}

// IsAwaited reports whether m is a remaining control plane while the removal of another one waits for an API server. A change of m may be
// the only way to end that wait, and thereby the even control plane count. Once m is cordoned for it, the removal waits for that cordon.
func (c Cluster) IsAwaited(m Machine) bool {
	node, _ := m.Node.Get()
	problem, _ := m.Serving.Get()
	return m.IsApprovedControlPlane() && !m.Deleting && slices.ContainsFunc(c.APIServers(), func(o Machine) bool {
		cannotTakeOver := problem != "" || (o.Endpoint == Announced && m.Endpoint == NotAnnounced)
		return o.AwaitsAPIServer || (node.OwnCordon && o.Deleting && o.Record == nil && o.ServingProblem() == "" && cannotTakeOver)
	})
}

// ApprovedControlPlanes returns the number of approved control planes. It excludes machines that are kept out of etcd, which would
// otherwise keep the count even.
func (c Cluster) ApprovedControlPlanes() int {
	n := 0
	for i := range c.Machines {
		// The first check avoids copying workers.
		if m := &c.Machines[i]; m.Role == ControlPlane && m.IsApprovedControlPlane() && !m.IsKeptOut() {
			n++
		}
	}
	return n
}
