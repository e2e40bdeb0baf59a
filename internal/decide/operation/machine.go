package operation

import (
	"fmt"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/gate"
	"github.com/maesh/provider-ichor/internal/decide/guard"
	"github.com/maesh/provider-ichor/internal/decide/reboot"
	"github.com/maesh/provider-ichor/internal/decide/step"
)

// IsMachineDone reports whether a machine counts as finished once it has no steps left. A machine that was uncordoned before it was
// disrupted does not count, and neither does one that has restarted before it received its call.
func IsMachineDone(f facts.Cluster, t facts.MachineID, o Operation) bool {
	m, _ := f.Machine(t)
	live, reachable := m.Live.Get()
	boot, known := live.BootID.Get()
	switch startBoot := o.Turns[t].BootID; {
	case startBoot != "" && (isRemoved(f, m) || leavesService(m, o) || isAbandoned(f, m, o)):
		return true
	case hasMissedCall(m, o):
		return false
	case !o.Stopped:
		return true
	case startBoot == "", o.Down == step.Defragment: // A stopped defragmentation is not verified, so it is checked again when it resumes.
		return false
	case !reachable:
		return o.Down == step.Shutdown
	default:
		return live.Mode == facts.Maintenance || (known && boot != startBoot)
	}
}

// hasMissedCall reports whether a machine has restarted for another reason than the operation, such as a power cut during its drain.
func hasMissedCall(m facts.Machine, o Operation) bool {
	live, _ := m.Live.Get()
	boot, known := live.BootID.Get()
	turn := o.Turns[m.ID]
	lacksResult := o.Down == step.Shutdown || o.Down == step.Reset || (o.Down == step.Rollback && facts.Is(live.TalosVersion, turn.Talos))
	return lacksResult && !turn.Acknowledged && turn.BootID != "" && live.Mode == facts.Configured && known && boot != turn.BootID
}

// Failure returns why a finished machine did not reach the goal of the operation, or an empty string.
func Failure(f facts.Cluster, t facts.MachineID, o Operation) string {
	m, _ := f.Machine(t)
	switch {
	case o.Turns[t].BootID == "":
		return ""
	case isRemoved(f, m):
		return RemovedFailure(m.Name)
	case leavesService(m, o):
		return m.Name + " was taken out of service while the operation was in progress on it, so the operation did not continue"
	case isAbandoned(f, m, o):
		return m.Name + " had not recovered when the operation ended. Its Node stays cordoned until the machine is healthy"
	case hasMissedCall(m, o):
		return ""
	}
	return checkResult(f, m, o)
}

// RemovedFailure is the failure of a machine whose TalosMachine was deleted while the operation was changing it.
func RemovedFailure(machine string) string {
	return machine + " was deleted while the operation was in progress on it, so the operation did not continue with other machines"
}

// isRemoved reports whether a machine is being removed from a cluster that continues to exist.
func isRemoved(f facts.Cluster, m facts.Machine) bool {
	return !f.Teardown && (m.Deleting || m.Removed)
}

// leavesService reports whether a machine in progress needs the lock to be taken out of service. It may never recover, but a shutdown
// finishes without that.
func leavesService(m facts.Machine, o Operation) bool {
	turn := o.Turns[m.ID]
	return m.OutOfService && turn.BootID != "" && !turn.WasOutOfService && o.Down != step.Shutdown
}

// isAbandoned reports whether an operation that is ending no longer waits for a machine that has not recovered.
func isAbandoned(f facts.Cluster, m facts.Machine, o Operation) bool {
	if !o.Abandoned {
		return false
	}
	switch newMachineRun(f, m, o).next().(type) {
	case step.Wait, step.Refuse:
		return true
	case step.Act, step.Done:
	}
	return false
}

// checkResult returns why a disrupted machine did not reach the goal of the operation, or an empty string.
func checkResult(f facts.Cluster, m facts.Machine, o Operation) string {
	live, reachable := m.Live.Get()
	boot, known := live.BootID.Get()
	turn := o.Turns[m.ID]
	switch {
	case live.Mode == facts.Maintenance && o.Down != step.Reset:
		return m.Name + " restarted in maintenance mode: it lost its disk or booted from another medium. The same could happen to the " +
			"next machine. Check the boot order of the machines"
	case o.Down == step.Shutdown && !reachable && !turn.Acknowledged && f.Outage == facts.NoOutage:
		return m.Name + " became unreachable before it confirmed the shutdown, so it may still be running. Check its console"
	case !reachable || live.Mode != facts.Configured || !known || boot == turn.BootID:
		return ""
	case o.Down == step.Shutdown:
		return m.Name + " has started again after the shutdown. Check the power settings of the machine"
	case o.Down == step.Reset:
		return m.Name + " still has its configuration after the reset. Check its console and talosctl dmesg"
	case o.Down == step.Rollback:
		return checkRollback(m, live, o)
	}
	return ""
}

