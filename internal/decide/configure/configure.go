// Package configure says how a machine's configuration compares to the declared one, and which single step of a change comes next,
// with a reboot or without. It must never know what a configuration is: others compare.
package configure

import (
	"cmp"
	"fmt"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/internal/decide/etcd"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/guard"
	"github.com/maesh/provider-ichor/internal/decide/reboot"
	"github.com/maesh/provider-ichor/internal/decide/rollout"
	"github.com/maesh/provider-ichor/internal/decide/step"
)

// Next returns the one thing to do now for a change of machine t's configuration, or to clean up after one. A change that
// needs no reboot passes the same guards as one that does: it restarts what the machine serves with, and a mistake in it
// takes the machine down. So the machine tries it first, and goes back by itself unless it is seen to work.
//
//	without a reboot    turn, guard, try, works, confirm
//	another API server  turn, guard, save, try, works, confirm
//	another kubelet     turn, guard, drain, try, works, confirm
//	with a reboot       turn, guard, save, stage, the steps of package reboot, works, confirm
//	another Talos       turn, guard, save, install, the steps of package reboot, works, confirm
//
// A worker that cannot be drained is given back after a while, and the next one has its turn.
func Next(f facts.Cluster, t facts.MachineID, c Config) step.Decision {
	m, ok := f.Machine(t)
	if ok && (f.Teardown || m.Deleting || m.Removed || !m.Approved) {
		return step.Done{} // What is left of the change is for the removal to finish.
	}
	if !ok {
		return step.Refuse{Refusal: guard.Identity(f, t), Lock: step.GiveBack}
	}
	h := change{Reboot: reboot.Reboot{Target: step.Look(f, m), For: " for its new configuration", Recent: c.Recent}, c: c}
	h.NodeBefore = c.requiredReadiness()
	if c.IsUpgrade() {
		h.For = " into Talos " + c.Upgrade.Version
	}
	if c.Upgrade.WithReboot {
		h.By = step.UpgradeTalos
	}
	if c.Withdrawn { // A rollback switches to the other boot entry, which is the running version.
		h.By, h.For = step.Rollback, " into its current version, because the spec no longer has Talos "+c.Last.Talos
	}
	if c.Underway {
		h.Correct = c.correct(m.Role)
	}
	return h.decide()
}

// decide returns the next step, with the baseline to record or with what happens to the lock.
func (h change) decide() step.Decision {
	switch d := h.next().(type) {
	case nil:
		return step.Done{}
	case step.Act:
		d.NodeBefore = h.nextBaseline()
		return d
	default:
		return h.Settle(d, h.c.Underway, h.givenBack())
	}
}

// Turn says why others are changed before machine t, as Next would; nil if there is something else to say. It needs no word of the machine
// itself.
func Turn(f facts.Cluster, t facts.MachineID, c Config) step.Decision {
	m, ok := f.Machine(t)
	node, _ := m.Node.Get()
	goes := f.Teardown || m.Deleting || m.Removed || !m.Approved
	begun := c.Underway || c.Last.Open() || m.Config.Given || node.Ours
	if !ok || goes || begun || c.IsUnbootable() || !c.IsPending() || guard.Identity(f, t) != nil {
		return nil
	}
	h := change{Reboot: reboot.Reboot{Target: step.Look(f, m)}, c: c}
	return step.First(h.Undisturbed, h.turn)
}

// correct says what a person can do if a machine does not work with its last change, as the end of a sentence.
func (c Config) correct(r facts.Role) string {
	switch {
	case c.Last.IsOpenUpgrade():
		return fmt.Sprintf(". If it does not work with Talos %s, turn it back: talosctl rollback%s. "+
			"No other machine is changed before that", c.Last.Talos, exceptLast(r))
	case c.Trying:
		return correctConfig + ". If it does not work in a few minutes, it goes back to its earlier configuration by itself"
	}
	return correctConfig
}

