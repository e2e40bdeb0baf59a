package reasons

// Planned reasons (TalosOperation). If the condition is False, the reason identifies the guard or wait that blocks the operation, and the
// message gives the next step.
const (
	// PlanReady means that the operation can start.
	PlanReady = "PlanReady"
	// NoTargets means that the operation names machines that are not in the cluster, or selects no machines.
	NoTargets = "NoTargets"
	// RemoveInstead means that the operation would reset a control plane node. Remove the machine instead.
	RemoveInstead = "RemoveInstead"
	// NotBlank means that a machine to reinstall is not in maintenance mode.
	NotBlank = "NotBlank"
	// NothingToRollBack means that the previous Talos version of a machine is unknown or is not the target version, or that a change to the
	// machine is still being verified.
	NothingToRollBack = "NothingToRollBack"
	// NotPausedYet means that the cluster rollout is not paused, so a machine would be upgraded again immediately after its rollback.
	NotPausedYet = "NotPausedYet"
	// EtcdTooNew means that the etcd version in the previous Talos version cannot read the current etcd data.
	EtcdTooNew = "EtcdTooNew"
	// FormTooNew means that the previous Talos version cannot read the configuration form or a setting of a machine.
	FormTooNew = "FormTooNew"
	// KubernetesTooNew means that the previous Talos version does not support the Kubernetes version of the cluster.
	KubernetesTooNew = "KubernetesTooNew"
	// MachineReadOnly means that a TalosMachine is paused, or that its management policies do not allow the change.
	MachineReadOnly = "MachineReadOnly"
	// OperationUnfinished means that another operation of the cluster is not finished. The message names it.
	OperationUnfinished = "OperationUnfinished"
)

// etcd restore reasons (TalosOperation). These reasons report the progress of an EtcdRestore operation, or why it is blocked.
const (
	// SnapshotAmbiguous means that a restore names no snapshot, and that it is unknown which one has the most recent data.
	SnapshotAmbiguous = "SnapshotAmbiguous"
	// SnapshotUnusable means that the snapshot is missing or corrupt, belongs to another cluster, or cannot be decrypted.
	SnapshotUnusable = "SnapshotUnusable"
	// NotConfirmed means that an operation which destroys data waits until you set spec.confirm.
	NotConfirmed = "NotConfirmed"
	// NotCancelable means that a CA rotation is past phase Accept, so it can be neither canceled nor deleted.
	NotCancelable = "NotCancelable"
	// NotAcknowledged means that spec.restore.clusterID does not match the ID of the cluster.
	NotAcknowledged = "NotAcknowledged"
	// EtcdServes means that etcd has quorum, and that the operation names no snapshot or names the snapshot that was already restored.
	EtcdServes = "EtcdServes"
	// MachineAnswers means that a machine in spec.restore.lost is reachable.
	MachineAnswers = "MachineAnswers"
	// RestoringEtcd means that the restore is waiting for a machine or for etcd.
	RestoringEtcd = "RestoringEtcd"
	// SavingEtcdData means that the restore is copying the etcd data of a control plane node to the snapshot store before it wipes that
	// node.
	SavingEtcdData = "SavingEtcdData"
	// RestoreFailed means that etcd failed to start from the snapshot.
	RestoreFailed = "RestoreFailed"
)

// CA rotation reasons (TalosOperation). These reasons report the progress of a RotateCA operation, or why it is blocked.
const (
	// NotOffered means that Talos does not support the request: it cannot replace the etcd CA.
	NotOffered = "NotOffered"
	// CredentialsGiven means that the provider uses a talosconfig from a Secret, and would lose access when the Talos CA is replaced.
	CredentialsGiven = "CredentialsGiven"
	// NotRolledOut means that a machine does not run the desired configuration, or does not allow updates.
	NotRolledOut = "NotRolledOut"
	// RotatingCA means that the current rotation phase is being rolled out to the machines.
	RotatingCA = "RotatingCA"
)

// Paused reasons (TalosOperation). The condition can also have the reason ClusterTransitioning from the Removal condition. In that case,
// the operation holds no lock and resumes automatically.
const (
	// PausedByUser means that spec.paused is true. The provider reverts its changes, such as a cordon, on machines that it has not disrupted
	// yet.
	PausedByUser = "PausedByUser"
	// LockHeld means that another disruption holds the cluster lock. The operation resumes automatically when the lock is released.
	LockHeld = "LockHeld"
	// StepFailed means that a step failed on a machine. The provider retries the step automatically.
	StepFailed = "StepFailed"
	// ShuttingDown means that the provider was stopped during the operation. The operation resumes automatically when the provider restarts.
	ShuttingDown = "ShuttingDown"
	// NotPaused means that the operation is not blocked.
	NotPaused = "NotPaused"
)

// Succeeded and Ready reasons (TalosOperation).
const (
	// OperationSucceeded means that the operation completed on every target.
	OperationSucceeded = "OperationSucceeded"
	// OperationCancelled means that a user canceled the operation. Machines that were already finished are not reverted.
	OperationCancelled = "OperationCancelled"
	// OperationFailed means that the operation could not be completed. The message gives the cause and explains how to retry.
	OperationFailed = "OperationFailed"
	// OperationRejected means that the operation can never start. The message gives the cause and an alternative.
	OperationRejected = "OperationRejected"
	// OperationRunning means that the operation is not finished.
	OperationRunning = "OperationRunning"
)
