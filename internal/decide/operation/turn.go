package operation

import (
	"fmt"
	"slices"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/guard"
	"github.com/maesh/provider-ichor/internal/decide/reboot"
	"github.com/maesh/provider-ichor/internal/decide/step"
)

// Took reports whether a machine had its turn, once nothing is left to do for it. One that was given back before it went down did not.
func Took(f facts.Cluster, t facts.MachineID, o Operation) bool {
	m, _ := f.Machine(t)
	live, answers := m.Live.Get()
	boot, known := live.BootID.Get()
	switch begun := o.Turns[t].BootID; {
	case !o.Stopped, begun != "" && (isRemoved(f, m) || isAbandoned(f, m, o)):
		return true
	case begun == "", o.Down == step.Defragment: // A stopped defragmentation is not verified, so it is checked again when it resumes.
		return false
	case !answers:
		return o.Down == step.Shutdown
	default:
		return live.Mode == facts.Maintenance || (known && boot != begun)
	}
}

// Failure says why a machine that had its turn did not end up as it was to; it is empty if it did.
func Failure(f facts.Cluster, t facts.MachineID, o Operation) string {
	m, _ := f.Machine(t)
	switch {
	case o.Turns[t].BootID == "":
		return ""
	case isRemoved(f, m):
		return RemovedFailure(m.Name)
	case isAbandoned(f, m, o):
		return m.Name + " had not recovered when the operation ended. Its Node stays cordoned until the machine is healthy"
	}
	return checkResult(m, o)
}

// RemovedFailure is the failure of a machine whose TalosMachine was deleted while the operation was changing it.
func RemovedFailure(machine string) string {
	return machine + " was deleted before the operation had finished with it, so no other machine was started"
}

// isRemoved reports whether a machine is being removed from a cluster that continues to exist.
func isRemoved(f facts.Cluster, m facts.Machine) bool {
	return !f.Teardown && (m.Deleting || m.Removed)
}

// isAbandoned reports whether an operation that is ending no longer waits for a machine that has not recovered.
func isAbandoned(f facts.Cluster, m facts.Machine, o Operation) bool {
	if !o.Abandoned {
		return false
	}
	switch newTurn(f, m, o).next().(type) {
	case step.Wait, step.Refuse:
		return true
	case step.Act, step.Done:
	}
	return false
}

// checkResult returns why a machine that was taken down did not reach the goal of the operation, or an empty string.
func checkResult(m facts.Machine, o Operation) string {
	live, answers := m.Live.Get()
	boot, known := live.BootID.Get()
	talos, _ := live.TalosVersion.Get()
	turn := o.Turns[m.ID]
	switch {
	case live.Mode == facts.Maintenance && o.Down != step.Reset:
		return m.Name + " came back blank: its disk is lost, or it has booted from another medium. The next one might, too. " +
			"See the boot order of the machines"
	case !answers || live.Mode != facts.Configured || !known || boot == turn.BootID:
		return ""
	case o.Down == step.Reset:
		return m.Name + " was wiped, and came back with its configuration. See its console, and talosctl dmesg"
	case o.Down == step.Rollback && talos == turn.Talos:
		return fmt.Sprintf("%s was rolled back, and runs Talos %s again. See its console, and talosctl dmesg", m.Name, talos)
	case o.Down == step.Rollback && o.RollbackTo != "" && talos != o.RollbackTo:
		return fmt.Sprintf("%s was rolled back, and runs Talos %s instead of %s", m.Name, talos, o.RollbackTo)
	}
	return ""
}

// A turn is a cluster, looked at from the machine whose turn it is.
type turn struct {
	reboot.Reboot

	o     Operation
	begun string // the boot in which its turn began, or empty
}

// replaceIt is the next step for a machine that does not recover, as the end of a message.
const replaceIt = ". If it cannot be repaired, add a replacement and delete its TalosMachine, which ends this operation"

func newTurn(f facts.Cluster, m facts.Machine, o Operation) turn {
	h := turn{
		Reboot: reboot.Reboot{
			Target: step.Look(f, m), For: ", as was asked for", By: o.Down, NodeBefore: o.Turns[m.ID].NodeBefore, Correct: replaceIt,
		},
		o: o, begun: o.Turns[m.ID].BootID,
	}
	if o.Down == step.Rollback {
		h.For = " into Talos " + m.Earlier.Talos + ", which it ran before"
	}
	return h
}

// Take returns the one thing to do now for machine t, whose turn it is.
//
//	reboot      guard, note the boot, the steps of package reboot, works, uncordon
//	shutdown    guard, note the boot, the same steps, off
//	rollback    the same as reboot
//	reset       the same, blank: it is given its configuration again by nobody but a person
//	defragment  guard, note the boot, defragment, nothing left to give back
//
// In which boot it was is written down first: in any other one it was rebooted. A machine that is being removed, or
// is blank, needs no turn any more: what becomes of it may need the lock.
func Take(f facts.Cluster, t facts.MachineID, o Operation) step.Decision {
	m, ok := f.Machine(t)
	if !ok {
		return step.Refuse{Refusal: guard.UnknownMachine(f, t), Lock: step.GiveBack}
	}
	if live, _ := m.Live.Get(); f.Teardown || m.Deleting || m.Removed || !m.Approved || live.Mode == facts.Maintenance {
		return step.Done{}
	}
	if isAbandoned(f, m, o) {
		return step.Done{}
	}
	h := newTurn(f, m, o)
	d := h.next()
	if a, ok := d.(step.Act); ok && a.Step == step.Shutdown {
		a.Message = fmt.Sprintf("Shutting %s down", m.Name)
		return a
	}
	if a, ok := d.(step.Act); ok && a.Step == step.Reset {
		a.Message, a.Irreversible = fmt.Sprintf("Wiping %s", m.Name), true
		return a
	}
	if d != nil {
		return h.Settle(d, h.begun != "", false)
	}
	return step.Done{}
}