// exceptLast says which machine must not go back to its earlier Talos, as the end of a sentence; empty for workers. When all members of
// etcd run another minor version, their data soon becomes what the one before cannot read.
func exceptLast(r facts.Role) string {
	if r != facts.ControlPlane {
		return ""
	}
	return ". Only the last control plane that gets another minor version cannot go back: replace it instead"
}

const correctConfig = ". If the new configuration is wrong, correct the declaration. " +
	"This machine gets it first, and no other machine is changed before that"

// A change is a cluster, looked at from the machine that is given another configuration.
type change struct {
	reboot.Reboot

	c Config
}

func (h change) next() step.Decision {
	if refusal := guard.Identity(h.Cluster, h.Machine.ID); refusal != nil {
		return step.Refuse{Refusal: refusal}
	}
	if !h.Answers {
		return h.silent()
	}
	switch h.verdict() {
	case Staged:
		return step.First(h.checkBootable, h.checkWithdrawn, h.nextTurn, h.postpone, h.save, h.Down)
	case NeedsReboot:
		return step.First(h.fellBack, h.Undisturbed, h.upgraded, h.takeBack, h.checkBootable, h.turn, h.allowed, h.save, h.stage)
	case Drifted:
		return step.First(h.Undisturbed, h.upgraded, h.takeBack, h.reverted, h.checkBootable, h.turn, h.allowed, h.save, h.drained, h.try)
	case Reverted:
		return h.refuse()
	case Trying:
		return step.First(h.checkBootable, h.awaitRevert, h.Back, h.confirm)
	case InSync:
		return step.First(h.Back, h.confirm, h.updateNode)
	case Unknown:
	}
	return h.unknown()
}

// verdict is how the configuration compares to the declared one, in the boot that the machine is in now. What it had before it
// booted says nothing: a reboot for that would be one too many.
func (h change) verdict() State {
	read, known := h.c.BootID.Get()
	if now, ok := h.Live.BootID.Get(); !known || !ok || now != read {
		return Unknown
	}
	return Verdict(h.c)
}

// unknown waits for what the verdict lacks, and names it.
func (h change) unknown() step.Decision {
	read, known := h.c.BootID.Get()
	now, told := h.Live.BootID.Get()
	why := h.c.BootID.Why()
	switch {
	case Verdict(h.c) == Unknown:
		return h.waitForComparison(cmp.Or(h.c.Active.Why(), h.c.Persistent.Why()))
	case known && told && read != now:
		return h.Wait(reasons.ConfigUnknown, "%s has rebooted since its configuration was read. "+
			"It is read again, and this goes on by itself", h.Machine.Name)
	case known:
		why = h.Live.BootID.Why()
	}
	return h.Wait(reasons.ConfigUnknown, "The boot ID of %s cannot be read (%s), so nothing is changed on it. "+
		"Resumes automatically when it can be read. For that %s must answer, and the provider "+
		"needs the Talos role os:admin", h.Machine.Name, why, h.Machine.Name)
}

func (h change) waitForComparison(cause string) step.Decision {
	return h.Wait(reasons.ConfigUnknown, "The configuration of %s could not be compared to the declared one (%s). "+
		"Resumes automatically when it can be read", h.Machine.Name, cause)
}