func checkRollback(m facts.Machine, live facts.Live, o Operation) string {
	switch talos, _ := live.TalosVersion.Get(); {
	case talos == o.Turns[m.ID].Talos:
		return fmt.Sprintf("%s still runs Talos %s after the rollback. Check its console and talosctl dmesg", m.Name, talos)
	case o.RollbackTo != "" && talos != o.RollbackTo:
		return fmt.Sprintf("%s runs Talos %s instead of %s after the rollback", m.Name, talos, o.RollbackTo)
	}
	return ""
}

// A machineRun holds the cluster facts and the operation for the machine that is in progress.
type machineRun struct {
	reboot.Reboot

	o           Operation
	startBootID string // The boot ID when the operation started on the machine, or empty.
}

// replaceAdvice is the next step for a machine that does not recover, as a message suffix.
const replaceAdvice = ". If it cannot be repaired, add a replacement and delete its TalosMachine, which ends this operation"

func newMachineRun(f facts.Cluster, m facts.Machine, o Operation) machineRun {
	h := machineRun{
		Target: step.NewTarget(f, m), Purpose: " as requested", By: o.Down, Advice: replaceAdvice,
		NodeBefore: o.Turns[m.ID].NodeBefore, WorkedBefore: o.Turns[m.ID].WorkedBefore,
		o: o, startBootID: o.Turns[m.ID].BootID,
	}
	if o.Down == step.Rollback {
		h.Purpose = " into its previous version, Talos " + m.Previous.Talos
	}
	return h
}

// NextStep returns the next step for machine t, which is in progress or starts next.
//
//	reboot      guard, record the boot ID, the steps of package reboot, health check, uncordon
//	shutdown    guard, record the boot ID, the same steps, verify that the machine is off
//	rollback    the same as reboot
//	reset       the same, ending in maintenance mode; only a user can have the machine configured again
//	defragment  guard, record the boot ID, defragment, verify that the space is reclaimed
//
// The boot ID is recorded first, so that a different boot ID proves the reboot. A machine that is being removed or is in maintenance mode
// is done, because its removal or rejoin may need the lock.
func NextStep(f facts.Cluster, t facts.MachineID, o Operation) step.Decision {
	m, ok := f.Machine(t)
	if !ok {
		return step.Refuse{Refusal: guard.UnknownMachine(f, t), Lock: step.ReleaseLock}
	}
	if live, _ := m.Live.Get(); f.Teardown || m.Deleting || m.Removed || !m.Approved || live.Mode == facts.Maintenance {
		return step.Done{}
	}
	if leavesService(m, o) || isAbandoned(f, m, o) {
		return step.Done{}
	}
	h := newMachineRun(f, m, o)
	d := h.next()
	if a, ok := d.(step.Act); ok && a.Step == step.Shutdown {
		a.Message = fmt.Sprintf("Shutting down %s", m.Name)
		return a
	}
	if a, ok := d.(step.Act); ok && a.Step == step.Reset {
		a.Message, a.Irreversible = fmt.Sprintf("Wiping %s", m.Name), true
		return a
	}
	if d != nil {
		return h.SetLockAction(d, h.startBootID != "", false)
	}
	return step.Done{}
}

// awaitBaseline delays only a reboot. A rollback is a repair, and the other operations do not wait for DaemonSets afterward.
func (h machineRun) awaitBaseline() step.Decision {
	if h.o.Down != step.Reboot {
		return nil
	}
	return h.WaitForBaseline("")
}

func (h machineRun) next() step.Decision {
	if refusal := guard.Identity(h.Cluster, h.Machine.ID); refusal != nil {
		return step.Refuse{Refusal: refusal}
	}
	boot, known := h.Live.BootID.Get()
	switch {
	case h.o.Down == step.Defragment && h.startBootID != "":
		return h.defragment()
	case !h.Reachable:
		return h.handleUnreachable()
	case !known:
		return h.Wait(reasons.MachineUnreachable, "The boot ID of %s cannot be read (%s), so the operation does not disrupt the "+
			"machine. Resumes automatically when the boot ID can be read", h.Machine.Name, h.Live.BootID.Why())
	case h.startBootID == "":
		return step.First(
			h.undoIfStopped,
			h.awaitTalosVersion,
			h.skipRolledBack,
			h.WaitUntilStable,
			h.awaitUnpaused,
			h.awaitHolds,
			h.checkGuards,
			h.awaitChecks,
			h.awaitBaseline,
			h.recordBoot,
		)
	case h.startBootID == boot:
		return step.First(h.WaitUntilStable, h.undoIfStopped, h.checkGuards, h.awaitTalosVersion, h.awaitWipeGate, h.Start)
	}
	return step.First(h.Finish, h.awaitTalosVersion)
}

