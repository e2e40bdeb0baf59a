// Package removal says which single step of a machine's removal comes next, or why none may. It must never remember
// anything: where a removal stands comes from the facts of the moment, so a pass that ended anywhere is only a slow one.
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
	"github.com/maesh/provider-ichor/internal/decide/guard"
	"github.com/maesh/provider-ichor/internal/decide/step"
)

// Next returns the one thing to do now for the removal of machine t. Steps are not skipped because they were done before,
// only because the facts show that they are done: see begin, finish and teardown, each of which is a list of them.
func Next(f facts.Cluster, t facts.MachineID) step.Decision {
	m, ok := f.Machine(t)
	switch {
	case !ok:
		return step.Refuse{Refusal: guard.Identity(f, t), Lock: step.GiveBack}
	case !m.Approved, m.Removed:
		return step.Done{}
	}
	r := look(f, m)
	return r.settle(r.next())
}

func (r removal) next() step.Decision {
	if refusal := guard.Identity(r.Cluster, r.Machine.ID); refusal != nil {
		return refuse(refusal)
	}
	switch {
	case r.Cluster.Teardown:
		return r.teardown()
	case r.forward():
		return r.finish()
	case r.Etcd.State == etcd.Unknown && r.irreversible():
		return refuse(guard.Leave(r.Cluster, r.Machine.ID))
	}
	return r.begin()
}

// settle says of a decision whether there is a way back, and what becomes of the lock while nothing can be done.
func (r removal) settle(decided step.Decision) step.Decision {
	switch d := decided.(type) {
	case step.Act:
		d.Irreversible = d.Irreversible || r.irreversible()
		decided = d
	case step.Wait:
		d.Irreversible = r.irreversible()
		d.Lock = r.lock(d.Irreversible, step.Keep)
		decided = d
	case step.Refuse:
		d.Irreversible = r.irreversible()
		d.Lock = r.lock(d.Irreversible, step.Undo)
		decided = d
	case step.Done:
	}
	return decided
}

// lock says what becomes of the lock while the removal cannot go on. Where something was begun, giving it up could let a second
// control plane be disturbed. Otherwise others go first, perhaps the very ones that are waited for.
func (r removal) lock(irreversible bool, begun step.Lock) step.Lock {
	node, known := r.Machine.Node.Get()
	switch {
	case r.lends():
		return step.Lend
	case irreversible:
		return step.Keep
	case node.Ours, r.Machine.Record != nil && (begun == step.Undo || (!known && !r.Cluster.Teardown)):
		return begun
	}
	return step.GiveBack
}

// lends reports whether the removal does without the lock although there is only forward, as its record says:
//   - a worker that was sent its reset was drained and has no member of etcd;
//   - a machine that is not reset any more, since no reset wipes it, is drained and out of etcd, and may stay so for as long as a
//     person likes. If it becomes a member again, the guards of the next holder see that.
//
// Any other control plane has the lock until it is blank: if its reset wiped the data of etcd and not its configuration, it joins
// etcd again by itself, and that must not meet a member that is down for something else.
func (r removal) lends() bool {
	return r.Machine.IsKeptOut() || (r.resetSent() && r.Machine.Role == facts.Worker)
}

// Irreversible reports whether the removal of machine t is past the point of no return, or cannot be told not to be: its
// member has left etcd, or a reset was sent, or nobody can tell.
func Irreversible(f facts.Cluster, t facts.MachineID) bool {
	m, ok := f.Machine(t)
	return ok && look(f, m).irreversible()
}

// A removal is a cluster, looked at from the machine that goes.
type removal struct {
	step.Target
	// accepted is true if a person accepted that the disk of this very machine is not wiped.
	accepted bool
	// anyway says why a machine is reset although it did not leave etcd, or is empty.
	anyway string
}

func look(f facts.Cluster, m facts.Machine) removal {
	pinned := guard.Pinned(m)
	accepted := pinned != "" && strings.EqualFold(m.AcceptedUnwiped, pinned)
	if live, _ := m.Live.Get(); accepted && live.UUID != "" && !strings.EqualFold(live.UUID, pinned) {
		// The machine is gone for good, as a person wrote, and another one has its address by now.
		f, m = without(f, m)
	}
	r := removal{Target: step.Look(f, m), accepted: accepted}
	if r.triesAgain() {
		r.anyway = fmt.Sprintf(" (it has added itself to etcd again, as member %x, which never started; "+
			"that member is removed when the machine is blank)", uint64(r.Etcd.Member.ID))
	}
	return r
}

