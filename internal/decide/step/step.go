// Package step is the one vocabulary in which decisions about a disturbance are told, whatever it is for, and the steps that several
// verbs take. It must never know a verb.
package step

import (
	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/guard"
)

// A Step is one thing that is done to a machine. Its name is stable: permits and conditions carry it.
type Step string

// Steps, in the order in which verbs take them.
const (
	// Record writes down what the world cannot tell any more after the next steps: Act.Record.
	Record Step = reasons.Record
	// Begin a change for which the machine is drained before it is given it: it is written down.
	Begin Step = "Begin"
	// Try has the machine take the declared configuration on at once, without a reboot. It goes back by itself unless that is kept.
	Try Step = "Try"
	// Confirm the declared configuration, with which the machine works: it keeps it.
	Confirm Step = "Confirm"
	// TakeBack what the machine tries, since something else is declared by now.
	TakeBack Step = "TakeBack"
	// Discard removes the record of a Talos upgrade that was withdrawn before the machine booted it.
	Discard Step = "Discard"
	// GiveUp a change with which the machine did not work: it is written down.
	GiveUp Step = "GiveUp"
	// Stage writes the declared configuration to disk, for the next boot.
	Stage Step = "Stage"
	// InstallTalos has the machine install another version of Talos beside the one that it runs, for its next boot.
	InstallTalos Step = "InstallTalos"
	// UpgradeTalos has the machine install another version of Talos and reboot into it, in one call. Old versions have no other way.
	UpgradeTalos Step = "UpgradeTalos"
	// Postpone a change for which the machine cannot be drained: it is written down, and others have their turn first.
	Postpone Step = "Postpone"
	// Cordon the machine's Node.
	Cordon Step = reasons.Cordon
	// Drain the machine's Node.
	Drain Step = reasons.Drain
	// MoveLeadership of etcd to another member.
	MoveLeadership Step = reasons.MoveLeadership
	// LeaveEtcd has the machine take its own member out of etcd: Act.Member.
	LeaveEtcd Step = reasons.LeaveEtcd
	// RemoveMember has another control plane take the member out of etcd: Act.Member.
	RemoveMember Step = reasons.RemoveMember
	// RemoveLostMember is RemoveMember for a blank machine that is to join again.
	RemoveLostMember Step = "RemoveLostMember"
	// Install gives a blank machine its configuration.
	Install Step = "Install"
	// Bootstrap begins the etcd of the cluster on the machine.
	Bootstrap Step = "Bootstrap"
	// Note in which boot the machine is, before it is taken down for an operation.
	Note Step = "Note"
	// Reboot the machine.
	Reboot Step = "Reboot"
	// Defragment has the machine's member of etcd give back the disk space that it does not use.
	Defragment Step = "Defragment"
	// Rotate writes down what all machines have to know next of another authority.
	Rotate Step = "Rotate"
	// WipeData wipes what etcd and pods keep on the machine. Its configuration stays.
	WipeData Step = "WipeData"
	// Recover has the machine begin a new etcd with a snapshot.
	Recover Step = "Recover"
	// Snapshot keeps what etcd has somewhere else.
	Snapshot Step = "Snapshot"
	// Rollback has the machine boot the Talos that it ran before the last upgrade.
	Rollback Step = "Rollback"
	// Shutdown turns the machine off.
	Shutdown Step = "Shutdown"
	// Uncordon the machine's Node, if the cordon is ours.
	Uncordon Step = "Uncordon"
	// UpdateNode sets the declared labels and taints that the machine may not set on its Node itself.
	UpdateNode Step = "UpdateNode"
	// SyncManifests brings what the machine, a control plane, carries for Kubernetes up to date there.
	SyncManifests Step = "SyncManifests"
	// Reset wipes the machine.
	Reset Step = reasons.Reset
	// DeleteNode deletes the machine's Node.
	DeleteNode Step = reasons.DeleteNode
	// Release ends a removal: lock and finalizer may go.
	Release Step = reasons.Release
)

// A Decision is one of Act, Wait, Refuse and Done.
//
//sumtype:decl
type Decision interface{ decision() }

// Act says to carry out one step.
type Act struct {
	Step Step
	// Machine that it is done to.
	Machine facts.MachineID
	Permit  Permit
	// Message says what is done, and why where that is not plain.
	Message string
	// Record to write, of a Record.
	Record facts.Record
	// Member to take out, of a LeaveEtcd, RemoveMember or RemoveLostMember.
	Member facts.MemberID
	// NodeBefore is the baseline for the health check after a change. A step that records the change also records the baseline.
	NodeBefore facts.Readiness
	// Irreversible is true once there is only forward, this step included.
	Irreversible bool
	// Free is true if the step disturbs nobody, so that it waits for no lock.
	Free bool
	// Final is true for the last step of a workflow. It needs no access to the cluster, and the lock is released after it.
	Final bool
}

// Wait says that nothing can be done now, for what is waited, and what a person can do.
type Wait struct {
	Reason       reasons.Reason
	Message      string
	Irreversible bool
	// Lock says what becomes of the lock meanwhile.
	Lock Lock
	// Next is true if only a few go first. Whoever is done wakes the next one, but may do so before that one has begun to wait.
	Next bool
}

// Refuse says that a guard does not let the disturbance go on.
type Refuse struct {
	Refusal      *guard.Refusal
	Irreversible bool
	// Lock says what becomes of the lock meanwhile.
	Lock Lock
}

// Done says that nothing is left to do.
type Done struct{}

func (Act) decision()    {}
func (Wait) decision()   {}
func (Refuse) decision() {}
func (Done) decision()   {}

// A Lock says what becomes of the lock of the cluster while a disturbance waits, or is refused.
type Lock int

const (
	// Keep it: something was begun that no other disturbance may meet.
	Keep Lock = 1 + iota
	// GiveBack the lock: nothing was begun, and others may be what is waited for.
	GiveBack
	// Undo what was begun, and give the lock back then.
	Undo
	// Lend the lock to others although there is only forward: what was begun endangers nobody, and is written down.
	Lend
)

// First returns the first decision of a list of steps. Each step is nil once the facts show that it is done or not needed; First is
// nil if all are.
func First(steps ...func() Decision) Decision {
	for _, next := range steps {
		if d := next(); d != nil {
			return d
		}
	}
	return nil
}
