package reasons

// Removal steps. When the Removal condition is True, its reason is the most recent step.
const (
	// Record means that the provider recorded the identity of the machine and its etcd member ID.
	Record = "Record"
	// Cordon means that the machine's Node was cordoned.
	Cordon = "Cordon"
	// Drain means that the machine's Node is being drained.
	Drain = "Drain"
	// MoveVirtualIP means that the kubelet was restarted, so that another control plane node takes over the virtual IP.
	MoveVirtualIP = "MoveVirtualIP"
	// MoveLeadership means that etcd leadership was transferred to another member.
	MoveLeadership = "MoveLeadership"
	// LeaveEtcd means that the machine is leaving etcd. This is the point of no return.
	LeaveEtcd = "LeaveEtcd"
	// RemoveMember means that the machine's etcd member was removed through another control plane node.
	RemoveMember = "RemoveMember"
	// Reboot means that a machine whose installer has not written its disk is rebooting into maintenance mode.
	Reboot = "Reboot"
	// Reset means that the machine is being wiped.
	Reset = "Reset"
	// DeleteNode means that the machine's Node was deleted.
	DeleteNode = "DeleteNode"
	// DeleteClaims means that the claims of the machine's expendable local volumes were deleted.
	DeleteClaims = "DeleteClaims"
	// Release means that the removal is complete, except for releasing the cluster lock.
	Release = "Release"
	// Removed means that the machine was removed from its cluster.
	Removed = "Removed"
)

// Removal wait reasons. When the Removal condition is False, these reasons explain why the removal is waiting. The first two are also
// reasons of ConfigApplied, for a change that requires a reboot.
const (
	// ClusterTransitioning means that the number of approved control plane nodes is even. The cluster lock is not held during this wait.
	ClusterTransitioning = "ClusterTransitioning"
	// WaitingForLock means that another disruption holds the cluster lock. The message names the holder.
	WaitingForLock = "WaitingForLock"
	// NamespaceTerminating means that the namespace is being deleted. The cluster lock cannot be created in it, so no machine can be
	// disrupted.
	NamespaceTerminating = "NamespaceTerminating"
	// WaitingForAPIServer means that the other control plane nodes cannot take over the Kubernetes API yet. The cluster lock is released
	// between checks.
	WaitingForAPIServer = "WaitingForAPIServer"
	// DrainBlocked means that a pod cannot be evicted. The message names the pod and the cause.
	DrainBlocked = "DrainBlocked"
	// OutcomeUnknown means that the response to a call was lost. The provider observes the machine again before it takes another step.
	OutcomeUnknown = "OutcomeUnknown"
	// WaitingForVolumes means that volumes are still attached to the drained Node.
	WaitingForVolumes = "WaitingForVolumes"
	// Held means that a hold annotation blocks the removal. The message gives the owner and the reason of the hold.
	Held = "Held"
	// Prepared means that only irreversible steps remain. They start when the TalosMachine is deleted, which a topology does automatically.
	Prepared = "Prepared"
	// WaitingForCapacity means that other long-running calls use the capacity of the namespace or of the provider.
	WaitingForCapacity = "WaitingForCapacity"
	// WaitingForAbsence means that the etcd member was removed, but a voter still lists it.
	WaitingForAbsence = "WaitingForAbsence"
	// MachineBusy means that the machine would reject the next step, for example because it is rebooting or upgrading.
	MachineBusy = "MachineBusy"
	// WaitingForReset means that the machine is not in maintenance mode yet. The reset request was sent, or cannot be sent yet.
	WaitingForReset = "WaitingForReset"
	// MachineUnreachable means that the machine does not respond.
	MachineUnreachable = "MachineUnreachable"
	// DiskNotWiped means that the machine was removed from etcd and Kubernetes, but could not be wiped.
	DiskNotWiped = "DiskNotWiped"
	// KeptOut means that the machine still had its configuration after each reset, because its disk is failing or its platform supplies the
	// configuration. The provider stops resetting the machine, keeps it out of etcd and releases the cluster lock.
	KeptOut = "KeptOut"
	// NodeUnknown means that the provider cannot identify the machine's Node. The Kubernetes API is unreachable, another machine has the
	// same hostname, or stale Nodes exist.
	NodeUnknown = "NodeUnknown"
	// AwaitingWorkers means that the teardown removes the workers before this machine.
	AwaitingWorkers = "AwaitingWorkers"
	// AwaitingOtherMachines means that another machine blocks the removal of this machine during a teardown.
	AwaitingOtherMachines = "AwaitingOtherMachines"
)