// awaitTalosVersion waits for the Talos version if the operation depends on it. A rollback is verified by the version, and the version
// determines which volumes a reset wipes.
func (h machineRun) awaitTalosVersion() step.Decision {
	if talos := h.Live.TalosVersion; (h.o.Down == step.Rollback || h.o.Down == step.Reset) && !talos.IsKnown() {
		return h.Wait(reasons.WaitingForMachine, "The Talos version of %s cannot be read (%s). Waiting until it can be read. If this "+
			"persists, check the machine's console", h.Machine.Name, talos.Why())
	}
	return nil
}

// awaitWipeGate stops a reset whose request may be outdated, even if it has started.
func (h machineRun) awaitWipeGate() step.Decision {
	if h.o.Down != step.Reset {
		return nil
	}
	return h.WaitAtGate(gate.Wipe)
}

// skipRolledBack skips a machine that already runs the target version of a rollback.
func (h machineRun) skipRolledBack() step.Decision {
	if h.o.isRolledBack(h.Machine) {
		return step.Done{}
	}
	return nil
}

// awaitChecks waits for the rollout checks. A defragmentation does not wait during an etcd alarm, because the checked objects cannot
// update their status while etcd rejects writes.
func (h machineRun) awaitChecks() step.Decision {
	if alarms, _ := h.Cluster.Etcd.Alarms.Get(); h.o.Down == step.Defragment && len(alarms) > 0 {
		return nil
	}
	return h.WaitForChecks()
}

// undoIfStopped uncordons the machine if the operation was stopped before the machine was disrupted.
func (h machineRun) undoIfStopped() step.Decision {
	switch {
	case !h.o.Stopped:
		return nil
	case h.startBootID == "":
		return step.Done{}
	}
	if d := step.First(h.WaitForNode, h.Uncordon); d != nil {
		return d
	}
	return step.Done{}
}

// defragment returns nil once at most a tenth of the database is unused. Directly after a defragmentation, no space is unused.
func (h machineRun) defragment() step.Decision {
	if h.o.Stopped || h.Machine.Role == facts.Worker {
		return nil
	}
	v, ok := h.Cluster.Etcd.ViewOf(h.Machine.ID)
	if !ok {
		return h.Wait(reasons.WaitingForMachine, "The etcd member on %s does not report its database usage. Waiting until it does. If "+
			"this persists, check its etcd service", h.Machine.Name)
	}
	if v.Unused <= v.Size/10 {
		return nil
	}
	return step.First(h.WaitUntilStable, h.checkGuards, func() step.Decision {
		return h.Act(step.Defragment, "Defragmenting the etcd member on %s: %d of %d MiB are unused", h.Machine.Name, v.Unused>>20, v.Size>>20)
	})
}

// awaitUnpaused waits while the cluster is paused. A rollback ignores rollout.paused, because that pause keeps the machine from being
// upgraded again.
func (h machineRun) awaitUnpaused() step.Decision {
	if h.o.Down == step.Rollback {
		return h.WaitAtGate(gate.Recovery)
	}
	return h.WaitIfPaused()
}

func (h machineRun) awaitHolds() step.Decision {
	return h.WaitIfHeld(h.Machine.Name, "The machine was not disrupted")
}

func (h machineRun) checkGuards() step.Decision {
	return step.RefuseIf(h.o.runGuards(h.Cluster, h.Machine.ID))
}

func (h machineRun) recordBoot() step.Decision {
	return h.Act(step.RecordBoot, "Starting the operation on %s", h.Machine.Name)
}

// handleUnreachable returns the decision for an unreachable machine, depending on whether the operation has disrupted it.
func (h machineRun) handleUnreachable() step.Decision {
	node, known := h.Machine.Node.Get()
	switch {
	case h.startBootID == "" && h.o.Stopped:
		return step.Done{}
	case h.startBootID == "":
		return h.Wait(reasons.MachineUnreachable, "%s is unreachable (%s), so the operation cannot start on it. Bring it back online",
			h.Machine.Name, h.Machine.Live.Why())
	case h.Cluster.Outage != facts.NoOutage:
		return h.Wait(reasons.WaitingForReboot, "The provider cannot connect to the cluster of %s (%s). Correct the cause. Resumes "+
			"automatically when the provider can connect", h.Machine.Name, h.Machine.Live.Why())
	case h.o.Down == step.Shutdown && ((known && !node.Ready) || h.isOnlyControlPlane()):
		return nil
	case h.o.Down == step.Shutdown:
		return h.Wait(reasons.WaitingForReboot, "%s is no longer reachable. Waiting until its Node is NotReady. If the Node stays Ready, "+
			"check the machine's console", h.Machine.Name)
	}
	return h.Wait(reasons.WaitingForReboot, "%s was rebooted and is not reachable yet (%s). Waiting until it is reachable. If it "+
		"stays unreachable, check its console%s", h.Machine.Name, h.Machine.Live.Why(), replaceAdvice)
}

// isOnlyControlPlane reports whether the machine is the only control plane. While that machine is down, no Kubernetes API reports its
// Node.
func (h machineRun) isOnlyControlPlane() bool {
	return h.Machine.Role == facts.ControlPlane && h.Cluster.ApprovedControlPlanes() == 1
}
