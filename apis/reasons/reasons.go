// Package reasons defines every reason that the provider reports in conditions, refusals and metrics. Reasons are stable, so users and
// programs can match on them. The constants are untyped so that conditions and decisions can share them.
package reasons

// A Reason is the machine-readable cause of a wait or a refusal.
type Reason string

// Transitioning reasons (TalosCluster).
const (
	// StableControlPlaneCount means that the number of approved control plane nodes is odd.
	StableControlPlaneCount = "StableControlPlaneCount"
	// EvenControlPlaneCount means that the number of approved control plane nodes is even, because a replacement or resize is incomplete.
	EvenControlPlaneCount = "EvenControlPlaneCount"
)

// `SelfManaged` reasons (TalosCluster and topology).
const (
	// ProviderInside means that the provider runs in the cluster that it manages.
	ProviderInside = "ProviderInside"
	// ProviderOutside means that the cluster was self-managed, and now has a separate management cluster.
	ProviderOutside = "ProviderOutside"
)

// `BackedUp` reasons (TalosCluster and topology).
const (
	// SnapshotCurrent means that the store has the latest scheduled etcd snapshot, and that the PKI is saved.
	SnapshotCurrent = "SnapshotCurrent"
	// NoSnapshotStore means that the provider config has no snapshot store.
	NoSnapshotStore = "NoSnapshotStore"
	// NoSnapshot means that no etcd snapshot was taken yet, or that the store no longer has the latest one.
	NoSnapshot = "NoSnapshot"
	// SnapshotStale means that a scheduled etcd snapshot is more than an hour late.
	SnapshotStale = "SnapshotStale"
	// BackupUnknown means that the snapshot store or the PKI cannot be read. It is also a reason of Ready before a bootstrap.
	BackupUnknown = "BackupUnknown"
	// PKINotSaved means that the PKI may have no copy outside of the management cluster. It is also a reason of `SelfManaged`.
	PKINotSaved = "PKINotSaved"
)

// `ManifestsApplied` and `CredentialsPublished` reasons (TalosCluster). While it waits, `ManifestsApplied` has the reason RollingOut.
const (
	// WorkDone means that the manifests or the credentials are up to date.
	WorkDone = "UpToDate"
	// WorkFailed means that the last attempt failed. The message has the cause, and the provider retries automatically.
	WorkFailed = "AttemptFailed"
)

// `AddonsReady` reasons (TalosCluster and topology).
const (
	// AddonsFinished means that every add-on was applied and has become ready.
	AddonsFinished = "AddonsFinished"
	// AddonPending means that the next add-on waits for the Kubernetes API, or for management policies that allow updates.
	AddonPending = "AddonPending"
	// AddonInstalling means that an add-on is being applied, or that one of its objects is not ready yet.
	AddonInstalling = "AddonInstalling"
	// AddonSourceMissing means that the ConfigMap or the Secret of an add-on does not exist, or is not shared with the namespace.
	AddonSourceMissing = "AddonSourceMissing"
	// AddonInvalid means that the source of an add-on is too large, is not valid, or uses an undefined variable.
	AddonInvalid = "AddonInvalid"
	// AddonRefused means that the API server refuses an object of an add-on, or that another tool has already installed it.
	AddonRefused = "AddonRefused"
	// AddonNotReady means that an object of an add-on has failed, or is not ready ten minutes after the last change.
	AddonNotReady = "AddonNotReady"
)

// EtcdHealthy reasons (TalosCluster).
const (
	// EtcdAllHealthy means that every member is a started, healthy voter without alarms.
	EtcdAllHealthy = "AllMembersHealthy"
	// EtcdDegraded means that etcd has quorum, but at least one member is a learner, is unhealthy or has an alarm.
	EtcdDegraded = "Degraded"
	// MemberJoining means that a new control plane node is joining etcd, and that all other members are healthy. It becomes Degraded if the
	// install of that machine stalls. While a new cluster starts, all members count as joining.
	MemberJoining = "MemberJoining"
	// QuorumLost means that too few voters are healthy and reachable to form a quorum. It is also a reason of Ready.
	QuorumLost = "QuorumLost"
	// EtcdSplit means that the control plane nodes serve two different etcd clusters. The message names the machines with old data. It is
	// also a reason of Ready, for the TalosCluster and for each of those machines.
	EtcdSplit = "EtcdSplit"
	// EtcdNotBootstrapped means that etcd has not been bootstrapped yet.
	EtcdNotBootstrapped = "NotBootstrapped"
	// EtcdUnknown means that no control plane node reported the state of etcd, or its alarms.
	EtcdUnknown = "EtcdUnknown"
)

