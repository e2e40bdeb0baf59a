// Package removal decides the next step in the removal of a machine, or why the removal is blocked. It must never keep state: progress is
// derived from the current facts, so an interrupted reconcile only delays a removal.
package removal

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/internal/decide/deleteguard"
	"github.com/maesh/provider-ichor/internal/decide/etcd"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/gate"
	"github.com/maesh/provider-ichor/internal/decide/guard"
	"github.com/maesh/provider-ichor/internal/decide/step"
)

// Next returns the next decision for the removal of machine t. It skips a step only if the facts show that the step is complete. The step
// sequences are in start, finish and teardown.
func Next(f facts.Cluster, t facts.MachineID) step.Decision {
	m, ok := f.Machine(t)
	switch {
	case !ok:
		return step.Refuse{Refusal: guard.Identity(f, t), Lock: step.ReleaseLock}
	case !m.Approved, m.Removed:
		return step.Done{}
	}
	r := newRemoval(f, m)
	return r.setLockAction(r.next())
}

func (r removal) next() step.Decision {
	if refusal := guard.Identity(r.Cluster, r.Machine.ID); refusal != nil {
		return refuse(refusal)
	}
	switch {
	case r.Cluster.Teardown:
		return r.teardown()
	case r.hasLeftEtcd():
		return r.finish()
	case r.Etcd.State == etcd.Unknown && r.isIrreversible():
		return refuse(guard.Leave(r.Cluster, r.Machine.ID))
	}
	return r.start()
}

// setLockAction marks whether a decision is past the point of no return, and sets how a wait or a refusal handles the cluster lock.
func (r removal) setLockAction(decided step.Decision) step.Decision {
	switch d := decided.(type) {
	case step.Act:
		d.Irreversible = d.Irreversible || r.isIrreversible()
		decided = d
	case step.Wait:
		d.Irreversible = r.isIrreversible()
		d.Lock = r.lockAction(d.Irreversible, step.Keep)
		decided = d
	case step.Refuse:
		d.Irreversible = r.isIrreversible()
		d.Lock = r.lockAction(d.Irreversible, step.Undo)
		decided = d
	case step.Done:
	}
	return decided
}

// lockAction returns how the lock is handled while the removal is blocked. Releasing it after work has started could allow the disruption
// of a second control plane. Before that, the lock is released, because the removal may be waiting for another disruption.
func (r removal) lockAction(irreversible bool, ifStarted step.Lock) step.Lock {
	node, known := r.Machine.Node.Get()
	switch {
	case r.canLendLock():
		return step.Lend
	case irreversible:
		return step.Keep
	case node.OwnCordon, r.Machine.Record != nil && (ifStarted == step.Undo || (!known && !r.Cluster.Teardown)):
		return ifStarted
	}
	return step.ReleaseLock
}

// canLendLock reports whether the lock is released even after the point of no return. There are three cases:
//   - A reset was sent to a worker, which is drained and has no etcd member.
//   - The machine cannot be wiped and is kept out of etcd, possibly indefinitely. It is already drained. If it rejoins etcd, the guards
//     of the next lock holder detect that.
//   - A teardown has interrupted the disruption of a control plane, which now waits for the workers. They need the lock.
//
// Any other control plane holds the lock until it is in maintenance mode. If a reset wipes its etcd data but not its configuration, it
// rejoins etcd automatically, which must not happen while another member is down.
func (r removal) canLendLock() bool {
	node, _ := r.Machine.Node.Get()
	isInterrupted := (r.Machine.Record != nil || node.OwnCordon) && len(r.awaitedWorkers()) > 0
	return r.Machine.IsKeptOut() || (r.isResetSent() && r.Machine.Role == facts.Worker) || isInterrupted
}

// Irreversible reports whether the removal of machine t is or may be past the point of no return: its member has left etcd, a reset was
// sent, or the state of its recorded member is unknown.
func Irreversible(f facts.Cluster, t facts.MachineID) bool {
	m, ok := f.Machine(t)
	return ok && newRemoval(f, m).isIrreversible()
}

