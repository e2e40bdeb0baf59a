// Package facts says what is known of a cluster at one moment, and what is not known. It holds values only: it must never
// import anything that can read a clock, a network or a log, so that the same facts always give the same verdict.
package facts

import "time"

// A MachineID is the UID of a TalosMachine object. It tells one declaration from another of the same name.
type MachineID string

// A MemberID is the ID that etcd gives a member. Zero is no member.
type MemberID uint64

// A Role is what a machine does in its cluster.
type Role int

// Roles.
const (
	ControlPlane Role = 1 + iota
	Worker
)

// SavedFor is how long a snapshot of etcd counts as one of what it has now.
const SavedFor = time.Hour

// A Cluster is what one survey found.
type Cluster struct {
	// Name of the TalosCluster, for messages.
	Name string

	// Source is how the facts were read. Only facts from a Survey can authorize a step.
	Source Source
	// TakenAt is when the survey was begun.
	TakenAt time.Time

	// Declared is the declared number of control planes. Unknown while the TalosCluster cannot be read.
	Declared Known[int]

	// Gone is true if there is no TalosCluster.
	Gone bool

	// Teardown is true while the TalosCluster is being deleted with permission: the whole cluster goes.
	Teardown bool

	// Bootstrapped is the SMBIOS UUID that Bootstrap was recorded for, or empty if there is no record.
	Bootstrapped string
	// Restored is the snapshot that etcd was last taken back to, or empty.
	Restored string
	// Restoring is true if the cluster status shows that an EtcdRestore holds the lock. It may be stale, so only messages use it.
	Restoring bool

	// BootstrapBoot is the boot ID of the boot in which that machine answered Bootstrap, or empty if it is not known to have.
	BootstrapBoot string

	// Saved is when the last snapshot of etcd was taken that is kept; zero if there is none.
	Saved time.Time

	// Generation of the TalosCluster: another one for each declaration.
	Generation int64

	// Pace is when and how fast machines may be disturbed.
	Pace Pace

	// FailedChanges are the changes that removed machines had failed with, and that a user has not retried.
	FailedChanges []FailedChange

	// Machines are all TalosMachines of the cluster, in the order of their names.
	Machines []Machine

	// Etcd is what the members of etcd say.
	Etcd Etcd
}

// A FailedChange is a change that a machine received before it was removed, and never passed its health checks with.
type FailedChange struct {
	// Machine is the name of the machine, Change identifies the change, and With describes it.
	Machine, Change, With string
}

// A Pace is when and how fast the machines of a cluster may be disturbed, as people declared it.
type Pace struct {
	// Paused says why nothing may begin, or is empty.
	Paused string
	// Suspended names the object whose crossplane.io/paused annotation stops new disruptions, such as "TalosCluster prod", or is empty.
	Suspended string
	// Closed says why no change may begin now, though others may, or is empty.
	Closed string
	// Unmet says which check keeps a change from beginning now, though others may begin, or is empty.
	Unmet string
	// Blocked says what keeps the machine that was looked at from the declared versions, or is empty.
	Blocked string
	// Together is how many workers may be changed at the same time.
	Together int
	// AcceptDowntime lets the only control plane be rebooted, or get another minor version of Kubernetes.
	AcceptDowntime bool
	// WorkersFirst is true if every worker must have the desired configuration before a control plane is changed.
	WorkersFirst bool
}