// silent is a machine that does not answer: one that we rebooted, one that a change has cut off, or any other.
func (h change) silent() step.Decision {
	node, _ := h.Machine.Node.Get()
	if h.c.Last.IsOpenUpgrade() && (node.Ours || h.c.Underway) {
		// What is chosen in a boot menu counts for one boot, and the next installation would take the place of the version that works.
		return h.Wait(reboot.WaitingForReboot, "%s was rebooted into Talos %s and does not answer yet (%s). Waiting until it is back. "+
			"If it does not come back, see its console, choose the earlier version in its boot menu, and keep that with talosctl rollback%s. "+
			"No other machine is changed before that",
			h.Machine.Name, h.c.Last.Talos, h.Machine.Live.Why(), exceptLast(h.Machine.Role))
	}
	if node.Ours {
		return h.Wait(reboot.WaitingForReboot, "%s was rebooted and does not answer yet (%s). Waiting until it is back. "+
			"If it does not come back, see its console", h.Machine.Name, h.Machine.Live.Why())
	}
	if h.c.Trying {
		return h.Wait(reboot.WaitingForMachine, "%s tries its new configuration and does not answer since then (%s). "+
			"No other machine is changed. In a few minutes it has its earlier configuration again, and this goes on by itself",
			h.Machine.Name, h.Machine.Live.Why())
	}
	if h.c.Underway {
		return h.Wait(reboot.WaitingForMachine, "%s got its new configuration and does not answer since then (%s). "+
			"No other machine is changed before it works. See its console and power-cycle it. "+
			"If it does not come back, correct the declaration. Then reset the machine from another boot medium, and set the annotation "+
			"ichor.maesh.dev/rejoin that Ready shows. Or remove the machine", h.Machine.Name, h.Machine.Live.Why())
	}
	return h.Wait(reasons.MachineUnreachable, "%s does not answer (%s), so nothing is changed on it. "+
		"Bring it back", h.Machine.Name, h.Machine.Live.Why())
}

// turn waits for the machines that go first. What was begun goes on. Whoever only has the lock, or a Node that is still cordoned for a
// change that failed, gives that back: another machine may have been given a change since.
func (h change) turn() step.Decision {
	node, _ := h.Machine.Node.Get()
	if (h.c.Last.Open() || h.Machine.Config.Given) && (h.c.Underway || node.Ours) {
		return nil
	}
	wait, ok := rollout.Turn(h.Target, h.c.ID()).(step.Wait)
	if !ok {
		return nil
	}
	wait.Lock = step.GiveBack
	if node.Ours {
		wait.Lock = step.Undo
	}
	return wait
}

// postpone gives a worker back that cannot be drained. Nobody waits for the pods of one machine for ever; control planes go first in any
// case, and what keeps one of them keeps all.
func (h change) postpone() step.Decision {
	node, _ := h.Machine.Node.Get()
	proceeds := !node.ProceedAt.IsZero() && h.verdict() == Staged
	if !h.c.Overdue || h.Machine.Role != facts.Worker || !node.Ours || len(node.Evictable) == 0 || proceeds {
		return nil
	}
	return h.Act(step.Postpone, "Node %s could not be drained in time (spec.forProvider.drain.timeout). Giving it back. Pods left (%d): %s",
		node.Name, len(node.Evictable), step.Some(node.Evictable))
}

// givenBack reports whether the machine waits for its next turn, because it could not be drained.
func (h change) givenBack() bool {
	return h.c.Last.Postponed && (h.verdict() == Staged || (h.c.Drain && h.c.Last.Change == h.c.ID()))
}

// nextTurn of a machine that was given back begins as the first one did.
func (h change) nextTurn() step.Decision {
	if !h.givenBack() {
		return nil
	}
	if wait, ok := rollout.Turn(h.Target, h.c.ID()).(step.Wait); ok {
		wait.Message = fmt.Sprintf("%s could not be drained in time and was given back. It has its next turn after the others. %s",
			h.Machine.Name, wait.Message)
		return wait
	}
	return step.First(h.allowed, h.stage)
}

// allowed says why the machine may not be changed now, or is nil. Another Talos is not even installed where the machine may not reboot: a
// reboot for any other reason would boot it. Another minor version of Kubernetes ends with a reboot's worth of downtime in any case.
func (h change) allowed() step.Decision {
	judge := guard.Change
	if h.c.IsUpgrade() || h.c.Drain || h.c.isOneWay() {
		judge = guard.Reboot
	}
	if refusal := judge(h.Cluster, h.Machine.ID); refusal != nil {
		return step.Refuse{Refusal: refusal}
	}
	return nil
}