// A removal holds the facts for the removal of one machine.
type removal struct {
	step.Target
	// resetNote explains why the machine is reset although it has not left etcd, or is empty.
	resetNote string
}

func newRemoval(f facts.Cluster, m facts.Machine) removal {
	f = guard.WithoutSuccessor(f, m.ID)
	m, _ = f.Machine(m.ID)
	r := removal{Target: step.NewTarget(f, m)}
	if r.hasUnstartedLearner() {
		r.resetNote = fmt.Sprintf(" (it re-added itself to etcd as member %x, which never started; that member is removed when the machine "+
			"is in maintenance mode)", uint64(r.Etcd.Member.ID))
	}
	return r
}

// hasLeftEtcd reports whether the facts confirm the point of no return: the recorded member has left etcd, or a reset is recorded and no
// voter lists a member of the machine. A machine that rejoins with a new member after a failed reset must pass the guards again.
func (r removal) hasLeftEtcd() bool {
	if r.Machine.Record == nil || (r.Machine.Record.Member == 0 && !r.Machine.Record.Reset) {
		return false
	}
	if r.Etcd.State == etcd.Vanishing {
		return r.Etcd.Member.ID == r.Machine.Record.Member
	}
	return r.isAbsent() || r.hasUnstartedLearner()
}

// hasUnstartedLearner reports whether the machine re-added itself to etcd after its member was removed, and the new learner has not
// started. It may never start, and removing it first would only make the machine retry indefinitely. The learner is not running and has
// no vote, so a reset is safe. It is removed after the machine is in maintenance mode.
func (r removal) hasUnstartedLearner() bool {
	if r.Machine.Record == nil || r.Machine.Record.Member == 0 || r.Machine.IsKeptOut() || r.Etcd.State != etcd.Listed || !r.Reachable ||
		r.isInMaintenance() {
		return false
	}
	e, running := r.Etcd.Member, slices.ContainsFunc(r.Cluster.Etcd.Views, func(v facts.View) bool { return v.Machine == r.Machine.ID })
	return e.Name == "" && e.Learner && e.ID != r.Machine.Record.Member && !running && !etcd.IsListed(r.Cluster, r.Machine.Record.Member)
}

// isIrreversible reports whether the removal is or may be past the point of no return.
func (r removal) isIrreversible() bool {
	unsure := r.Machine.Record != nil && r.Machine.Record.Member != 0 && r.Etcd.State == etcd.Unknown
	hasRejoined := r.Machine.IsKeptOut() && r.Machine.Record.Member != 0 && r.Machine.Record.Member != r.Etcd.Member.ID
	return r.hasLeftEtcd() || r.isResetSent() || unsure || hasRejoined
}

// isResetSent reports whether a reset was sent or was about to be sent.
func (r removal) isResetSent() bool { return r.Machine.Record != nil && r.Machine.Record.Reset }

func (r removal) isInMaintenance() bool { return r.Reachable && r.Live.Mode == facts.Maintenance }

func (r removal) isAbsent() bool { return r.Etcd.State == etcd.Absent }

// isUnidentified reports whether the machine has neither an etcd member nor a pinned UUID, so that its Node and disk cannot be
// identified.
func (r removal) isUnidentified() bool { return r.isAbsent() && guard.Pinned(r.Machine) == "" }

// isUntouched reports whether the machine was never configured. Such a machine cannot return to the cluster, so it may be unreachable.
func (r removal) isUntouched() bool {
	return r.Machine.Untouched && (!r.Reachable || r.isInMaintenance())
}

// start returns the next step of a removal that can still be canceled. The last of these steps is the point of no return.
func (r removal) start() step.Decision {
	return step.First(
		r.waitIfPaused,
		r.checkGuards,
		r.checkVolumes,
		r.checkWorkloads,
		r.waitForChecks,
		r.waitForAPIServer,
		r.awaitInstaller,
		r.record,
		r.drainNode,
		r.waitIfHeld,
		r.awaitDeletion,
		r.finishNonMember,
		r.waitIfBusy,
		r.moveVirtualIP,
		r.leaveEtcd,
	)
}