// A Machine is what is known of one TalosMachine and of the machine behind it.
type Machine struct {
	ID   MachineID
	Name string
	Role Role

	// Address of its Talos API as declared.
	Address string

	// Approved, Deleting and AllowDelete are what the object says: that it may be given its configuration, that it is
	// being deleted, and that a person allowed its deletion.
	Approved, Deleting, AllowDelete bool

	// Removed is true once the removal of this machine was completed: its object may still exist (in a teardown the
	// garbage collector takes it), but it is no machine of the cluster any more.
	Removed bool

	// UUID is the SMBIOS UUID that is pinned for the machine: declared, or seen when it got its first configuration.
	// Empty if the machine was never given a configuration and none was declared.
	UUID string

	// Untouched is true if it is certain that nothing was ever sent to the machine for this object, and that it was not seen with a
	// configuration: nothing of it has to be undone. It has no Node then, whether Kubernetes answers or not, unless there are
	// LeftoverNodes.
	Untouched bool

	// SameMachine names other TalosMachines, in any namespace, that block this machine because they have the same UUID or address.
	SameMachine []string

	// SameHostname names other approved machines of the cluster that are declared with the same hostname, in order.
	SameHostname []string

	// Hostname that is declared. The machine's member of etcd has this name, and a machine that joins throws out whatever member
	// has its own.
	Hostname string

	// Disk says in words on which disk the machine would be installed.
	Disk string

	// Joined is what was written down when the machine was last seen running as a member of the cluster, or empty.
	Joined string

	// Rejoin is what a person gave as their word that the machine may be installed and join again, or empty.
	Rejoin string

	// Nodename is the name of the machine's Node: as the machine itself says, else as its Node is or was last called. Empty
	// for one that is blank or never had a Node. It proves nothing of which machine a Node is.
	Nodename string

	// SameNodename names other machines of the cluster that run under the same Nodename: the kubelets of all of them write
	// to one Node in turns, so that Node is unknown. All sides are blocked where a Node is to be touched.
	SameNodename []string

	// LeftoverNodes are Nodes that Kubernetes has for the machine beside the right one, in order: several of its UUID, or
	// one of its name and another UUID. Node is unknown as long as there are any.
	LeftoverNodes []string

	// Restrictions are the changes that the TalosMachine forbids.
	Restrictions Restrictions

	// Holds are the holds on a removal, in the order of who holds.
	Holds []Hold

	// RemoveUnreachable is true if the member of this machine may be removed through a peer while it does not answer.
	RemoveUnreachable bool

	// AcceptedUnwiped is the SMBIOS UUID for which a person accepted an unwiped disk, or empty.
	AcceptedUnwiped string

	// Record is what a removal wrote down before it went on, or nil. See Record.
	Record *Record

	// LastMember is the ID of the member that this machine was last seen to be, or zero.
	LastMember MemberID

	// Voteless is true if the object says that the machine had no vote in etcd when that was last looked at. It is a hint for
	// admission, which can ask nobody, and never evidence.
	Voteless bool

	// Earlier is the older Talos that the machine ran before the last upgrade, with the minor version of etcd that comes with it. Both are
	// empty if that is not known. Outgrown is true if it does not run the Kubernetes of the cluster.
	Earlier struct {
		Talos, Etcd string
		Outgrown    bool
	}

	// LastVersion of Talos that this machine was last seen to run, or empty. It is shown, and never decided on.
	LastVersion string

	// ClaimedUUID is the pinned SMBIOS UUID, or else the UUID in the status. It is not proof of identity.
	ClaimedUUID string

	// Install is the install progress in the status.
	Install Install

	// Config is what the object says of the machine's configuration.
	Config Config

	// Live is what the machine itself answered; unknown if it did not answer, or not as a machine of this cluster.
	Live Known[Live]

	// Lacks says what a control plane lacks to serve Kubernetes, or is empty. It is only asked for of the target of a survey.
	Lacks string

	// Node is what the Kubernetes API of the cluster tells of the machine's Node.
	Node Known[Node]
}