// save has a snapshot of etcd taken before the machine goes down with the only member, or gets an etcd or an API server from which there is
// no way back. An etcd that does not serve gives none: whoever corrects what has stopped it must get through.
func (h change) save() step.Decision {
	node, _ := h.Machine.Node.Get()
	only := h.Cluster.ApprovedControlPlanes() == 1 && h.Cluster.Pace.AcceptDowntime && h.verdict() != Drifted
	if !h.c.Saves || h.Machine.Role != facts.ControlPlane || (!only && !h.c.isOneWay()) || etcd.Fails(h.Cluster, h.Machine) || node.Ours ||
		h.Cluster.TakenAt.Sub(h.Cluster.Saved) < facts.SavedFor {
		return nil
	}
	return h.Act(step.Snapshot, "Taking a snapshot of etcd before %s is changed", h.Machine.Name)
}

// checkWithdrawn refuses to restart a machine for a withdrawn upgrade if its default boot entry is unknown. A reboot and a rollback could
// both boot another version then.
func (h change) checkWithdrawn() step.Decision {
	if !h.c.Withdrawn || h.c.Upgrade.IsDefaultBoot {
		return nil
	}
	return step.Refuse{Refusal: guard.Refuse(reasons.Upgrading,
		"Restore that version in the spec to finish the upgrade. A Rollback operation can undo it afterwards",
		"%s may have Talos %s installed for its next boot, and the spec no longer has that version. The provider does not restart the machine",
		h.Machine.Name, h.c.Upgrade.Version)}
}

// fellBack writes down that the machine did not boot another Talos: its boot loader has the earlier one run again, without a word.
func (h change) fellBack() step.Decision {
	if !h.c.Upgrade.FellBack {
		return nil
	}
	return h.Act(step.GiveUp, "%s did not work with Talos %s, and went back to the version that it ran before",
		h.Machine.Name, h.c.Upgrade.Version)
}

// upgraded has a machine that runs another Talos since its last change show that it works, before it is given another configuration. One
// that takes too long may need just that.
func (h change) upgraded() step.Decision {
	if h.c.IsUpgrade() || !h.c.Last.IsOpenUpgrade() {
		return nil
	}
	d := step.First(h.Back, h.confirm)
	if _, waits := d.(step.Wait); waits && h.c.Overdue {
		return nil
	}
	return d
}

// takeBack ends the try of what is not declared any more. The machine has its earlier configuration again then: from a try that followed
// another one it would go back to that one, and not to what has worked.
func (h change) takeBack() step.Decision {
	switch {
	case h.c.IsUpgrade(), h.c.Last.Change == h.c.Change:
		return nil
	case !h.c.Tentative:
		return h.awaitRevert()
	}
	return h.Act(step.TakeBack, "%s tries an earlier declaration. Giving it back what it had before", h.Machine.Name)
}

// awaitRevert waits for the timeout of a try. Any apply before then would cancel the revert or make the tried configuration its target.
func (h change) awaitRevert() step.Decision {
	if !h.c.AwaitsRevert {
		return nil
	}
	return h.Wait(reboot.WaitingForMachine, "%s runs an unconfirmed configuration in try mode, "+
		"and its previous configuration cannot be read. Waiting until Talos reverts the try, which takes a few minutes", h.Machine.Name)
}

// try has the machine take the declared configuration on for a while.
func (h change) try() step.Decision {
	return h.Act(step.Try, "Changing the configuration of %s without a reboot. It goes back by itself if it does not work", h.Machine.Name)
}

// drained takes the pods off a machine that gets another minor version of its kubelet. Kubernetes supports that on an empty Node only.
func (h change) drained() step.Decision {
	if !h.c.Drain {
		return nil
	}
	return step.First(h.begin, h.nextTurn, h.postpone, h.NodeKnown, h.Cordon, h.Drain)
}

// begin the time that the machine has to be drained.
func (h change) begin() step.Decision {
	if h.c.Last.Change == h.c.ID() && h.c.Last.Open() {
		return nil
	}
	return h.Act(step.Begin, "Draining %s for another version of its kubelet", h.Machine.Name)
}

