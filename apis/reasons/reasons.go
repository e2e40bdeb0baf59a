// Package reasons lists every reason that the provider tells: in conditions, refusals and metrics. Reasons are stable: people and
// programs may match them. The constants have no type, so that conditions and decisions use the same ones.
package reasons

// A Reason tells one wait or refusal from another.
type Reason string

// Reasons of Transitioning.
const (
	// StableControlPlaneCount means that the number of approved control planes is odd.
	StableControlPlaneCount = "StableControlPlaneCount"
	// EvenControlPlaneCount means that the number of approved control planes is even: a change is half done.
	EvenControlPlaneCount = "EvenControlPlaneCount"
)

// Reasons of EtcdHealthy.
const (
	// EtcdAllHealthy means that every member is a started, healthy voter without alarms.
	EtcdAllHealthy = "AllMembersHealthy"
	// EtcdDegraded means that etcd has quorum and that at least one member is a learner, unhealthy or alarmed.
	EtcdDegraded = "Degraded"
	// QuorumLost means that too few healthy voters answer to form a quorum. It is a reason of Ready, too.
	QuorumLost = "QuorumLost"
	// EtcdSplit means that the control planes serve two different etcd clusters. The message names the machines with old data. It is also a
	// reason of Ready.
	EtcdSplit = "EtcdSplit"
	// EtcdNotBootstrapped means that etcd was not bootstrapped yet.
	EtcdNotBootstrapped = "NotBootstrapped"
	// EtcdUnknown means that no control plane told the state of etcd.
	EtcdUnknown = "EtcdUnknown"
)

// Reasons of Ready of a TalosCluster and of a TalosMachine that are more precise than Crossplane's own.
const (
	// AwaitingControlPlanes means that fewer control planes are approved and blank-or-configured than declared,
	// so that the cluster cannot be bootstrapped yet.
	AwaitingControlPlanes = "AwaitingControlPlanes"
	// Bootstrapping means that Bootstrap was sent and that etcd or the Kubernetes API is still starting. It is also a reason of EtcdHealthy.
	Bootstrapping = "Bootstrapping"
	// AwaitingApproval means that nothing is sent to the machine before spec.forProvider.approved is true.
	AwaitingApproval = "AwaitingApproval"
	// AwaitingCluster means that the machine's TalosCluster or its PKI does not exist yet, or that the cluster is still starting.
	AwaitingCluster = "AwaitingCluster"
	// RemovalResumed means that the removal of the machine had begun before its object was restored from a backup, and
	// goes on.
	RemovalResumed = "RemovalResumed"
	// Booting means that the machine is installing Talos, booting or joining. No action is needed. It is also a reason of Reachable.
	Booting = "Booting"
	// InstallStalled means that a phase of the machine's install is overdue, or that the install restarts repeatedly. The message names
	// the phase and the next step.
	InstallStalled = "InstallStalled"
	// AwaitingMembers means that fewer voters of etcd are healthy than its quorum needs, or known to be.
	AwaitingMembers = "AwaitingMembers"
	// DiskLost means that the machine was a member of its cluster and is blank now: its disk was wiped or replaced, or it
	// has booted from another medium. Nothing is sent to it before a person says so. It is a reason of Reachable and of
	// ConfigApplied, too.
	DiskLost = "DiskLost"
	// MembershipUnknown means that the machine is blank and that nobody can tell whether it was a member of its cluster.
	MembershipUnknown = "MembershipUnknown"
	// APIUnavailable means that the Kubernetes API of the cluster does not answer.
	APIUnavailable = "APIUnavailable"
)

// Reasons of RolledOut. Reverted, of ConfigApplied, is one of them, too.
const (
	// AllUpdated means that every machine runs what is declared.
	AllUpdated = "AllUpdated"
	// RollingOut means that machines are being changed to what is declared, or wait for their turn.
	RollingOut = "RollingOut"
)

// Reasons of Reachable.
const (
	// Answering means that the machine answers as a member of its cluster.
	Answering = "Answering"
	// Maintenance means that the machine is blank and answers in maintenance mode.
	Maintenance = "Maintenance"
	// Unreachable means that nothing answers at the address.
	Unreachable = "Unreachable"
	// ForeignCluster means that a machine of another cluster (or of another PKI) answers at the address.
	ForeignCluster = "ForeignCluster"
	// IdentityMismatch means that another machine, by its SMBIOS UUID, answers at the address.
	IdentityMismatch = "IdentityMismatch"
	// DuplicateUUID means that two TalosMachines are the same machine by SMBIOS UUID or address. Both are blocked.
	DuplicateUUID = "DuplicateUUID"
	// FingerprintMismatch means that the maintenance certificate is not the pinned one.
	FingerprintMismatch = "FingerprintMismatch"
	// ClockSkew means that the machine refuses our client certificate because of its validity period.
	ClockSkew = "ClockSkew"
)