// awaitDeletion ends the preparation of a removal. The deletion of the TalosMachine commits it, so that a topology decides with its
// latest spec. A machine that has rejoined after a reset is already committed.
func (r removal) awaitDeletion() step.Decision {
	if !r.Machine.Uncommitted || r.isResetSent() {
		return nil
	}
	if d := step.First(r.waitIfBusy, r.moveVirtualIP); d != nil {
		return d
	}
	return r.Wait(reasons.Prepared, "%s is ready for the irreversible steps of its removal. Resumes automatically when its TalosMachine is "+
		"deleted", r.Machine.Name)
}

// finishNonMember finishes the removal of a machine that has no etcd member.
func (r removal) finishNonMember() step.Decision {
	if r.isAbsent() {
		return r.finish()
	}
	return nil
}

// waitIfBusy waits while Talos would reject the next step.
func (r removal) waitIfBusy() step.Decision {
	if r.Busy() {
		return r.waitForStage(reasons.MachineBusy)
	}
	return nil
}

// waitIfPaused prevents a removal from starting while the cluster is paused. A removal in progress continues, which ends the disruption
// sooner.
func (r removal) waitIfPaused() step.Decision {
	if node, _ := r.Machine.Node.Get(); node.OwnCordon || r.Machine.Record != nil {
		return nil
	}
	return r.WaitIfPaused()
}

// waitForChecks prevents the removal of a running machine from starting while a rollout check fails. The drain itself may make a check
// fail, so a removal that has started only waits if its request may be outdated.
func (r removal) waitForChecks() step.Decision {
	if r.isInMaintenance() || r.isUntouched() {
		return nil
	}
	if node, _ := r.Machine.Node.Get(); !node.OwnCordon && r.Machine.Record == nil {
		if d := r.WaitForChecks(); d != nil {
			return d
		}
	}
	return r.WaitAtGate(gate.Wipe)
}

// checkGuards returns a refusal or a wait if the removal must not start or continue.
func (r removal) checkGuards() step.Decision {
	needsNoWipe := r.isAbsent() && (r.canSkipWipe() || r.isUntouched())
	removable := r.Machine.RemoveUnreachable && !r.isUnidentified()
	if !r.Reachable && !removable && !needsNoWipe && deleteguard.CheckObjects(r.Cluster, r.Machine.ID) == nil {
		return r.waitUnreachable() // The outage may also be the cause of a refusal by the etcd guards.
	}
	if refusal := deleteguard.CheckRemoval(r.Cluster, r.Machine.ID); refusal != nil {
		return refuse(refusal)
	}
	if !r.Machine.Node.IsKnown() && !r.isInMaintenance() && !r.isUntouched() {
		return r.WaitForNode() // Wait before recording, because a removal that has started holds the lock.
	}
	return nil
}

// record persists the state that cannot be observed after the following steps.
func (r removal) record() step.Decision {
	if !r.needsRecord() {
		return nil
	}
	return withRecord(r.Act(step.Record, "Recording the machine UUID and etcd member ID of %s", r.Machine.Name), r.newRecord(false))
}

// needsRecord reports whether the following steps would lose unrecorded state. If the member ID differs from the recorded ID, the machine
// has rejoined etcd and the removal starts over.
func (r removal) needsRecord() bool {
	nothingToLose := (r.isInMaintenance() || r.isUntouched()) && r.isAbsent()
	return !nothingToLose &&
		(r.Machine.Record == nil || (r.Machine.Record.Reset && !r.isAbsent()) || r.Machine.Record.Member != r.Etcd.Member.ID)
}