// reverted writes down that the machine has its earlier configuration again. Within the time of the try it cannot have gone back: then the
// declared one never got there.
func (h change) reverted() step.Decision {
	if h.c.Last.Change != h.c.ID() || !h.c.Last.Open() || h.c.Trying || h.c.Last.Begun {
		return nil
	}
	return h.Act(step.GiveUp, "%s did not work with %s, and went back to its earlier configuration", h.Machine.Name, h.c.Last.With)
}

func (h change) refuse() step.Decision {
	if h.c.IsUpgrade() {
		return h.refuseTalos()
	}
	return step.Refuse{Refusal: guard.Refuse(reasons.Reverted,
		"Correct the declaration: status.atProvider.config.diff shows the change, and the events of this TalosMachine what did not work. "+
			"Or, "+tryAgain,
		"%s did not work with %s, and has its earlier configuration again. No other machine is given it", h.Machine.Name, h.c.Last.With)}
}

// refuseTalos says why a machine is not upgraded once more. What it printed in a boot that failed is not in the log of this one.
func (h change) refuseTalos() step.Decision {
	if h.c.Last.Why != "" {
		return step.Refuse{Refusal: guard.Refuse(reasons.RolledBack,
			"If its configuration is the cause, correct the declaration, and this goes on by itself. If not, see talosctl dmesg for what else "+
				"the installer said, and correct that. Then, "+tryAgain+". Or declare another version",
			"%s does not install Talos %s: %s. It runs on as it was. No other machine is upgraded",
			h.Machine.Name, h.c.Upgrade.Version, h.c.Last.Why)}
	}
	return step.Refuse{Refusal: guard.Refuse(reasons.RolledBack,
		"See why on its console, or in what it wrote then: talosctl read /var/log/kernel.log. Correct that. Then, "+tryAgain+
			". Or declare a newer version",
		"%s did not work with Talos %s, and went back to the version that it ran before. No other machine is upgraded",
		h.Machine.Name, h.c.Upgrade.Version)}
}

const tryAgain = "to try the same again, give the annotation ichor.maesh.dev/retry a new value, such as the date"

// confirm has the machine boot with what it works with, too, and writes down that it works.
func (h change) confirm() step.Decision {
	if h.verdict() == InSync && !h.c.Last.Open() {
		return nil
	}
	if h.c.Withdrawn && h.Live.TalosVersion.IsKnown() { // Otherwise the machine may have booted the new version.
		return h.Act(step.Discard, "The upgrade of %s to Talos %s is cancelled", h.Machine.Name, h.c.Last.Talos)
	}
	if h.c.Last.IsOpenUpgrade() {
		if !h.Live.TalosVersion.IsKnown() {
			return h.waitForComparison("its Talos version is unknown: " + h.Live.TalosVersion.Why())
		}
		return h.Act(step.Confirm, "%s runs Talos %s and works", h.Machine.Name, h.c.Last.Talos)
	}
	return h.Act(step.Confirm, "%s works with the declared configuration. Keeping it", h.Machine.Name)
}

// updateNode comes last, since a taint may evict pods: from one machine after the other, each of which works.
func (h change) updateNode() step.Decision {
	node, _ := h.Machine.Node.Get()
	if !node.Outdated {
		return nil
	}
	return step.First(h.turn, func() step.Decision {
		return h.Act(step.UpdateNode, "Setting the declared labels and taints of Node %s", node.Name)
	})
}

// stage puts the declared configuration on disk. The only control plane can be rebooted by nobody but a person, so its
// configuration is staged all the same: then the reboot is all that is left to do by hand.
func (h change) stage() step.Decision {
	if h.c.IsUpgrade() {
		return h.Act(step.InstallTalos, "Installing Talos %s on %s, beside the version that it runs", h.c.Upgrade.Version, h.Machine.Name)
	}
	if h.verdict() == Drifted {
		return h.Act(step.Begin, "Draining %s once more", h.Machine.Name)
	}
	return h.Act(step.Stage, "Writing the declared configuration to the disk of %s, for its next boot", h.Machine.Name)
}