// Ready reasons (TalosCluster and TalosMachine). The provider uses these reasons in addition to those of Crossplane.
const (
	// AwaitingControlPlanes means that the cluster cannot be bootstrapped yet. Fewer control plane nodes than desired are approved and
	// either configured or in maintenance mode.
	AwaitingControlPlanes = "AwaitingControlPlanes"
	// Bootstrapping means that the Bootstrap call was sent, and that etcd or the Kubernetes API is still starting. It is also a reason of
	// EtcdHealthy.
	Bootstrapping = "Bootstrapping"
	// SnapshotsExist means that a new cluster is not bootstrapped, because the store has etcd snapshots of its cluster ID.
	SnapshotsExist = "SnapshotsExist"
	// AwaitingApproval means that the machine is not configured until you set spec.forProvider.approved to true.
	AwaitingApproval = "AwaitingApproval"
	// AwaitingCluster means that the machine's TalosCluster or its PKI does not exist yet, or that the cluster is still starting.
	AwaitingCluster = "AwaitingCluster"
	// PreparingRemoval means that the removal of the machine has started, or is being canceled. The Removal condition shows the step.
	PreparingRemoval = "PreparingRemoval"
	// RemovalResumed means that the TalosMachine was restored from a backup after the point of no return, so its removal continues.
	RemovalResumed = "RemovalResumed"
	// ReturnedUnwiped means that the machine was removed without a wipe, and still has its old data. Remove it again to wipe it.
	ReturnedUnwiped = "ReturnedUnwiped"
	// Booting means that the machine is installing Talos, booting or joining. No action is needed. It is also a reason of Reachable.
	Booting = "Booting"
	// InstallStalled means that an installation phase is overdue, or that the installation restarts repeatedly. The message names the phase
	// and the next step.
	InstallStalled = "InstallStalled"
	// AwaitingMembers means that too few etcd voters are known to be healthy to form a quorum.
	AwaitingMembers = "AwaitingMembers"
	// DiskLost means that a former cluster member is in maintenance mode. Its disk was wiped or replaced, or it booted from another medium.
	// The provider does not reinstall it without your confirmation. It is also a reason of Reachable and ConfigApplied.
	DiskLost = "DiskLost"
	// MembershipUnknown means that the machine is in maintenance mode, and that the provider cannot determine whether it was a cluster
	// member.
	MembershipUnknown = "MembershipUnknown"
	// WaitingForCNI means that the Node is not ready, because it has no pod network.
	WaitingForCNI = "WaitingForCNI"
	// APIUnavailable means that the Kubernetes API of the cluster is unreachable.
	APIUnavailable = "APIUnavailable"
)

// RolledOut reasons (TalosCluster). The condition can also have reasons of ConfigApplied, such as Reverted and VersionDiffers.
const (
	// AllUpdated means that every machine runs the desired configuration and versions.
	AllUpdated = "AllUpdated"
	// UpdatingManifests means that all machines are up to date, and that CoreDNS and kube-proxy are not. The condition `ManifestsApplied`
	// has the details.
	UpdatingManifests = "UpdatingManifests"
	// PathBlocked means that an upgrade with several steps cannot start its next step. The message names the cause.
	PathBlocked = "PathBlocked"
	// AwaitingPredecessor means that a change waits until the cluster in rollout.after exists, has run it, and has stayed healthy.
	AwaitingPredecessor = "AwaitingPredecessor"
	// PromotionBlocked means that the cluster in rollout.after lacks a change or waits for this one, or that a ConfigMap is missing.
	PromotionBlocked = "PromotionBlocked"
	// UnsupportedVersion means that the cluster was upgraded manually to a version that this provider version does not support.
	UnsupportedVersion = "UnsupportedVersion"
	// RollingOut means that machines are being updated or are waiting to be updated.
	RollingOut = "RollingOut"
)