// newRecord returns the record for the current state. It preserves the reset count, or a machine that rejoins etcd after each reset would
// be reset indefinitely.
func (r removal) newRecord(reset bool) facts.Record {
	boot, _ := r.Live.BootID.Get()
	now := facts.Record{
		UUID:   cmp.Or(guard.Pinned(r.Machine), strings.ToLower(r.Live.UUID)),
		BootID: boot,
		Member: r.Etcd.Member.ID,
		Reset:  reset,
	}
	if previous := r.Machine.Record; previous != nil {
		now.Resets = previous.Resets
		now.KeptOut = previous.KeptOut || (r.isResetLimitReached() && !r.isInMaintenance())
		if !reset && previous.Resets > 0 {
			now.BootID = previous.BootID // The old boot ID shows whether the machine has rebooted since that reset.
		}
	}
	return now
}

// canSkipDrain reports whether the machine is in maintenance mode, has no Node, or is unreachable with a Node that is not Ready.
func (r removal) canSkipDrain() bool {
	node, _ := r.Machine.Node.Get()
	return r.isInMaintenance() || !node.Exists || (!r.Reachable && !node.Ready)
}

// drainNode cordons and drains the Node, and waits for its volumes to detach.
func (r removal) drainNode() step.Decision {
	if r.canSkipDrain() {
		return nil
	}
	return step.First(r.Cordon, r.Drain, r.WaitForVolumes)
}

// waitIfHeld waits while the machine has a hold, unless the removal is past the point of no return.
func (r removal) waitIfHeld() step.Decision {
	if r.hasLeftEtcd() || r.isResetSent() {
		return nil
	}
	return r.WaitIfHeld("The removal", "No irreversible step has been taken")
}

// leaveEtcd removes the machine's member from etcd. The guards must have passed on the same facts.
func (r removal) leaveEtcd() step.Decision {
	member := r.Etcd.Member
	own, serves := r.ownMember()
	runsIt := serves && own == member.ID
	switch {
	case runsIt && r.IsLeader() && !r.Cluster.Teardown:
		return r.MoveLeadership()
	case !runsIt || r.Machine.IsKeptOut():
		// A machine that leaves etcd deletes its data and rejoins on its next boot. A member that is removed through a peer keeps its data, and
		// etcd does not let it rejoin with that data.
		return withMember(r.actIrreversibly(step.RemoveMember, "Removing the etcd member of %s (%x) through another control plane%s",
			r.Machine.Name, uint64(member.ID), r.keptOutMessage(". ")), member.ID)
	}
	return withMember(r.actIrreversibly(step.LeaveEtcd, "%s is leaving etcd (member %x). This is the point of no return%s",
		r.Machine.Name, uint64(member.ID), r.virtualIPNote()), member.ID)
}

// ownMember returns the member that the machine runs, and whether it is a healthy voter. Only a healthy voter can remove itself.
func (r removal) ownMember() (facts.MemberID, bool) {
	v, _ := r.Cluster.Etcd.ViewOf(r.Machine.ID)
	return v.Self, !v.Learner && r.Reachable && facts.Is(v.Healthy, true)
}

// finish returns the remaining steps for a machine that has no etcd member, or whose member is no longer relevant.
func (r removal) finish() step.Decision {
	switch {
	case r.hasUnstartedLearner() && r.hasUnknownMemberList(): // That voter may still list the recorded member.
		return refuse(guard.Leave(r.Cluster, r.Machine.ID))
	case r.Etcd.State == etcd.Vanishing:
		return r.Wait(reasons.WaitingForAbsence, "Member %x of %s has been removed from etcd. Waiting until it is no longer listed by "+
			"%s. If this takes more than ten minutes, check etcd on %[3]s",
			uint64(r.Etcd.Member.ID), r.Machine.Name, strings.Join(r.Etcd.Listers, ", "))
	case r.isInMaintenance(), r.isUntouched(), !r.Reachable && r.canFinishUnwiped():
		return r.finalize()
	case r.hasGivenUp():
		return r.Wait(reasons.KeptOut, "%s", r.keptOutMessage(""))
	case !r.Reachable:
		return r.finishUnreachable()
	case r.Busy() && r.isResetSent():
		return r.waitForStage(reasons.WaitingForReset)
	case r.Busy():
		return r.waitForStage(reasons.MachineBusy)
	}
	return step.First(r.awaitInstaller, r.checkVolumes, r.keepLocalVolumes, r.awaitOtherControlPlanes, r.reset)
}