// A Config is how the configuration of a machine compared to the declared one when that was last looked at.
type Config struct {
	// Compared is the Generation of the cluster that it was compared to; none if something else has changed since then what machines of that
	// generation run.
	Compared int64
	// APIServer is the version of the API server with which the machine was last seen to work; empty if it has none, or was not seen.
	APIServer string
	// Changed is when the machine was last seen to work with a change, and Took how long it had its turn for that. They are shown.
	Changed time.Time
	Took    time.Duration
	// Images is the version of Kubernetes whose images the machine has fetched in advance; empty if it had not to.
	Images string
	// Pending is true if the machine does not run what is declared, or is not known yet to work with it.
	Pending bool
	// Reverted is true if the machine did not work with it and has its earlier configuration again.
	Reverted bool
	// Given is true if the machine was given a change and is not known yet to work with it.
	Given bool
	// Kept is the last change that the machine was given and works with.
	Kept string
	// KeptUnready is true if the Node was not Ready before that change, so that the change is not proven to keep a Node Ready.
	KeptUnready bool
	// Upgraded is true if the last change that the machine was given was another Talos: its configuration is the one from before.
	Upgraded bool
	// Failed is the last change that it was given, if it did not work with it. That is written down before Reverted can be seen.
	Failed string
	// With is what the machine was given last, and which revision of that, for people.
	With string
	// Unmet says what in the cluster keeps its change from beginning, for people; empty if nothing does.
	Unmet string
	// Stopped explains that a removed machine failed with the change that this machine is waiting for, or is empty.
	Stopped string
	// Postponed is when the machine was given back because it could not be drained in time; zero if it was not.
	Postponed time.Time
	// Away is true if the machine did not answer as one of its cluster when it was last looked at.
	Away bool
	// Contract is the version of Talos that it was generated for, as far as that was found out; empty if nobody had to.
	Contract string
	// Frozen is true if nobody changes the machine: its object says so.
	Frozen bool
}

// A Hold keeps a machine from changes, and its removal from anything irreversible, until its owner takes it off.
type Hold struct{ Who, Why string }

// A Record is what the world cannot tell any more once a removal has begun, written down before it goes on.
type Record struct {
	UUID string
	// BootID is the boot that the machine was in when its last reset was written down, or this, if none was; empty if that was
	// not known.
	BootID string
	// Member is the ID of the machine's etcd member before the removal; zero for a machine that was none.
	Member MemberID
	// Reset is true once a reset was about to be sent. Written before the call.
	Reset bool
	// Resets is how many resets were begun so far, this one included. One that is sent again in the same boot, since it did not
	// begin, is the same reset.
	Resets int
	// KeptOut is true once nobody tries to reset the machine any more: it came back each time with everything as it was. It is
	// only kept out of etcd from then on.
	KeptOut bool
}

// A Mode is how a machine's Talos API is served.
type Mode int

// Modes.
const (
	// Maintenance: the machine is blank and has no configuration.
	Maintenance Mode = 1 + iota
	// Configured: the machine has a configuration, with the PKI of this cluster.
	Configured
)

// Live is what a machine answered about itself.
type Live struct {
	Mode   Mode
	UUID   string
	BootID Known[string]
	// Stage as Talos names it, such as running or resetting.
	Stage string
	// Ready is Talos's own readiness; only meaningful in stage running.
	Ready bool
	// AwaitsNode is true if the Node's Ready condition is the only readiness check of Talos that fails.
	AwaitsNode bool
	// TalosVersion that runs, with the leading v.
	TalosVersion Known[string]
	// Nodename is the name under which the machine's kubelet runs, the hostname as a rule. Unknown for blank machines and
	// where it was not asked for.
	Nodename Known[string]
	// EtcdService is the state of the machine's etcd service, such as Preparing, Running, Finished or Failed.
	// Unknown for workers and while it cannot be read.
	EtcdService Known[string]
	// EtcdData reports whether anything lies where the machine's etcd keeps its data. It is asked only while that service prepares: it does
	// so without data until it is begun or joins, and with data for some seconds after each boot.
	EtcdData Known[bool]
	// EtcdSays is what that service said last, in Talos's words, or empty. It is shown, and never decided on.
	EtcdSays string
	// InstallError is the error that keeps Talos 1.14 or later from installing, or empty. It is only displayed.
	InstallError string
	// Member is the ID of the machine's own etcd member as its etcd says; unknown if its etcd does not answer.
	Member Known[MemberID]
}

