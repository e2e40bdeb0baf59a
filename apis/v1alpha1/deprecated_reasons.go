package v1alpha1

import (
	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"

	"github.com/maesh/provider-ichor/apis/reasons"
)

// These constants are aliases of the condition reasons that v0.0.1 exported from this package.
//
// Deprecated: Use the constants of package github.com/maesh/provider-ichor/apis/reasons.
const (
	ReasonStableControlPlaneCount xpv2.ConditionReason = reasons.StableControlPlaneCount
	ReasonEvenControlPlaneCount   xpv2.ConditionReason = reasons.EvenControlPlaneCount
	ReasonEtcdAllHealthy          xpv2.ConditionReason = reasons.EtcdAllHealthy
	ReasonEtcdDegraded            xpv2.ConditionReason = reasons.EtcdDegraded
	ReasonQuorumLost              xpv2.ConditionReason = reasons.QuorumLost
	ReasonEtcdNotBootstrapped     xpv2.ConditionReason = reasons.EtcdNotBootstrapped
	ReasonEtcdUnknown             xpv2.ConditionReason = reasons.EtcdUnknown
	ReasonAwaitingControlPlanes   xpv2.ConditionReason = reasons.AwaitingControlPlanes
	ReasonBootstrapping           xpv2.ConditionReason = reasons.Bootstrapping
	ReasonAwaitingApproval        xpv2.ConditionReason = reasons.AwaitingApproval
	ReasonAwaitingCluster         xpv2.ConditionReason = reasons.AwaitingCluster
	ReasonBooting                 xpv2.ConditionReason = reasons.Booting
	ReasonAwaitingMembers         xpv2.ConditionReason = reasons.AwaitingMembers
	ReasonAPIUnavailable          xpv2.ConditionReason = reasons.APIUnavailable
	ReasonAnswering               xpv2.ConditionReason = reasons.Answering
	ReasonMaintenance             xpv2.ConditionReason = reasons.Maintenance
	ReasonUnreachable             xpv2.ConditionReason = reasons.Unreachable
	ReasonForeignCluster          xpv2.ConditionReason = reasons.ForeignCluster
	ReasonIdentityMismatch        xpv2.ConditionReason = reasons.IdentityMismatch
	ReasonDuplicateUUID           xpv2.ConditionReason = reasons.DuplicateUUID
	ReasonFingerprintMismatch     xpv2.ConditionReason = reasons.FingerprintMismatch
	ReasonClockSkew               xpv2.ConditionReason = reasons.ClockSkew
	ReasonInSync                  xpv2.ConditionReason = reasons.InSync
	ReasonDrifted                 xpv2.ConditionReason = reasons.Drifted
	ReasonStaged                  xpv2.ConditionReason = reasons.Staged
	ReasonNeedsReboot             xpv2.ConditionReason = reasons.NeedsReboot
	ReasonConfigUnknown           xpv2.ConditionReason = reasons.ConfigUnknown
	ReasonLastKnown               xpv2.ConditionReason = reasons.LastKnown
	ReasonConfigRejected          xpv2.ConditionReason = reasons.ConfigRejected
	ReasonNotApplied              xpv2.ConditionReason = reasons.NotApplied
	ReasonRebooting               xpv2.ConditionReason = reasons.Rebooting
	ReasonRemovable               xpv2.ConditionReason = reasons.Removable
	ReasonNothingToUndo           xpv2.ConditionReason = reasons.NothingToUndo
	ReasonTeardown                xpv2.ConditionReason = reasons.Teardown
	ReasonAwaitingMachines        xpv2.ConditionReason = reasons.AwaitingMachines
	ReasonPKIMissing              xpv2.ConditionReason = reasons.PKIMissing
	ReasonStepRecord              xpv2.ConditionReason = reasons.Record
	ReasonStepCordon              xpv2.ConditionReason = reasons.Cordon
	ReasonStepDrain               xpv2.ConditionReason = reasons.Drain
	ReasonStepMoveLeadership      xpv2.ConditionReason = reasons.MoveLeadership
	ReasonStepLeaveEtcd           xpv2.ConditionReason = reasons.LeaveEtcd
	ReasonStepRemoveMember        xpv2.ConditionReason = reasons.RemoveMember
	ReasonStepReset               xpv2.ConditionReason = reasons.Reset
	ReasonStepDeleteNode          xpv2.ConditionReason = reasons.DeleteNode
	ReasonStepRelease             xpv2.ConditionReason = reasons.Release
	ReasonRemoved                 xpv2.ConditionReason = reasons.Removed
	ReasonClusterTransitioning    xpv2.ConditionReason = reasons.ClusterTransitioning
	ReasonWaitingForLock          xpv2.ConditionReason = reasons.WaitingForLock
	ReasonNamespaceTerminating    xpv2.ConditionReason = reasons.NamespaceTerminating
	ReasonDrainBlocked            xpv2.ConditionReason = reasons.DrainBlocked
	ReasonOutcomeUnknown          xpv2.ConditionReason = reasons.OutcomeUnknown
	ReasonWaitingForVolumes       xpv2.ConditionReason = reasons.WaitingForVolumes
	ReasonHeld                    xpv2.ConditionReason = reasons.Held
	ReasonWaitingForAbsence       xpv2.ConditionReason = reasons.WaitingForAbsence
	ReasonMachineBusy             xpv2.ConditionReason = reasons.MachineBusy
	ReasonWaitingForReset         xpv2.ConditionReason = reasons.WaitingForReset
	ReasonMachineUnreachable      xpv2.ConditionReason = reasons.MachineUnreachable
	ReasonDiskNotWiped            xpv2.ConditionReason = reasons.DiskNotWiped
	ReasonNodeUnknown             xpv2.ConditionReason = reasons.NodeUnknown
	ReasonAwaitingWorkers         xpv2.ConditionReason = reasons.AwaitingWorkers
	ReasonAwaitingOtherMachines   xpv2.ConditionReason = reasons.AwaitingOtherMachines
	ReasonNotAllowed              xpv2.ConditionReason = reasons.NotAllowed
	ReasonLastControlPlane        xpv2.ConditionReason = reasons.LastControlPlane
	ReasonQuorumWouldBreak        xpv2.ConditionReason = reasons.QuorumWouldBreak
	ReasonBelowDeclaredCount      xpv2.ConditionReason = reasons.BelowDeclaredCount
	ReasonUnknownCount            xpv2.ConditionReason = reasons.UnknownCount
	ReasonLearnerPresent          xpv2.ConditionReason = reasons.LearnerPresent
	ReasonMemberUnmapped          xpv2.ConditionReason = reasons.MemberUnmapped
	ReasonMembersDisagree         xpv2.ConditionReason = reasons.MembersDisagree
	ReasonOtherMemberUnhealthy    xpv2.ConditionReason = reasons.OtherMemberUnhealthy
	ReasonOtherMachineCordoned    xpv2.ConditionReason = reasons.OtherMachineCordoned
	ReasonEtcdAlarm               xpv2.ConditionReason = reasons.EtcdAlarm
	ReasonNoLeader                xpv2.ConditionReason = reasons.NoLeader
	ReasonUnknownMembers          xpv2.ConditionReason = reasons.UnknownMembers
	ReasonUnknownAlarms           xpv2.ConditionReason = reasons.UnknownAlarms
	ReasonUnknownIdentity         xpv2.ConditionReason = reasons.UnknownIdentity
	ReasonDuplicateMachine        xpv2.ConditionReason = reasons.DuplicateMachine
)