// without returns the facts without what the machine at m's address said: it is not m.
func without(f facts.Cluster, m facts.Machine) (facts.Cluster, facts.Machine) {
	m.Live = facts.Unknown[facts.Live]("another machine has its address")
	f.Machines = slices.Clone(f.Machines)
	for i := range f.Machines {
		if f.Machines[i].ID == m.ID {
			f.Machines[i] = m
		}
	}
	f.Etcd.Views = slices.DeleteFunc(slices.Clone(f.Etcd.Views), func(v facts.View) bool { return v.Machine == m.ID })
	return f, m
}

// forward reports whether the facts show that there is only forward: the member that was written down is gone from etcd, or
// a reset was written down and nobody lists a member of the machine. One that came back by itself with a new member after
// a reset that failed is a member again, and goes back to the guards.
func (r removal) forward() bool {
	if r.Machine.Record == nil || (r.Machine.Record.Member == 0 && !r.Machine.Record.Reset) {
		return false
	}
	if r.Etcd.State == etcd.Vanishing {
		return r.Etcd.Member.ID == r.Machine.Record.Member
	}
	return r.absent() || r.triesAgain()
}

// triesAgain reports whether the machine, whose member was taken out of etcd, has added itself once more and does not get to
// start: it never may, and to remove each of those members first would only have it try again, for ever. Such a member
// runs nowhere and has no vote, so a reset loses nothing with it; what is left of it is removed once the machine is blank.
func (r removal) triesAgain() bool {
	if r.Machine.Record == nil || r.Machine.Record.Member == 0 || r.Machine.IsKeptOut() || r.Etcd.State != etcd.Listed || !r.Answers ||
		r.blank() {
		return false
	}
	e, running := r.Etcd.Member, slices.ContainsFunc(r.Cluster.Etcd.Views, func(v facts.View) bool { return v.Machine == r.Machine.ID })
	return e.Name == "" && e.Learner && e.ID != r.Machine.Record.Member && !running && !etcd.IsListed(r.Cluster, r.Machine.Record.Member)
}

// irreversible is forward, or what cannot be told not to be.
func (r removal) irreversible() bool {
	unsure := r.Machine.Record != nil && r.Machine.Record.Member != 0 && r.Etcd.State == etcd.Unknown
	return r.forward() || r.resetSent() || unsure
}

// resetSent reports whether a reset was sent, or was about to be.
func (r removal) resetSent() bool { return r.Machine.Record != nil && r.Machine.Record.Reset }

// blank reports whether the machine has no configuration.
func (r removal) blank() bool { return r.Answers && r.Live.Mode == facts.Maintenance }

func (r removal) absent() bool { return r.Etcd.State == etcd.Absent }

// nameless reports whether the machine has no member, and nobody knows which machine it is: nothing else of it can be found then.
func (r removal) nameless() bool { return r.absent() && guard.Pinned(r.Machine) == "" }

// untouched reports whether the machine never got a configuration: then there is none that could come back, whether it answers or not.
func (r removal) untouched() bool { return r.Machine.Untouched && (!r.Answers || r.blank()) }

// begin is a removal that can still be called off, up to its last step.
func (r removal) begin() step.Decision {
	return step.First(r.paused, r.stopped, r.checked, r.record, r.empty, r.held, r.voteless, r.idle, r.leave)
}

// voteless ends the removal of a machine that has no member of etcd.
func (r removal) voteless() step.Decision {
	if r.absent() {
		return r.finish()
	}
	return nil
}

// idle waits while the machine would refuse what comes next.
func (r removal) idle() step.Decision {
	if r.Busy() {
		return r.waitForStage(reasons.MachineBusy)
	}
	return nil
}

// paused keeps a removal from beginning. One that has begun ends sooner if it goes on.
func (r removal) paused() step.Decision {
	if node, _ := r.Machine.Node.Get(); node.Ours || r.Machine.Record != nil {
		return nil
	}
	return r.Unpaused()
}

// checked keeps the removal of a running machine from starting while a rollout check fails. The drain itself may make a check fail, so
// a removal that has started continues.
func (r removal) checked() step.Decision {
	if node, _ := r.Machine.Node.Get(); node.Ours || r.Machine.Record != nil || r.blank() || r.untouched() {
		return nil
	}
	return r.Checked()
}