// A Node is what the Kubernetes API of the cluster tells of a machine's Node.
type Node struct {
	// Exists is false if no Node has the machine's UUID or recorded name.
	Exists bool
	Name   string
	Ready  bool
	// ReportsNotReady is true if the kubelet itself set the Ready condition to False, for example because no CNI is installed.
	ReportsNotReady bool
	// KubeletVersion that runs, with the leading v.
	KubeletVersion string
	// Addresses of the Node as the kubelet reports them, each once, in order. For status; not deciding.
	Addresses []string
	// Cordoned is true if the Node is unschedulable; Ours if we cordoned it for this machine: see Signs.
	Cordoned, Ours bool
	// CordonedAt is when the Node was cordoned, or zero if that is unknown.
	CordonedAt time.Time
	// ProceedAt is when a reboot stops waiting for the drain. It is zero if the reboot waits indefinitely.
	ProceedAt time.Time
	// Outdated is true if the Node lacks labels or taints that are declared for it, or has some of ours that are not any more.
	Outdated bool
	// Evictable are the pods that a drain has still to evict, as namespace/name, in order.
	Evictable []string
	// Attached are the volumes that are still attached to the Node, in order.
	Attached []string
}

// Etcd is what the members of etcd say.
type Etcd struct {
	// Views are the answers of every machine whose etcd was asked, in the order of machine names.
	Views []View
	// Alarms that are raised; unknown if no voter could be asked.
	Alarms Known[[]Alarm]
}

// A View is what the etcd of one machine answered when it alone was asked.
type View struct {
	Machine MachineID
	// Self is the ID of the member that answered.
	Self MemberID
	// Learner is true if the member that answered has no vote.
	Learner bool
	// Members is the member list as this member has it; unknown if it did not give it.
	Members Known[[]Member]
	// Leader is the leader that this member follows; zero if it has none.
	Leader MemberID
	// Term is the raft term that this member is in.
	Term uint64
	// Index of the last change that it has in its log, in that term.
	Index uint64
	// Storage is the version of etcd that can read its database, such as 3.6.0, or empty.
	Storage string
	// Size of its database in bytes, and how many of them it does not use.
	Size, Unused int64
	// Healthy reports whether the member serves: it has a leader and reports no errors.
	Healthy Known[bool]
}

// A Member is one entry of etcd's own member list.
type Member struct {
	ID MemberID
	// Name is empty while the member was added but never started.
	Name    string
	Learner bool
	// PeerHosts are the hosts of its peer URLs.
	PeerHosts []string
}

// An Alarm is raised by etcd for one member.
type Alarm struct {
	Member MemberID
	// Name is NOSPACE or CORRUPT.
	Name string
}

// Machine returns the machine with the given ID.
func (c Cluster) Machine(id MachineID) (Machine, bool) {
	for i := range c.Machines { // There are thousands, and each is large.
		if c.Machines[i].ID == id {
			return c.Machines[i], true
		}
	}
	return Machine{}, false
}

// IsApprovedControlPlane reports whether the machine counts as a control plane. One that is being deleted counts until it is
// gone; one whose removal was completed does not. It is the only place that says so: whoever counted otherwise would let
// through, or park, what the guards do not.
func (m Machine) IsApprovedControlPlane() bool {
	return m.Role == ControlPlane && m.Approved && !m.Removed
}

// IsKeptOut reports whether the machine is being removed, cannot be wiped, and is kept out of etcd instead. It may stay so for as long
// as a person likes, so nothing waits for it, and it counts for nothing.
func (m Machine) IsKeptOut() bool { return m.Record != nil && m.Record.KeptOut }

// APIServers are the machines that serve Kubernetes, or did before they went down.
func (c Cluster) APIServers() []Machine {
	var all []Machine
	for _, m := range c.Machines {
		if m.IsApprovedControlPlane() && !m.IsKeptOut() && !m.Untouched {
			all = append(all, m)
		}
	}
	return all
}

// ApprovedControlPlanes returns how many approved control planes the cluster has. One that is kept out is none: the number
// would stay even because of it.
func (c Cluster) ApprovedControlPlanes() int {
	n := 0
	for i := range c.Machines {
		if m := &c.Machines[i]; m.Role == ControlPlane && m.IsApprovedControlPlane() && !m.IsKeptOut() { // No worker is copied.
			n++
		}
	}
	return n
}