func (h turn) next() step.Decision {
	if refusal := guard.Identity(h.Cluster, h.Machine.ID); refusal != nil {
		return step.Refuse{Refusal: refusal}
	}
	boot, known := h.Live.BootID.Get()
	switch {
	case h.o.Down == step.Defragment && h.begun != "":
		return h.defragmented()
	case !h.Answers:
		return h.silent()
	case !known:
		return h.Wait(reasons.MachineUnreachable, "The boot ID of %s cannot be read (%s), so it is not taken down. "+
			"Resumes automatically when it can be read", h.Machine.Name, h.Live.BootID.Why())
	case h.begun == "":
		return step.First(h.stopped, h.tellsTalos, h.skip, h.Undisturbed, h.unpaused, h.held, h.allowed, h.checked, h.note)
	case h.begun == boot:
		return step.First(h.Undisturbed, h.stopped, h.allowed, h.tellsTalos, h.Down)
	}
	return step.First(h.Back, h.tellsTalos)
}

// tellsTalos waits for the Talos version if the operation depends on it. A rollback is verified by the version, and the version determines
// which volumes a reset wipes.
func (h turn) tellsTalos() step.Decision {
	if talos := h.Live.TalosVersion; (h.o.Down == step.Rollback || h.o.Down == step.Reset) && !talos.IsKnown() {
		return h.Wait(reboot.WaitingForMachine, "%s does not tell which Talos it runs (%s). Waiting until it does. "+
			"If it does not, see its console", h.Machine.Name, talos.Why())
	}
	return nil
}

// skip finishes with a machine that already runs the target version of a rollback.
func (h turn) skip() step.Decision {
	if h.o.isRolledBack(h.Machine) {
		return step.Done{}
	}
	return nil
}

// checked waits for the rollout checks. A defragmentation does not wait during an etcd alarm: no status can be updated without writes.
func (h turn) checked() step.Decision {
	if alarms, _ := h.Cluster.Etcd.Alarms.Get(); h.o.Down == step.Defragment && len(alarms) > 0 {
		return nil
	}
	return h.Checked()
}

// stopped gives the machine back, if it was not taken down yet.
func (h turn) stopped() step.Decision {
	switch {
	case !h.o.Stopped:
		return nil
	case h.begun == "":
		return step.Done{}
	}
	if d := step.First(h.NodeKnown, h.Uncordon); d != nil {
		return d
	}
	return step.Done{}
}

// defragmented is nil once at most a tenth of the database is unused. Right after a defragmentation nothing is.
func (h turn) defragmented() step.Decision {
	if h.o.Stopped || h.Machine.Role == facts.Worker {
		return nil
	}
	i := slices.IndexFunc(h.Cluster.Etcd.Views, func(v facts.View) bool { return v.Machine == h.Machine.ID })
	if i < 0 {
		return h.Wait(reboot.WaitingForMachine, "The etcd of %s does not say how much of its database it uses. Waiting until it does. "+
			"If it does not, see its etcd service", h.Machine.Name)
	}
	v := h.Cluster.Etcd.Views[i]
	if v.Unused <= v.Size/10 {
		return nil
	}
	return step.First(h.Undisturbed, h.allowed, func() step.Decision {
		return h.Act(step.Defragment, "Defragmenting the etcd of %s: %d of %d MiB are unused", h.Machine.Name, v.Unused>>20, v.Size>>20)
	})
}

// unpaused waits while nothing may begin. What has to be paused to last goes on.
func (h turn) unpaused() step.Decision {
	if h.o.Down == step.Rollback {
		return h.Unsuspended()
	}
	return h.Unpaused()
}

func (h turn) held() step.Decision { return h.Unheld(h.Machine.Name, "It was not taken down") }

func (h turn) allowed() step.Decision {
	if refusal := h.o.guard(h.Cluster, h.Machine.ID); refusal != nil {
		return step.Refuse{Refusal: refusal}
	}
	return nil
}

func (h turn) note() step.Decision {
	return h.Act(step.Note, "It is the turn of %s", h.Machine.Name)
}

// silent is a machine that does not answer: one that was taken down, or any other.
func (h turn) silent() step.Decision {
	node, known := h.Machine.Node.Get()
	switch {
	case h.begun == "" && h.o.Stopped:
		return step.Done{}
	case h.begun == "":
		return h.Wait(reasons.MachineUnreachable, "%s does not answer (%s), so it is not taken down. Bring it back",
			h.Machine.Name, h.Machine.Live.Why())
	case h.o.Down == step.Shutdown && ((known && !node.Ready) || h.isOnly()):
		return nil
	case h.o.Down == step.Shutdown:
		return h.Wait(reboot.WaitingForReboot, "%s does not answer any more. Waiting until its Node is not Ready either. "+
			"If it stays Ready, see its console", h.Machine.Name)
	}
	return h.Wait(reboot.WaitingForReboot, "%s was rebooted and does not answer yet (%s). Waiting until it is back. "+
		"If it does not come back, see its console%s", h.Machine.Name, h.Machine.Live.Why(), replaceIt)
}

// isOnly reports whether nobody else can tell anything of the machine: without the only control plane there is no Kubernetes.
func (h turn) isOnly() bool {
	return h.Machine.Role == facts.ControlPlane && h.Cluster.ApprovedControlPlanes() == 1
}