// Reachable reasons (TalosMachine).
const (
	// Answering means that the machine responds as a member of its cluster.
	Answering = "Answering"
	// Maintenance means that the machine responds in maintenance mode.
	Maintenance = "Maintenance"
	// Unreachable means that no machine responds at the address.
	Unreachable = "Unreachable"
	// ProxyFailed means that the proxy of the site does not work, so the state of the machine is unknown.
	ProxyFailed = "ProxyFailed"
	// ForeignCluster means that the machine at the address belongs to another cluster or uses a different PKI.
	ForeignCluster = "ForeignCluster"
	// IdentityMismatch means that the machine at the address has an unexpected SMBIOS UUID.
	IdentityMismatch = "IdentityMismatch"
	// DuplicateUUID means that two TalosMachines have the same SMBIOS UUID or address. Both are blocked, but a new TalosMachine never
	// blocks a machine that has joined its cluster.
	DuplicateUUID = "DuplicateUUID"
	// FingerprintMismatch means that the certificate served in maintenance mode does not match spec.forProvider.maintenanceFingerprint.
	FingerprintMismatch = "FingerprintMismatch"
	// ClockSkew means that the machine rejects the provider's client certificate as expired or not yet valid, because their clocks differ.
	ClockSkew = "ClockSkew"
)

// ConfigApplied reasons (TalosMachine).
const (
	// InSync means that the machine runs the desired configuration.
	InSync = "InSync"
	// Verifying means that the machine has the desired configuration but has not passed its health checks yet. The rollout waits for the
	// result.
	Verifying = "Verifying"
	// Reverted means that the machine failed its health checks after a change and runs its previous configuration. The change is not applied
	// to other machines until it is corrected.
	Reverted = "Reverted"
	// WaitingForTurn means that other machines are ahead of this machine in the rollout order.
	WaitingForTurn = "WaitingForTurn"
	// AwaitingReplacement means that the machine has passed the checks of a Talos upgrade, and its topology replaces its VM.
	AwaitingReplacement = "AwaitingReplacement"
	// RolloutPaused means that spec.forProvider.rollout.paused of the TalosCluster blocks all disruptions. It is also a reason of Removal.
	RolloutPaused = "RolloutPaused"
	// RolloutStopped means that the change waits for a confirmation on the TalosCluster. The cause is a provider upgrade, resources that are
	// older than the machines, or the removal of a machine before it became healthy with the change. It is also a reason of RolledOut.
	RolloutStopped = "RolloutStopped"
	// OutsideWindow means that the change waits for the next window in spec.forProvider.rollout.windows.
	OutsideWindow = "OutsideWindow"
	// CheckUnmet means that the change waits for spec.forProvider.rollout.checks, a preflight check, or the checkpoint of a control plane.
	CheckUnmet = "CheckUnmet"
	// Drifted means that the running configuration differs from the desired configuration and can be updated without a reboot.
	Drifted = "Drifted"
	// Staged means that the configuration on disk differs from the running configuration and takes effect at the next reboot.
	Staged = "Staged"
	// NeedsReboot means that the desired configuration requires a reboot. Like any disruption, the reboot requires the cluster lock and must
	// pass the guards.
	NeedsReboot = "NeedsReboot"
	// ConfigUnknown means that the running configuration could not be read or compared.
	ConfigUnknown = "ConfigUnknown"
	// LastKnown means that the machine is unreachable or has an unexpected identity. The message gives the last known configuration state.
	LastKnown = "LastKnown"
	// ConfigRejected means that the desired configuration is invalid, that Talos rejected it, or that the machine could not boot with it.
	ConfigRejected = "ConfigRejected"
	// KeyNotEnrolled means that the machine has booted with a change of its disk encryption keys, and that Talos could not add or remove a
	// key. No other machine is changed.
	KeyNotEnrolled = "KeyNotEnrolled"
	// LastKeyFailed means that the machine may not boot again, because an encryption key of its STATE volume has failed after the removal of
	// another key. The provider does not reboot the machine.
	LastKeyFailed = "LastKeyFailed"
	// VersionDiffers means that the machine has the desired configuration, but runs a different Talos version or a newer Kubernetes version.
	// The message explains how to upgrade the machine or correct the spec.
	VersionDiffers = "VersionDiffers"
	// Upgrading means that the machine runs an older Talos version than desired and is upgraded in rollout order. It is also reported while
	// the machine pulls the images for a Kubernetes upgrade.
	Upgrading = "Upgrading"
	// ImageUnavailable means that the machine cannot pull the Talos installer image, or an image of the desired Kubernetes version.
	ImageUnavailable = "ImageUnavailable"
	// WaitingForSnapshot means that the change waits for an etcd snapshot. A snapshot is taken before the only etcd member reboots, and
	// before an irreversible etcd or API server upgrade.
	WaitingForSnapshot = "WaitingForSnapshot"
	// RolledBack means that the machine failed to install the desired Talos version, or was unhealthy with it and runs the previous version.
	// No other machine is upgraded until you resolve the failure.
	RolledBack = "RolledBack"
	// NotApplied means that the machine has not received its first configuration, or has not booted with it yet.
	NotApplied = "NotApplied"
	// Rebooting means that the machine was drained and is rebooting to apply its new configuration.
	Rebooting = "Rebooting"
)