// stopped says why a removal may not begin, or go on, or is nil.
func (r removal) stopped() step.Decision {
	if refusal := deleteguard.CheckObjects(r.Cluster, r.Machine.ID); refusal != nil {
		return refuse(refusal)
	}
	givenUp := r.absent() && (r.accepted || r.untouched())
	removable := r.Machine.RemoveUnreachable && !r.nameless()
	if !r.Answers && !removable && !givenUp {
		return r.unreachable()
	}
	for _, check := range []func(facts.Cluster, facts.MachineID) *guard.Refusal{guard.Leave, guard.Cordons} {
		if refusal := check(r.Cluster, r.Machine.ID); refusal != nil {
			return refuse(refusal)
		}
	}
	if !r.Machine.Node.IsKnown() && !r.blank() && !r.untouched() {
		return r.NodeKnown() // before anything is written down: a removal that has begun keeps the lock from others
	}
	return nil
}

// record writes down what the world cannot tell any more after the next steps.
func (r removal) record() step.Decision {
	if !r.unrecorded() {
		return nil
	}
	return recording(r.Act(step.Record, "Recording the machine UUID and the etcd member of %s", r.Machine.Name), r.noted(false))
}

// unrecorded reports whether what comes next would lose what is not written down. A member with another ID than the one
// written down has come back by itself: that is a new removal.
func (r removal) unrecorded() bool {
	nothingToLose := (r.blank() || r.untouched()) && r.absent()
	return !nothingToLose &&
		(r.Machine.Record == nil || (r.Machine.Record.Reset && !r.absent()) || r.Machine.Record.Member != r.Etcd.Member.ID)
}

// noted is what to write down now. How often the machine was reset is kept, or one that comes back from each reset as a new
// member would be reset for ever.
func (r removal) noted(reset bool) facts.Record {
	boot, _ := r.Live.BootID.Get()
	now := facts.Record{
		UUID:   cmp.Or(guard.Pinned(r.Machine), strings.ToLower(r.Live.UUID)),
		BootID: boot,
		Member: r.Etcd.Member.ID,
		Reset:  reset,
	}
	if was := r.Machine.Record; was != nil {
		now.Resets = was.Resets
		now.KeptOut = was.KeptOut || (r.isHopeless() && !r.blank())
		if !reset && was.Resets > 0 {
			now.BootID = was.BootID // Or nobody could tell any more whether the machine came back from that reset.
		}
	}
	return now
}

// runsNothing reports whether nothing has to be taken off the machine's Node: it is blank, has none, or is dead to Kubernetes as well.
func (r removal) runsNothing() bool {
	node, _ := r.Machine.Node.Get()
	return r.blank() || !node.Exists || (!r.Answers && !node.Ready)
}

// empty takes everything off the machine's Node.
func (r removal) empty() step.Decision {
	if r.runsNothing() {
		return nil
	}
	return step.First(r.Cordon, r.Drain, r.Volumes)
}

// held waits while somebody holds the removal.
func (r removal) held() step.Decision {
	if r.forward() || r.resetSent() {
		return nil
	}
	return r.Unheld("The removal", "Nothing irreversible was done")
}

// leave takes the machine's member out of etcd. The guards have let it through, from the same facts.
func (r removal) leave() step.Decision {
	member := r.Etcd.Member
	own, serves := r.serves()
	runsIt := serves && own == member.ID
	switch {
	case runsIt && r.Leads() && !r.Cluster.Teardown:
		return r.Leadership()
	case !runsIt || r.Machine.IsKeptOut():
		// One that leaves by itself has no data any more and joins anew with its next boot. One that was removed still has
		// them, and etcd does not let it in with those.
		return of(r.irreversibly(step.RemoveMember, "Removing the member of %s (%x) from etcd "+
			"through another control plane%s", r.Machine.Name, uint64(member.ID), r.keptOut(". ")), member.ID)
	}
	return of(r.irreversibly(step.LeaveEtcd, "%s leaves etcd (member %x). "+
		"This is the point of no return", r.Machine.Name, uint64(member.ID)), member.ID)
}

// serves returns the member that the machine itself runs, and whether it is a voter that serves: only such a one can take
// itself out.
func (r removal) serves() (facts.MemberID, bool) {
	for _, v := range r.Cluster.Etcd.Views {
		if v.Machine == r.Machine.ID {
			return v.Self, !v.Learner && r.Answers && facts.Is(v.Healthy, true)
		}
	}
	return 0, false
}

