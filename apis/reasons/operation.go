package reasons

// Reasons of Planned of a TalosOperation. Where it is False, the reason is that of the guard or of the wait which keeps the operation from
// beginning, and the message holds the way out.
const (
	// PlanReady means that nothing keeps the operation from beginning.
	PlanReady = "PlanReady"
	// NoTargets means that the operation names machines that the cluster does not have, or selects none.
	NoTargets = "NoTargets"
	// RemoveInstead means that control planes are not reset, but removed.
	RemoveInstead = "RemoveInstead"
	// NotBlank means that a machine that is to be installed again runs.
	NotBlank = "NotBlank"
	// NothingToRollBack means that it is not known which Talos a machine ran before the last upgrade, or that it is still to show that it
	// works with a change.
	NothingToRollBack = "NothingToRollBack"
	// NotPausedYet means that a machine which is rolled back would be upgraded again at once.
	NotPausedYet = "NotPausedYet"
	// EtcdTooNew means that the etcd of the earlier Talos cannot read what the newer one has written.
	EtcdTooNew = "EtcdTooNew"
	// KubernetesTooNew means that the earlier Talos does not run the Kubernetes of the cluster.
	KubernetesTooNew = "KubernetesTooNew"
	// MachineReadOnly means that a TalosMachine is paused, or that its management policies do not allow the change.
	MachineReadOnly = "MachineReadOnly"
	// OperationUnfinished means that another operation of the cluster is not finished. The message names it.
	OperationUnfinished = "OperationUnfinished"
)

// Reasons that keep a restore of etcd from beginning, or from going on.
const (
	// NotAcknowledged means that the ID of the cluster in the operation is another one.
	NotAcknowledged = "NotAcknowledged"
	// EtcdServes means that etcd has its quorum, and nobody has named a snapshot to go back to.
	EtcdServes = "EtcdServes"
	// MachineAnswers means that a machine which is said to be lost answers.
	MachineAnswers = "MachineAnswers"
	// NotOffered means that Talos cannot do it.
	NotOffered = "NotOffered"
	// CredentialsGiven means that the provider would lock itself out.
	CredentialsGiven = "CredentialsGiven"
	// NotRolledOut means that a machine does not run what is declared.
	NotRolledOut = "NotRolledOut"
	// RotatingCA means that machines take on what they have to know of another authority.
	RotatingCA = "RotatingCA"
	// RestoringEtcd means that a machine, or etcd, is on its way.
	RestoringEtcd = "RestoringEtcd"
	// SavingEtcdData means that the restore copies the etcd data of a control plane to the snapshot store before it wipes that machine.
	SavingEtcdData = "SavingEtcdData"
	// RestoreFailed means that etcd does not begin with the snapshot.
	RestoreFailed = "RestoreFailed"
)

// Reasons of Paused of a TalosOperation. ClusterTransitioning, of Removal, is one of them, too: the operation holds nothing then, and
// resumes by itself.
const (
	// PausedByUser means that spec.paused is true. What was done to a machine that did not have its turn yet is undone.
	PausedByUser = "PausedByUser"
	// LockHeld means that another disruption of the cluster has its lock. The operation goes on by itself when that is over.
	LockHeld = "LockHeld"
	// StepFailed means that a machine does not take a step. The step is tried again by itself.
	StepFailed = "StepFailed"
	// ShuttingDown means that the provider was stopped in the midst of the operation. It goes on by itself when the provider runs again.
	ShuttingDown = "ShuttingDown"
	// NotPaused means that nothing keeps the operation from going on.
	NotPaused = "NotPaused"
)

// Reasons of Succeeded of a TalosOperation, and of its Ready.
const (
	// OperationSucceeded means that every machine had its turn and works.
	OperationSucceeded = "OperationSucceeded"
	// OperationCancelled means that a person called the operation off. Machines that had their turn before stay as they are.
	OperationCancelled = "OperationCancelled"
	// OperationFailed means that the operation could not be brought to its end. The message says why, and how to try it again.
	OperationFailed = "OperationFailed"
	// OperationRejected means that the operation can never begin. The message says why, and what to ask for instead.
	OperationRejected = "OperationRejected"
	// OperationRunning means that the operation is not finished.
	OperationRunning = "OperationRunning"
)