// Reasons for a wait on a machine. They appear in status.atProvider.config.waitsFor of a TalosMachine.
const (
	// WaitingForReboot means that the machine is shutting down or booting.
	WaitingForReboot = "WaitingForReboot"
	// WaitingForMachine means that the machine has booted but is not yet as healthy as it was before.
	WaitingForMachine = "WaitingForMachine"
)

// `InService` reasons (TalosMachine). While the drain is blocked or has not started, the condition has the reason of that wait.
const (
	// OutOfService means that the Node is cordoned, and that the machine may be turned off. It is also a reason of Ready.
	OutOfService = "OutOfService"
	// LeavingService means that the Node is being drained.
	LeavingService = "LeavingService"
	// ReturningToService means that the Node stays cordoned until the machine is ready and up to date.
	ReturningToService = "ReturningToService"
)

// Problem reasons (TalosCluster and topology). An entry of status.problems can also have the reason of any condition.
const (
	// Stalled means that work has made no progress for 30 minutes, or that no queued work has started for five minutes.
	Stalled = "Stalled"
	// NotReconciled means that the latest spec has not been reconciled yet.
	NotReconciled = "NotReconciled"
	// ProviderSilent means that ichorctl cannot confirm that the provider is running. The provider never publishes this reason.
	ProviderSilent = "ProviderSilent"
)

// Removable reasons (TalosMachine). These reasons appear when the condition is True, and on a Removal condition that is not blocked.
const (
	// Removable means that every guard would currently allow the removal.
	Removable = "Removable"
	// NothingToUndo means that the machine was never approved, so its removal requires no cleanup.
	NothingToUndo = "NothingToUndo"
	// Teardown means that the whole cluster is being torn down, so the quorum guards do not apply.
	Teardown = "Teardown"
)

// Removal reasons (TalosCluster). These reasons explain why a teardown is waiting.
const (
	// AwaitingMachines means that machines of the cluster are still being removed.
	AwaitingMachines = "AwaitingMachines"
	// PKIMissing means that the cluster still has machines, but the PKI that is needed to connect to them is missing.
	PKIMissing = "PKIMissing"
)

// Admission denial reasons. These reasons appear in kubectl errors and in the Synced condition of a topology. MachineNotAllowed is also a
// reason of ConfigApplied.
const (
	// MayNotApprove means that the request approves a machine or changes the identity of an approved machine, and that the user lacks the
	// RBAC verb approve on talosmachines in its namespace. For a TalosMachineClass, the user lacks that verb on talosmachineclasses.
	MayNotApprove = "MayNotApprove"
	// ApprovalNotDeclared means that a topology change would transfer an approval to a machine that the topology does not approve,
	// or to a maintenanceAddress that another writer has set.
	ApprovalNotDeclared = "ApprovalNotDeclared"
	// ApprovalComposed means that a Composition would approve a machine or a class. The webhook cannot determine which user is responsible
	// for the approval.
	ApprovalComposed = "ApprovalComposed"
	// MachineNotAllowed means that the machinePolicy of a ClusterProviderConfig does not allow the machine. The provider does not configure
	// it.
	MachineNotAllowed = "MachineNotAllowed"
)