// Reasons of ConfigApplied.
const (
	// InSync means that the machine runs the declared configuration.
	InSync = "InSync"
	// Verifying means that the machine has the declared configuration, and is not known yet to work with it. No other
	// machine of the cluster is changed before it does.
	Verifying = "Verifying"
	// Reverted means that the machine did not work with what is declared, and has its earlier configuration again. No other machine
	// is given what is declared before that is corrected.
	Reverted = "Reverted"
	// WaitingForTurn means that other machines are changed before this one.
	WaitingForTurn = "WaitingForTurn"
	// RolloutPaused means that no machine of the cluster may be disturbed now, by spec.forProvider.rollout.paused. It is a reason of
	// Removal, too.
	RolloutPaused = "RolloutPaused"
	// RolloutStopped means that a machine was removed before it became healthy with this change. The rollout continues when the spec changes
	// or when the TalosCluster gets a new retry annotation. It is also a reason of RolledOut.
	RolloutStopped = "RolloutStopped"
	// OutsideWindow means that no change may begin before the next of spec.forProvider.rollout.windows opens.
	OutsideWindow = "OutsideWindow"
	// CheckUnmet means that no change may begin before what spec.forProvider.rollout.checks demand is true.
	CheckUnmet = "CheckUnmet"
	// Drifted means that the running configuration differs and that it can be changed without a reboot.
	Drifted = "Drifted"
	// Staged means that the configuration on disk differs from the running one: it waits for a reboot.
	Staged = "Staged"
	// NeedsReboot means that the declared configuration can only be applied with a reboot, which goes through the
	// gate like any other disruption.
	NeedsReboot = "NeedsReboot"
	// ConfigUnknown means that the running configuration could not be read, or not be compared.
	ConfigUnknown = "ConfigUnknown"
	// LastKnown means that the machine does not answer, or not as the one that it should be. The message says what was
	// known of its configuration before.
	LastKnown = "LastKnown"
	// ConfigRejected means that the declared configuration is not valid, that Talos refused it, or that the machine could not
	// boot with it.
	ConfigRejected = "ConfigRejected"
	// VersionDiffers means that the machine has the declared configuration and runs another version of Talos than the
	// declared one, or a newer Kubernetes. The message says how to upgrade it, or what to declare.
	VersionDiffers = "VersionDiffers"
	// Upgrading means that the machine runs an older version of Talos than the declared one, and gets that in its turn.
	Upgrading = "Upgrading"
	// ImageUnavailable means that the machine cannot get the image that installs the declared version of Talos.
	ImageUnavailable = "ImageUnavailable"
	// WaitingForSnapshot means that a snapshot of etcd is taken before the machine is changed: its reboot may end the only member, or it gets
	// an etcd or an API server from which there is no way back.
	WaitingForSnapshot = "WaitingForSnapshot"
	// RolledBack means that the machine did not work with the declared version of Talos and runs the earlier one again, or that it did not
	// install it. No other machine is upgraded before a person has looked.
	RolledBack = "RolledBack"
	// NotApplied means that the machine has not received its first configuration, or has not booted with it yet.
	NotApplied = "NotApplied"
	// Rebooting means that the machine was drained and is being rebooted for its new configuration.
	Rebooting = "Rebooting"
)

// Reasons of Removable=True and of a Removal that goes on.
const (
	// Removable means that a removal would be let through by every guard now.
	Removable = "Removable"
	// NothingToUndo means that the machine was never approved, so that a removal has nothing to undo.
	NothingToUndo = "NothingToUndo"
	// Teardown means that the whole cluster is being taken down, where quorum guards stand aside.
	Teardown = "Teardown"
)

// Reasons of Removal of a TalosCluster that waits.
const (
	// AwaitingMachines means that machines of the cluster are still being taken down.
	AwaitingMachines = "AwaitingMachines"
	// PKIMissing means that machines of the cluster are still there and that its PKI, without which nothing can
	// talk to them, is not.
	PKIMissing = "PKIMissing"
)

// Reasons of refused writes. kubectl shows them, and the condition Synced of a topology; MachineNotAllowed is one of ConfigApplied, too.
const (
	// MayNotApprove means that a machine would be approved, or an approved one changed into another, by somebody without
	// the verb approve on talosmachines in its namespace.
	MayNotApprove = "MayNotApprove"
	// ApprovalNotDeclared means that a topology would move an approval to a machine that it does not approve itself.
	ApprovalNotDeclared = "ApprovalNotDeclared"
	// ApprovalComposed means that a Composition would approve a machine: nobody can tell who is behind that.
	ApprovalComposed = "ApprovalComposed"
	// MachineNotAllowed means that the site does not allow the machine, by the machinePolicy of a ClusterProviderConfig.
	// Nothing is sent to it.
	MachineNotAllowed = "MachineNotAllowed"
)