// Guard refusal reasons. These reasons explain why a guard refuses a disruption, and appear when the Removal or `Removable` condition is
// False. The message gives the details and the next step. A guard can also refuse with the reason IdentityMismatch.
const (
	// NotAllowed means that the deletion was not confirmed with the AnnotationAllowDelete annotation.
	NotAllowed = "NotAllowed"
	// LastControlPlane means that no control plane node would remain.
	LastControlPlane = "LastControlPlane"
	// QuorumWouldBreak means that too few healthy voters would remain for etcd to keep quorum.
	QuorumWouldBreak = "QuorumWouldBreak"
	// BelowDeclaredCount means that fewer control plane nodes than spec.forProvider.controlPlane.count would remain.
	BelowDeclaredCount = "BelowDeclaredCount"
	// UnknownCount means that the desired number of control plane nodes is unknown.
	UnknownCount = "UnknownCount"
	// LearnerPresent means that an etcd member is still joining and is not a voter yet.
	LearnerPresent = "LearnerPresent"
	// MemberUnmapped means that an etcd member does not belong to any known machine.
	MemberUnmapped = "MemberUnmapped"
	// MembersDisagree means that the etcd voters report different member lists, leaders or terms.
	MembersDisagree = "MembersDisagree"
	// OtherMemberUnhealthy means that another etcd voter is unhealthy, or that its health is unknown.
	OtherMemberUnhealthy = "OtherMemberUnhealthy"
	// OtherMachineCordoned means that another control plane node is cordoned for an unfinished removal or reboot.
	OtherMachineCordoned = "OtherMachineCordoned"
	// EtcdAlarm means that etcd has raised an alarm. It is also a reason of Ready of a TalosCluster, because etcd rejects writes.
	EtcdAlarm = "EtcdAlarm"
	// NoLeader means that etcd has no leader and cannot serve requests.
	NoLeader = "NoLeader"
	// UnknownMembers means that the etcd member list could not be read.
	UnknownMembers = "UnknownMembers"
	// UnknownAlarms means that the etcd alarms could not be read.
	UnknownAlarms = "UnknownAlarms"
	// UnknownIdentity means that the identity of the machine could not be determined.
	UnknownIdentity = "UnknownIdentity"
	// VolumeNotListed means that a reset would make a volume unreadable that reset.wipe does not list.
	VolumeNotListed = "VolumeNotListed"
	// VolumeNotFound means that reset.wipe lists a volume that the machine does not have on a disk.
	VolumeNotFound = "VolumeNotFound"
	// VolumesUnknown means that the volumes of the machine cannot be read, so that the effect of a reset is unknown.
	VolumesUnknown = "VolumesUnknown"
	// LocalVolumes means that the Node has bound PersistentVolumes whose data would be lost. reset.expendableVolumes does not list them.
	LocalVolumes = "LocalVolumes"
	// WaitingForWorkloads means that a pod that may need the data of a local volume on the Node is not ready.
	WaitingForWorkloads = "WaitingForWorkloads"
	// DuplicateMachine means that two TalosMachines refer to the same machine.
	DuplicateMachine = "DuplicateMachine"
	// SelfManaged means that the action would stop the provider halfway, because it runs in this cluster. It is also a reason of
	// DeletionProtected.
	SelfManaged = "SelfManaged"
	// LastProviderNode means that no other Node of a self-managed cluster could run the provider.
	LastProviderNode = "LastProviderNode"
)

// Refusals returns every reason that a guard can refuse with, including IdentityMismatch.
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
		SelfManaged,
		LastProviderNode,
		VolumeNotListed,
		VolumeNotFound,
		VolumesUnknown,
		LocalVolumes,
		WaitingForWorkloads,
	}
}