// keptOutMessage explains why the machine is kept out of etcd and gives the next step, after a prefix. It is empty for other machines.
func (r removal) keptOutMessage(prefix string) string {
	if !r.hasGivenUp() {
		return ""
	}
	return fmt.Sprintf("%s%s still has its configuration after %d resets. Either its disk is failing, or its platform supplies the "+
		"configuration again. The provider has stopped resetting it, and no other work waits for it. Remove the configuration from its "+
		"platform, and wipe or replace its disk manually. Resumes automatically when the machine is in maintenance mode. Alternatively, "+
		"shut it down%s", prefix, r.Machine.Name, r.Machine.Record.Resets, r.unwipedDiskAdvice())
}

func (r removal) waitForStage(reason reasons.Reason) step.Decision {
	return r.Wait(reason, "%s is in stage %q. Waiting until that stage ends. If the machine hangs, check its console",
		r.Machine.Name, r.Live.Stage)
}

// finishUnreachable handles an unreachable machine that has no etcd member and whose removal cannot finish without a wipe.
func (r removal) finishUnreachable() step.Decision {
	if r.Machine.Disposable {
		return r.waitUnverified()
	}
	if r.isResetSent() {
		return r.Wait(reasons.WaitingForReset, "%s%s", r.resetSentMessage(), r.unwipedDiskAdvice())
	}
	if !r.Machine.RemoveUnreachable || r.isUnidentified() {
		return r.waitUnreachable()
	}
	node, known := r.Machine.Node.Get()
	switch {
	case !known && !r.Cluster.Teardown:
		return r.WaitForNode()
	case node.Exists:
		return r.deleteNode(node)
	case r.Machine.Role == facts.ControlPlane && r.Machine.Record != nil && !r.Machine.IsKeptOut() && !r.Cluster.Teardown:
		return r.keepOut("until its disk can be wiped")
	}
	return r.Wait(reasons.DiskNotWiped, "%s has been removed from the cluster, but its disk is not wiped because the machine is "+
		"unreachable (%s). It is reset when it becomes reachable%s", r.Machine.Name, r.Machine.Live.Why(), r.unwipedDiskAdvice())
}

// finalize deletes the Node and completes the removal. It handles a machine that is in maintenance mode, that is down and needs no
// wipe, or that was never configured and therefore has no Node.
func (r removal) finalize() step.Decision {
	node, known := r.Machine.Node.Get()
	none := r.isUntouched() && len(r.Machine.LeftoverNodes) == 0
	switch {
	case !known && !none && !r.Cluster.Teardown:
		return r.WaitForNode()
	case node.Exists:
		return r.deleteNode(node)
	}
	if d := r.releaseLocalVolumes(); d != nil {
		return d
	}
	why := "%s has been removed; a user accepted that its disk is not wiped"
	switch {
	case r.isInMaintenance():
		why = "%s has been wiped and is in maintenance mode"
	case r.isUntouched():
		why = "%s was never configured, so no cleanup is needed"
	case r.Machine.Disposable:
		why = "%s has been removed. It is disposable, so the provider does not wait for maintenance mode"
	}
	last := r.Act(step.Release, why, r.Machine.Name)
	last.Final, last.Free = true, r.Machine.Untouched && r.Machine.Role == facts.Worker
	return last
}

func (r removal) deleteNode(node facts.Node) step.Decision {
	return r.Act(step.DeleteNode, "Deleting Node %s", node.Name)
}

// actIrreversibly is like Act, for a step at or after the point of no return.
func (r removal) actIrreversibly(s step.Step, format string, args ...any) step.Act {
	a := r.Act(s, format, args...)
	a.Irreversible = true
	return a
}

func withRecord(a step.Act, r facts.Record) step.Act {
	a.Record = r
	return a
}

func withMember(a step.Act, id facts.MemberID) step.Act {
	a.Member = id
	return a
}

func refuse(refusal *guard.Refusal) step.Decision { return step.Refuse{Refusal: refusal} }
