// Package step defines the decision types that all disruption workflows return, and the steps that several workflows share. It must never
// depend on a specific workflow.
package step

import (
	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/guard"
)

// A Step is a single action on a machine. Step names are stable, because permits and conditions contain them.
type Step string

// Steps, in the order in which workflows execute them.
const (
	// Record persists Act.Record, which holds state that cannot be observed after the following steps.
	Record Step = reasons.Record
	// Begin records the start of a change that requires a drain before it is applied.
	Begin Step = "Begin"
	// Try applies the desired configuration in try mode, without a reboot. Talos reverts it automatically unless it is confirmed.
	Try Step = "Try"
	// Confirm makes the desired configuration permanent after the machine has passed its health checks.
	Confirm Step = "Confirm"
	// Revert cancels a configuration that is in try mode, because the desired configuration has changed.
	Revert Step = "TakeBack"
	// Discard removes the record of a Talos upgrade that was withdrawn before the machine booted it.
	Discard Step = "Discard"
	// RecordFailure records that the machine failed its health checks after a change.
	RecordFailure Step = "GiveUp"
	// RecordKeys records the boot in which the running disk encryption keys are active.
	RecordKeys Step = "RecordKeys"
	// RecordEnrollment records a boot in which Talos has attempted to enroll those keys.
	RecordEnrollment Step = "RecordEnrollment"
	// Stage writes the declared configuration to disk, for the next boot.
	Stage Step = "Stage"
	// InstallTalos installs another Talos version next to the running one, for the next boot.
	InstallTalos Step = "InstallTalos"
	// UpgradeTalos installs another Talos version and reboots into it in one call. Older Talos versions support only this method.
	UpgradeTalos Step = "UpgradeTalos"
	// Postpone records that a change is postponed because the machine cannot be drained. Other machines are updated first.
	Postpone Step = "Postpone"
	// Cordon marks the machine's Node unschedulable.
	Cordon Step = reasons.Cordon
	// Drain evicts the pods from the machine's Node.
	Drain Step = reasons.Drain
	// MoveVirtualIP persists Act.Record, and makes the machine release its virtual IPs.
	MoveVirtualIP Step = reasons.MoveVirtualIP
	// MoveLeadership transfers etcd leadership to another member.
	MoveLeadership Step = reasons.MoveLeadership
	// LeaveEtcd makes the machine remove its own member, Act.Member, from etcd.
	LeaveEtcd Step = reasons.LeaveEtcd
	// RemoveMember removes Act.Member from etcd through another control plane.
	RemoveMember Step = reasons.RemoveMember
	// RemoveLostMember is like RemoveMember, for a machine that lost its disk and will rejoin.
	RemoveLostMember Step = "RemoveLostMember"
	// Install applies the configuration to a machine in maintenance mode.
	Install Step = "Install"
	// Bootstrap bootstraps etcd on the machine.
	Bootstrap Step = "Bootstrap"
	// RecordBoot records the boot ID of the machine before an operation reboots it or shuts it down.
	RecordBoot Step = "Note"
	// Reboot restarts the machine.
	Reboot Step = reasons.Reboot
	// Defragment releases the unused disk space of the machine's etcd member.
	Defragment Step = "Defragment"
	// Rotate records the next phase of a CA rotation for all machines.
	Rotate Step = "Rotate"
	// WipeData wipes the etcd and pod data on the machine, and keeps its configuration.
	WipeData Step = "WipeData"
	// Recover bootstraps a new etcd cluster from a snapshot on the machine.
	Recover Step = "Recover"
	// Snapshot saves an etcd snapshot outside the cluster.
	Snapshot Step = "Snapshot"
	// Rollback boots the Talos version that the machine ran before the last upgrade.
	Rollback Step = "Rollback"
	// Shutdown powers off the machine.
	Shutdown Step = "Shutdown"
	// Uncordon marks the machine's Node schedulable if the provider cordoned it.
	Uncordon Step = "Uncordon"
	// TakeOut cordons the machine's Node until the machine returns to service.
	TakeOut Step = "TakeOut"
	// UpdateNode sets the desired labels and taints that the machine is not allowed to set on its own Node.
	UpdateNode Step = "UpdateNode"
	// RestartPod deletes the pod Act.Pod, which its DaemonSet then creates again.
	RestartPod Step = "RestartPod"
	// SyncManifests applies the Kubernetes manifests of a control plane to the workload cluster.
	SyncManifests Step = "SyncManifests"
	// Reset wipes the machine.
	Reset Step = reasons.Reset
	// DeleteNode deletes the machine's Node, or else its former Node Act.Node.
	DeleteNode Step = reasons.DeleteNode
	// DeleteRestoredNode deletes the Node Act.Node, which a snapshot has restored although its machine was removed.
	DeleteRestoredNode Step = "DeleteRestoredNode"
	// DeleteClaims deletes the claims of Act.Volumes, whose data was on the removed machine.
	DeleteClaims Step = reasons.DeleteClaims
	// Release completes a removal, so that the lock can be released and the finalizer removed.
	Release Step = reasons.Release
)

