package reasons

// Reasons of Removal=True: the step that a removal has taken.
const (
	// Record means that it was written down which machine and which member of etcd this is.
	Record = "Record"
	// Cordon means that the machine's Node was cordoned.
	Cordon = "Cordon"
	// Drain means that the machine's Node is being drained.
	Drain = "Drain"
	// MoveLeadership means that the leadership of etcd was moved to another member.
	MoveLeadership = "MoveLeadership"
	// LeaveEtcd means that the machine is leaving etcd: the point of no return.
	LeaveEtcd = "LeaveEtcd"
	// RemoveMember means that another control plane took the machine's member out of etcd.
	RemoveMember = "RemoveMember"
	// Reset means that the machine is being wiped.
	Reset = "Reset"
	// DeleteNode means that the machine's Node was deleted.
	DeleteNode = "DeleteNode"
	// Release means that nothing is left to do but to give the lock back.
	Release = "Release"
	// Removed means that the machine was removed from its cluster.
	Removed = "Removed"
)

// Reasons of Removal=False: what a removal waits for. The first two are reasons of ConfigApplied as well, where a change
// that needs a reboot waits for the same.
const (
	// ClusterTransitioning means that the number of approved control planes is even. Nothing is held meanwhile.
	ClusterTransitioning = "ClusterTransitioning"
	// WaitingForLock means that another disruption of the cluster holds its lock; the message says which.
	WaitingForLock = "WaitingForLock"
	// NamespaceTerminating means that the namespace is being deleted, so that the lock of the cluster cannot be
	// created there: no machine can be disturbed any more.
	NamespaceTerminating = "NamespaceTerminating"
	// DrainBlocked means that a pod cannot be evicted now; the message says which, and what protects it.
	DrainBlocked = "DrainBlocked"
	// OutcomeUnknown means that the answer of a call was lost. The world is looked at before anything else.
	OutcomeUnknown = "OutcomeUnknown"
	// WaitingForVolumes means that volumes are still attached to the drained Node.
	WaitingForVolumes = "WaitingForVolumes"
	// Held means that somebody holds the removal with an annotation; the message says who and why.
	Held = "Held"
	// WaitingForAbsence means that etcd has removed the member and that a voter still lists it.
	WaitingForAbsence = "WaitingForAbsence"
	// MachineBusy means that the machine is rebooting, upgrading or the like, and would refuse what comes next.
	MachineBusy = "MachineBusy"
	// WaitingForReset means that a reset was sent, or cannot be yet, and that the machine is not blank yet.
	WaitingForReset = "WaitingForReset"
	// MachineUnreachable means that the machine does not answer.
	MachineUnreachable = "MachineUnreachable"
	// DiskNotWiped means that the machine is gone from etcd and Kubernetes, but could not be wiped.
	DiskNotWiped = "DiskNotWiped"
	// KeptOut means that the machine came back from each reset with its configuration: its disk fails, or its platform gives
	// the configuration back. It is not reset again, only kept out of etcd, and holds no lock.
	KeptOut = "KeptOut"
	// NodeUnknown means that nobody can tell which Node is the machine's: the Kubernetes API of the cluster does not
	// answer, or another machine has the same hostname, or Nodes are left over.
	NodeUnknown = "NodeUnknown"
	// AwaitingWorkers means that a teardown takes the workers first.
	AwaitingWorkers = "AwaitingWorkers"
	// AwaitingOtherMachines means that another machine is in the way of this one in a teardown.
	AwaitingOtherMachines = "AwaitingOtherMachines"
)

// Reasons of Removal=False and of Removable=False: why a guard refuses. The message holds the numbers and the way out.
// IdentityMismatch, of Reachable, is one of them, too.
const (
	// NotAllowed means that nobody allowed the deletion.
	NotAllowed = "NotAllowed"
	// LastControlPlane means that no control plane would be left.
	LastControlPlane = "LastControlPlane"
	// QuorumWouldBreak means that too few voters would be left, or would be up, for etcd to serve.
	QuorumWouldBreak = "QuorumWouldBreak"
	// BelowDeclaredCount means that fewer control planes than declared would be left.
	BelowDeclaredCount = "BelowDeclaredCount"
	// UnknownCount means that the declared number of control planes is not known.
	UnknownCount = "UnknownCount"
	// LearnerPresent means that a member of etcd has no vote yet: somebody is joining.
	LearnerPresent = "LearnerPresent"
	// MemberUnmapped means that etcd has a member that no known machine runs.
	MemberUnmapped = "MemberUnmapped"
	// MembersDisagree means that the voters of etcd do not tell the same members, leader and term.
	MembersDisagree = "MembersDisagree"
	// OtherMemberUnhealthy means that another voter than the one in question is not known to serve.
	OtherMemberUnhealthy = "OtherMemberUnhealthy"
	// OtherMachineCordoned means that another control plane is cordoned for a removal or a reboot that was begun before.
	OtherMachineCordoned = "OtherMachineCordoned"
	// EtcdAlarm means that etcd has raised an alarm. It is also a reason of Ready of a TalosCluster, because etcd rejects writes.
	EtcdAlarm = "EtcdAlarm"
	// NoLeader means that etcd has no leader, so that it does not serve.
	NoLeader = "NoLeader"
	// UnknownMembers means that the members of etcd are not known.
	UnknownMembers = "UnknownMembers"
	// UnknownAlarms means that the alarms of etcd are not known.
	UnknownAlarms = "UnknownAlarms"
	// UnknownIdentity means that it is not known which machine it is.
	UnknownIdentity = "UnknownIdentity"
	// DuplicateMachine means that two TalosMachines are the same machine.
	DuplicateMachine = "DuplicateMachine"
)

// Refusals are the reasons for which a guard refuses: all of the last block, and IdentityMismatch.
func Refusals() []string {
	return []string{
		NotAllowed,
		LastControlPlane,
		QuorumWouldBreak,
		BelowDeclaredCount,
		UnknownCount,
		LearnerPresent,
		MemberUnmapped,
		MembersDisagree,
		OtherMemberUnhealthy,
		OtherMachineCordoned,
		EtcdAlarm,
		NoLeader,
		UnknownMembers,
		UnknownAlarms,
		UnknownIdentity,
		DuplicateMachine,
		IdentityMismatch,
	}
}