// finish takes a machine that runs no member, or whose member does not matter any more, to its end.
func (r removal) finish() step.Decision {
	switch {
	case r.triesAgain() && r.hasUnknownMemberList(): // That voter may still list the recorded member.
		return refuse(guard.Leave(r.Cluster, r.Machine.ID))
	case r.Etcd.State == etcd.Vanishing:
		return r.Wait(reasons.WaitingForAbsence, "Etcd has removed member %x of %s. Waiting until it is not listed any more by %s. "+
			"If that takes more than ten minutes, see the etcd of %[3]s",
			uint64(r.Etcd.Member.ID), r.Machine.Name, strings.Join(r.Etcd.Listers, ", "))
	case r.blank(), r.untouched(), !r.Answers && r.accepted:
		return r.end()
	case r.Machine.IsKeptOut():
		return r.Wait(reasons.KeptOut, "%s", r.keptOut(""))
	case !r.Answers:
		return r.unanswered()
	case r.Busy() && r.resetSent():
		return r.waitForStage(reasons.WaitingForReset)
	case r.Busy():
		return r.waitForStage(reasons.MachineBusy)
	}
	return r.reset()
}

// keptOut says, after something else, that a machine is only kept out, why, and what a person does about it; or nothing.
func (r removal) keptOut(after string) string {
	if !r.Machine.IsKeptOut() {
		return ""
	}
	return fmt.Sprintf("%s%s was reset %d times and still has its configuration: "+
		"its disk fails, or its platform gives the configuration back. "+
		"It is not reset again, and is kept out of etcd. Remove the configuration from its platform, and wipe or replace its disk by hand. "+
		"This goes on by itself when it answers in maintenance mode. "+
		"Or shut it down. %s", after, r.Machine.Name, r.Machine.Record.Resets, r.accept())
}

func (r removal) waitForStage(reason reasons.Reason) step.Decision {
	return r.Wait(reason, "%s is in stage %q. Waiting until that is over. If it hangs, see its console", r.Machine.Name, r.Live.Stage)
}

// unanswered is a machine without a member that does not answer and that nobody gave up.
func (r removal) unanswered() step.Decision {
	if r.resetSent() {
		return r.Wait(reasons.WaitingForReset, "%s%s", r.awaitBlank(), r.accept())
	}
	if !r.Machine.RemoveUnreachable || r.nameless() {
		return r.unreachable()
	}
	node, known := r.Machine.Node.Get()
	switch {
	case !known && !r.Cluster.Teardown:
		return r.NodeKnown()
	case node.Exists:
		return r.deleteNode(node)
	}
	return r.Wait(reasons.DiskNotWiped, "%s is out of the cluster, but its disk is not wiped, because it does not answer (%s). "+
		"It is reset when it comes back. %s", r.Machine.Name, r.Machine.Live.Why(), r.accept())
}

// end is a machine that is verified to be blank, or given up in writing, or that never had a configuration and so no Node.
func (r removal) end() step.Decision {
	node, known := r.Machine.Node.Get()
	none := r.untouched() && len(r.Machine.LeftoverNodes) == 0
	switch {
	case !known && !none && !r.Cluster.Teardown:
		return r.NodeKnown()
	case node.Exists:
		return r.deleteNode(node)
	}
	why := "%s is gone; a person accepted that its disk is not wiped"
	switch {
	case r.blank():
		why = "%s is blank and answers in maintenance mode"
	case r.untouched():
		why = "%s never got a configuration, so there is nothing to undo"
	}
	last := r.Act(step.Release, why, r.Machine.Name)
	last.Final, last.Free = true, r.Machine.Untouched && r.Machine.Role == facts.Worker
	return last
}

func (r removal) deleteNode(node facts.Node) step.Decision {
	return r.Act(step.DeleteNode, "Deleting Node %s", node.Name)
}

// irreversibly is Act for a step after which there is only forward.
func (r removal) irreversibly(s step.Step, format string, args ...any) step.Act {
	a := r.Act(s, format, args...)
	a.Irreversible = true
	return a
}

func recording(a step.Act, r facts.Record) step.Act {
	a.Record = r
	return a
}

func of(a step.Act, id facts.MemberID) step.Act {
	a.Member = id
	return a
}

func refuse(refusal *guard.Refusal) step.Decision { return step.Refuse{Refusal: refusal} }
