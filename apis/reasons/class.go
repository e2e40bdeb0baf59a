package reasons

import "slices"

// A Class describes how a reason affects the state of a cluster. A higher class is more severe.
type Class int

const (
	// Settled needs no work.
	Settled Class = 1 + iota
	// Queued is work that starts when other work has advanced.
	Queued
	// Advancing is work in progress.
	Advancing
	// Waiting is work that resumes without the user.
	Waiting
	// Delayed is normal for a short time, or while other work advances. After that, it needs the user.
	Delayed
	// Unstable is a failure, unless it ends soon.
	Unstable
	// Paused is work that a user has stopped.
	Paused
	// Blocked is work that needs the user.
	Blocked
	// Failed is a failure, unless requested work explains it.
	Failed
)

// classes lists each reason once. The literals are the reasons of Crossplane and of the topology API.
var classes = map[Class][]string{
	Settled: {
		StableControlPlaneCount, ProviderInside, ProviderOutside, SnapshotCurrent, NoSnapshotStore, NoSnapshot, PKINotSaved, WorkDone,
		EtcdAllHealthy, AllUpdated, Answering, Maintenance, InSync, LastKnown, Removable, NothingToUndo, OutOfService, PlanReady,
		NotPaused, OperationSucceeded, OperationCancelled, OperationFailed, OperationRejected, "Available", "ReconcileSuccess",
		"Valid", "SpecMatches", "AllReady", "AllUpToDate", "AllListed", "Running", "NothingToRemove", "Protected", "Protecting",
		"NothingToProtect", "MachinesOrphaned", "Allowed", AddonsFinished,
	},
	Advancing: {
		Bootstrapping, Booting, PreparingRemoval, RemovalResumed, UpdatingManifests, Verifying, Drifted, Staged, NeedsReboot,
		Upgrading, Rebooting, WaitingForSnapshot, WaitingForReboot, WaitingForMachine, LeavingService, NotReconciled, Teardown, Record,
		Cordon, Drain, MoveVirtualIP, MoveLeadership, LeaveEtcd, RemoveMember, Reboot, Reset, DeleteNode, DeleteClaims, Release, Removed,
		OutcomeUnknown, WaitingForAbsence, MachineBusy, WaitingForReset, RestoringEtcd, SavingEtcdData, OperationRunning, "Creating",
		"Deleting", "SpecDiffers", "Provisioning", "Allowing", AddonInstalling,
	},
	Queued: {
		MemberJoining, EtcdNotBootstrapped, RollingOut, WaitingForTurn, AwaitingReplacement, NotApplied, ReturningToService,
		AwaitingMachines, ClusterTransitioning, WaitingForLock, Prepared, WaitingForCapacity, AwaitingWorkers, AwaitingOtherMachines,
		OperationUnfinished, RotatingCA, LockHeld, ShuttingDown, "NotObserved", "NotReady", "Behind", "Removing", "AwaitingRemoval",
		"AwaitingAdditions", "AwaitingVerdict", AddonPending,
	},
	Waiting: {
		OutsideWindow, CheckUnmet, Held, DrainBlocked, WaitingForVolumes, WaitingForWorkloads, "Replacing", "AwaitingTeardown",
		AwaitingPredecessor,
	},
	Delayed: {
		EvenControlPlaneCount, BackupUnknown, AwaitingControlPlanes, AwaitingApproval, AwaitingCluster, MembershipUnknown,
		WaitingForCNI, ConfigUnknown, ImageUnavailable, WaitingForAPIServer, MachineUnreachable, NodeUnknown, QuorumWouldBreak,
		BelowDeclaredCount, UnknownCount, LearnerPresent, MemberUnmapped, MembersDisagree, OtherMemberUnhealthy, OtherMachineCordoned,
		NoLeader, UnknownMembers, UnknownAlarms, UnknownIdentity, VolumesUnknown, NotRolledOut, StepFailed, "ReconcileError",
		"AwaitingEndpoint", "TooFewListed", AddonSourceMissing, PromotionBlocked, ProxyFailed,
	},
	Paused: {
		RolloutPaused, PausedByUser, MachineReadOnly, "ReconcilePaused",
	},
	Blocked: {
		SnapshotsExist, ReturnedUnwiped, InstallStalled, ForeignCluster, DuplicateUUID, FingerprintMismatch, Reverted, RolloutStopped,
		ConfigRejected, KeyNotEnrolled, VersionDiffers, RolledBack, Stalled, ProviderSilent, MayNotApprove, ApprovalNotDeclared,
		ApprovalComposed, MachineNotAllowed, NamespaceTerminating, DiskNotWiped, KeptOut, NotAllowed, LastControlPlane,
		VolumeNotListed, VolumeNotFound, LocalVolumes, DuplicateMachine, SelfManaged, LastProviderNode, NoTargets, RemoveInstead,
		NotBlank, NothingToRollBack, NotPausedYet, EtcdTooNew, FormTooNew, KubernetesTooNew, SnapshotAmbiguous, SnapshotUnusable,
		NotConfirmed, AddonInvalid, AddonRefused, AddonNotReady,
		NotCancelable, NotAcknowledged, EtcdServes, MachineAnswers, RestoreFailed, NotOffered, CredentialsGiven, "Invalid",
		"UpdateFailed", "InventoryUnknown", "KeptUnlisted", "ClassNotFound", "ClassNotAllowed", "TemplateInvalid", "LimitReached",
		"VMFailed", "NoAddress", "AddressConflict", "VMKept", "BelowCount", "Refused", PathBlocked, UnsupportedVersion,
	},
	Unstable: {
		WorkFailed, EtcdDegraded, EtcdUnknown, AwaitingMembers, APIUnavailable, "Unavailable", "AddressLost",
	},
	Failed: {
		SnapshotStale, QuorumLost, EtcdSplit, EtcdAlarm, DiskLost, Unreachable, IdentityMismatch, ClockSkew, LastKeyFailed, PKIMissing,
		"IdentityChanged", "VMDeleted", "RepairStopped",
	},
}

var classOf = func() map[string]Class {
	all := map[string]Class{}
	for class, reasons := range classes {
		for _, r := range reasons {
			all[r] = class
		}
	}
	return all
}()

// ClassOf returns the class of a reason. An unknown reason is Blocked, so that it causes a false alarm instead of being missed.
func ClassOf[R ~string](reason R) Class {
	if class, ok := classOf[string(reason)]; ok {
		return class
	}
	if reason == "" {
		return Settled
	}
	return Blocked
}

// Reasons returns the reasons of a class, sorted.
func (c Class) Reasons() []string { return slices.Sorted(slices.Values(classes[c])) }

// IsProgress reports whether work is advancing or queued.
func (c Class) IsProgress() bool { return c == Advancing || c == Queued }