// A Decision is one of Act, Wait, Refuse and Done.
//
//sumtype:decl
type Decision interface{ decision() }

// Act is a decision to execute one step.
type Act struct {
	Step Step
	// Machine is the target of the step.
	Machine facts.MachineID
	Permit  Permit
	// Message describes the step, including the reason if it is not obvious.
	Message string
	// Record is the record that a Record or MoveVirtualIP step persists.
	Record facts.Record
	// Member is the etcd member that a LeaveEtcd, RemoveMember or RemoveLostMember step removes.
	Member facts.MemberID
	// Node is the name of the Node that a DeleteNode or DeleteRestoredNode step deletes.
	Node string
	// Pod is the pod that a RestartPod step deletes, as namespace/name.
	Pod string
	// Volumes are those whose claims a DeleteClaims step deletes.
	Volumes []facts.LocalVolume
	// NodeBefore and WorkedBefore are the baseline for the health check after a change. A step that records the change records them too.
	NodeBefore   facts.Readiness
	WorkedBefore facts.Names
	// Blockers are the pods that a Postpone step records, and FailingPods are those that a Try step records.
	Blockers, FailingPods facts.Names
	// Reboot is the mode of a Reboot or UpgradeTalos step.
	Reboot RebootMode
	// Irreversible is true if this step is at or past the point of no return.
	Irreversible bool
	// Free is true if the step is not disruptive and therefore needs no lock.
	Free bool
	// Final is true for the last step of a workflow. It needs no access to the cluster, and the lock is released after it.
	Final bool
}

// A RebootMode is the way in which a machine restarts. With zero, it may skip the firmware.
type RebootMode int

const (
	// PowerCycle passes through the firmware.
	PowerCycle RebootMode = 1 + iota
	// Forced also skips the orderly shutdown. It is only for a machine without data.
	Forced
)

// PowerCycleIf returns PowerCycle or zero.
func PowerCycleIf(isNeeded bool) RebootMode {
	if isNeeded {
		return PowerCycle
	}
	return 0
}

// Wait is a decision to wait. Its message describes the awaited state and any action that a user can take.
type Wait struct {
	Reason       reasons.Reason
	Message      string
	Irreversible bool
	// Lock specifies how the cluster lock is handled during the wait.
	Lock Lock
	// Next is true if only a few machines are ahead. A machine that finishes enqueues the next one, which may not be waiting yet.
	Next bool
}

// Refuse is a decision that a guard blocks the disruption.
type Refuse struct {
	Refusal      *guard.Refusal
	Irreversible bool
	// Lock specifies how the cluster lock is handled during the refusal.
	Lock Lock
}

// Done is a decision that no steps remain.
type Done struct{}

func (Act) decision()    {}
func (Wait) decision()   {}
func (Refuse) decision() {}
func (Done) decision()   {}

// A Lock specifies how the cluster lock is handled while a disruption is waiting or refused.
type Lock int

const (
	// Keep retains the lock, because work is in progress that must not overlap with another disruption.
	Keep Lock = 1 + iota
	// ReleaseLock releases the lock, because no work has started and the wait may depend on another disruption.
	ReleaseLock
	// Undo reverts the work that has started, and then releases the lock.
	Undo
	// Lend releases the lock after the point of no return, because the remaining work is recorded and is safe to overlap with other
	// disruptions.
	Lend
)

// RefuseIf returns the decision for a refusal, or nil if there is none.
func RefuseIf(r *guard.Refusal) Decision {
	if r == nil {
		return nil
	}
	return Refuse{Refusal: r}
}

// First returns the first non-nil decision of the given steps, or nil. A step returns nil if the facts show that it is complete or
// unnecessary.
func First(steps ...func() Decision) Decision {
	for _, next := range steps {
		if d := next(); d != nil {
			return d
		}
	}
	return nil
}
