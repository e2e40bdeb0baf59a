// Package restore takes a cluster back to a snapshot of its etcd. It must never begin a second etcd: whoever may have data of the old one
// is wiped before the first member of the new one begins, and that one is chosen once.
//
//	guard     who is there, who is lost by a person's word, and what is lost with them
//	save      copy the etcd data of each control plane to the snapshot store, whether or not its member serves
//	wipe      each control plane that may have data: note the boot, reset what etcd and pods keep, wait for its etcd service to prepare
//	recover   one of them gets the snapshot and begins a new etcd with it; it is written down first that it is told so
//	join      the others join by themselves, and vote
//
// Nothing can be taken back from the first wipe on. The configuration of each machine stays, and so do its keys.
package restore

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/internal/decide/etcd"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/guard"
	"github.com/maesh/provider-ichor/internal/decide/step"
)

// patience is how long a machine may unpack a snapshot before it counts as one that was never told to. It says the same meanwhile.
const patience = 15 * time.Minute

// preparing is the state of an etcd service that waits to be begun, or is about to run.
const preparing = "Preparing"

// settling is how long etcd may take to serve again by itself, once it was seen not to. It does not serve while it elects a leader, nor
// right after all control planes have booted: a power cut must not cost what was written since the snapshot.
const settling = 2 * time.Minute

// A Restore is what was asked for, and how far it is.
type Restore struct {
	// Acknowledged is true if whoever asks knows the ID of the cluster.
	Acknowledged bool
	// Snapshot that etcd is taken back to, and Named the one that a person has chosen, if any.
	Snapshot, Named string
	// TakenAt is when that snapshot was taken, and Revision what etcd had by then, as far as that is known.
	TakenAt  time.Time
	Revision int64
	// Lost are control planes that are destroyed, or turned off for good, by a person's word.
	Lost []facts.MachineID
	// Copies are the copies of etcd data that this restore has saved.
	Copies []Copy
	// Empty maps each machine whose stopped etcd service has an empty data directory to the boot in which that was observed.
	Empty map[facts.MachineID]string
	// Wiped are machines whose data was told to go, by the boot in which that was.
	Wiped map[facts.MachineID]string
	// Since is when the first of them was written down; zero before.
	Since time.Time
	// Founder is the machine that was told to begin etcd, in the boot Told and at the time At; empty before.
	Founder facts.MachineID
	Told    string
	At      time.Time
	// Stopped is true if a person has called it off. That counts before the first wipe, and once etcd did not begin with the snapshot: another
	// restore begins then. In between the cluster has no etcd at all, and nobody is helped.
	Stopped bool
	// Behind says what of the snapshot the Kubernetes API does not show yet, or is empty.
	Behind string
}

// Begun reports whether anything was done that cannot be taken back, or may have been. What is to be wiped is written down before: a
// machine that runs on in that boot was not, and its etcd may serve again by now.
func (r Restore) Begun(f facts.Cluster) bool {
	for id, told := range r.Wiped {
		m, _ := f.Machine(id)
		if t := step.Look(f, m); !t.Answers || t.Busy() || !facts.Is(t.Live.BootID, told) {
			return true
		}
	}
	return r.Founder != ""
}

// Steps that are taken, for people.
func Steps(f facts.Cluster, r Restore) []string {
	var wiped []string
	for _, m := range r.planes(f) {
		wiped = append(wiped, m.Name)
	}
	from := "select the most recent data among those copies and the stored snapshots"
	if r.Snapshot != "" {
		from = "verify snapshot " + r.Snapshot
	}
	since := "then"
	if !r.TakenAt.IsZero() {
		since = r.TakenAt.UTC().Format(time.RFC3339)
	}
	if r.Revision > 0 {
		since += fmt.Sprintf(" (revision %d)", r.Revision)
	}
	return []string{
		"copy the etcd data of " + strings.Join(wiped, ", ") + " to the snapshot store",
		from, "acquire the lock", "wipe the data of etcd and pods on " + strings.Join(wiped, ", "),
		"begin a new etcd on one of them with the snapshot: what was written since " + since + " is lost", "the others join, and vote",
	}
}

// planes are the control planes that take part. One that is said to be lost and answers before etcd has begun is wiped, too: it would go on
// with the old one.
func (r Restore) planes(f facts.Cluster) []facts.Machine {
	var all []facts.Machine
	for _, m := range f.Machines {
		lost := slices.Contains(r.Lost, m.ID) && (r.Founder != "" || !m.Live.IsKnown())
		if m.IsApprovedControlPlane() && !m.IsKeptOut() && !lost {
			all = append(all, m)
		}
	}
	return all
}

// Judge says why a restore may not begin, and what a person can do about it; nil if it may.
func Judge(f facts.Cluster, r Restore) *guard.Refusal {
	if !r.Acknowledged {
		return guard.Refuse(reasons.NotAcknowledged,
			"Read status.atProvider.clusterID of the TalosCluster. If that is the cluster that you mean, create another operation with it",
			"The cluster ID that was given is not that of TalosCluster %s", f.Name)
	}
	h := etcd.HealthOf(f)
	serves := h.Serves()
	// Without a member list there is no verdict. A healthy voter follows a leader, so etcd serves then too.
	if healthy := len(etcd.Healthy(etcd.Voters(f, ""))); h.Verdict == etcd.Untold && healthy > 0 {
		serves, h.Serving, h.Voters = true, healthy, f.ApprovedControlPlanes()
	}
	switch {
	case serves && r.Named == "":
		return guard.Refuse(reasons.EtcdServes,
			"Repair or replace what does not work. To take a cluster that works back to an earlier time, create another operation that names the "+
				"snapshot in spec.restore.snapshot",
			"The etcd of TalosCluster %s serves: %d of %d voters are healthy", f.Name, h.Serving, h.Voters)
	case serves && r.Named == f.Restored: // The same operation, created again, would wipe what was written since.
		return guard.Refuse(reasons.EtcdServes,
			"To take it back once more, remove the annotation ichor.maesh.dev/restored from the TalosCluster",
			"The etcd of TalosCluster %s was taken back to snapshot %s already, and serves", f.Name, r.Named)
	}
	for _, m := range f.Machines {
		if r := r.plane(f, m); r != nil {
			return r
		}
	}
	if !slices.ContainsFunc(r.planes(f), isConfigured) {
		return guard.Refuse(reasons.NoTargets,
			"Have one of them join again, with another disk if it has to be, as its TalosMachine says. Then create another operation without it "+
				"in spec.restore.lost",
			"TalosCluster %s has no control plane left on which etcd could begin", f.Name)
	}
	return guard.Suspended(f)
}

// plane refuses a control plane of which nobody knows whether it has data of the old etcd: with another one it would go on with that.
func (r Restore) plane(f facts.Cluster, m facts.Machine) *guard.Refusal {
	if !m.IsApprovedControlPlane() || m.IsKeptOut() {
		return nil
	}
	if refusal := guard.Identity(f, m.ID); refusal != nil {
		return refusal
	}
	switch lost := slices.Contains(r.Lost, m.ID); {
	case lost && m.Live.IsKnown():
		return guard.Refuse(reasons.MachineAnswers, "Create another operation without it",
			"%s answers, and is said to be lost", m.Name)
	case !lost && !m.Live.IsKnown():
		return guard.Refuse(reasons.MachineUnreachable,
			"Bring it back. If it is destroyed, or turned off for good, add its name to spec.restore.lost of this operation",
			"%s does not answer (%s), so it may have data of the old etcd, and could go on with it", m.Name, m.Live.Why())
	case !lost:
		return guard.Policy(m, facts.Update)
	}
	return nil
}

func isConfigured(m facts.Machine) bool {
	live, _ := m.Live.Get()
	return live.Mode == facts.Configured
}

// Next returns the one thing to do now. Its machine is that of the step.
func Next(f facts.Cluster, r Restore) step.Decision {
	if !r.Begun(f) {
		if r.Stopped {
			return step.Done{}
		}
		if refusal := Judge(f, r); refusal != nil {
			return step.Refuse{Refusal: refusal, Lock: step.GiveBack}
		}
		if d := r.settles(f); d != nil {
			return d
		}
	}
	if r.founderLost(f) {
		r.Founder = ""
	}
	planes := r.planes(f)
	if r.Founder == "" {
		if d := r.save(f); d != nil {
			return d
		}
		if d := r.wipeNext(f, planes); d != nil {
			return d
		}
	}
	if d := r.recover(f, planes); d != nil {
		return d
	}
	for _, m := range planes {
		if d := joined(f, m); d != nil {
			return d
		}
	}
	if r.Behind != "" {
		return wait("Etcd serves again, and the Kubernetes API does not show all of the snapshot yet: %s. "+
			"If it stays so, see the logs of the API servers", r.Behind)
	}
	return step.Done{}
}

// settles waits, before anything is wiped, as long as etcd may serve again by itself. Whoever wants a cluster back at an earlier time has
// named it.
func (r Restore) settles(f facts.Cluster) step.Decision {
	since := f.TakenAt.Sub(r.Since)
	if r.Since.IsZero() || since >= settling || r.isNamed(f) || !mayServe(f) {
		return nil
	}
	return step.Wait{Reason: reasons.RestoringEtcd, Lock: step.GiveBack, Message: "Etcd does not serve, and so many control planes answer " +
		"that it may again by itself. Waiting until it does, for two minutes, before anything is wiped"}
}

// isNamed reports whether a person has chosen a snapshot to which etcd was not taken back already.
func (r Restore) isNamed(f facts.Cluster) bool { return r.Named != "" && r.Named != f.Restored }

// mayServe reports whether so many control planes may run etcd with data that they have a quorum once they have found each other.
func mayServe(f facts.Cluster) bool {
	up := 0
	for _, m := range f.Machines {
		live, answers := m.Live.Get()
		if m.IsApprovedControlPlane() && !m.IsKeptOut() && answers && etcd.MayHaveData(live) && !hasEnded(live) {
			up++
		}
	}
	return etcd.HasQuorum(up, f.ApprovedControlPlanes())
}

// IsOver reports whether a restore that was refused for this reason is not needed any more: etcd serves, and nobody has chosen a snapshot.
// Left there, it would begin whenever etcd did not serve for a moment.
func IsOver(r Restore, refusal *guard.Refusal) bool {
	return refusal != nil && refusal.Reason == reasons.EtcdServes && r.Named == ""
}

// Turn is the machine that the next step is for. While nothing can be done it is one of those that take part, if there are any.
func Turn(f facts.Cluster, r Restore) facts.MachineID {
	if a, ok := Next(f, r).(step.Act); ok {
		return a.Machine
	}
	for _, m := range r.planes(f) {
		return m.ID
	}
	return ""
}

// founderLost reports whether the machine on which etcd was to begin is gone, and nobody else can have anything of the new etcd. It begins
// on another one then. That no member serves is not enough: they do not for a moment while they elect a leader.
func (r Restore) founderLost(f facts.Cluster) bool {
	m, _ := f.Machine(r.Founder)
	return r.Founder != "" && slices.Contains(r.Lost, r.Founder) && !m.Live.IsKnown() &&
		!slices.ContainsFunc(r.planes(f), func(o facts.Machine) bool {
			live, answers := o.Live.Get()
			return !answers || etcd.MayHaveData(live)
		})
}

// withoutFounder is nil if the others go on without the machine on which etcd began.
func (r Restore) withoutFounder(f facts.Cluster) step.Decision {
	switch {
	case len(etcd.Healthy(etcd.Voters(f, ""))) > 0:
		return nil
	case r.Stopped:
		return step.Done{}
	}
	return step.Refuse{Irreversible: true, Lock: step.Keep, Refusal: guard.Refuse(reasons.RestoreFailed,
		"Bring control planes back. If they are gone for good, set spec.cancel of this operation to true, and create another one",
		"The machine on which etcd began is lost, and the others do not serve without it")}
}

// QuorumLost reports whether nobody gets any further in the cluster before it has an etcd again.
// A member that was restarted without a quorum does not respond, so there may be no member left to report the loss.
func QuorumLost(f facts.Cluster) bool {
	verdict := etcd.HealthOf(f).Verdict
	return verdict == etcd.QuorumLost || (verdict == etcd.Untold && len(f.Etcd.Views) == 0 && !mayServe(f))
}

// wait keeps the lock: nothing else may meet a cluster without its etcd.
func wait(format string, args ...any) step.Decision {
	return step.Wait{Reason: reasons.RestoringEtcd, Message: fmt.Sprintf(format, args...), Irreversible: true, Lock: step.Keep}
}

// ready waits until a machine can be told anything.
func ready(t step.Target) step.Decision {
	boot := t.Live.BootID
	switch {
	case !t.Answers:
		return wait("%s does not answer (%s). Waiting until it is back. If it does not come back, see its console. If it is destroyed, or "+
			"turned off for good, add its name to spec.restore.lost of this operation", t.Machine.Name, t.Machine.Live.Why())
	case t.Busy():
		return wait("%s is in stage %q. Waiting until that is over. If it hangs, see its console", t.Machine.Name, t.Live.Stage)
	case !boot.IsKnown():
		return waitForFact(t, "boot ID", boot.Why())
	case t.Live.Mode == facts.Configured && !t.Live.TalosVersion.IsKnown(): // The version determines which volumes hold the etcd data.
		return waitForFact(t, "Talos version", t.Live.TalosVersion.Why())
	}
	return nil
}

func waitForFact(t step.Target, name, cause string) step.Decision {
	return wait("The %s of %s cannot be read (%s), so nothing is sent to it. Resumes automatically when it can be read",
		name, t.Machine.Name, cause)
}

// wipeNext returns the next step of the wipe phase, or nil once no control plane has etcd data.
//
// A wiped machine rejoins the old etcd cluster if that cluster still has a quorum when the machine boots. While that is possible, the
// restore records all boots first and then sends the wipes without waiting for the reboots.
func (r Restore) wipeNext(f facts.Cluster, planes []facts.Machine) step.Decision {
	var first, refusal, note, wipe step.Decision
	holders := 0
	for _, m := range planes {
		d := r.wipe(f, m)
		first = earliest(first, d)
		switch d := d.(type) {
		case step.Act:
			if etcd.MayHaveData(step.Look(f, m).Live) {
				holders++
			}
			if d.Step == step.Note {
				note = earliest(note, d)
			} else {
				wipe = earliest(wipe, d)
			}
		case step.Refuse:
			refusal = earliest(refusal, d)
		case step.Wait, step.Done:
		}
	}
	serves := len(etcd.Healthy(etcd.Voters(f, ""))) > 0
	switch {
	case (!serves && !r.isNamed(f)) || !etcd.HasQuorum(holders, f.ApprovedControlPlanes()):
		return first
	case holders == len(planes):
		return earliest(note, wipe)
	}
	return earliest(refusal, wipe, note)
}

// earliest returns the first decision that is not nil.
func earliest(all ...step.Decision) step.Decision {
	for _, d := range all {
		if d != nil {
			return d
		}
	}
	return nil
}

// wipe is nil once a control plane has no data of etcd. A reset that did not help is noted anew, with the boot that it left.
func (r Restore) wipe(f facts.Cluster, m facts.Machine) step.Decision {
	t := step.Look(f, m)
	if r.isEmpty(t) {
		return nil
	}
	if refusal := guard.Identity(f, m.ID); refusal != nil {
		return step.Refuse{Refusal: refusal, Irreversible: true, Lock: step.Keep}
	}
	if d := ready(t); d != nil {
		return d
	}
	told, boot := r.Wiped[m.ID], t.Live.BootID
	switch {
	case facts.Is(boot, told):
		a := t.Act(step.WipeData, "Wiping the data of etcd and pods on %s", m.Name)
		a.Irreversible = true
		return a
	case told == "" || etcd.Running(m) != 0 || facts.Is(t.Live.EtcdService, "Running") || facts.Is(t.Live.EtcdService, "Failed"):
		return t.Act(step.Note, "It is the turn of %s", m.Name)
	}
	state, _ := t.Live.EtcdService.Get()
	if data := t.Live.EtcdData; state == preparing {
		why := "it has some"
		if !data.IsKnown() {
			why = data.Why()
		}
		return wait("%s was told to wipe its data, has booted, and may have data of etcd still (%s). Waiting until its etcd runs, to wipe it "+
			"once more, or is known to have none. If it stays so, see its etcd service", m.Name, why)
	}
	return wait("%s was wiped, and its etcd service is in state %q. Waiting until it prepares. If it does not, see that service",
		m.Name, state)
}

// isEmpty reports whether a control plane has no data of etcd since it was told to wipe it.
func (r Restore) isEmpty(t step.Target) bool {
	told, boot := r.Wiped[t.Machine.ID], t.Live.BootID
	wiped := told != "" && boot.IsKnown() && !facts.Is(boot, told)
	return t.Answers && !etcd.MayHaveData(t.Live) && (wiped || t.Live.Mode == facts.Maintenance)
}

// recover is nil once the new etcd serves on the machine that it began on.
func (r Restore) recover(f facts.Cluster, planes []facts.Machine) step.Decision {
	i := slices.IndexFunc(planes, func(m facts.Machine) bool { return m.ID == r.Founder || (r.Founder == "" && isConfigured(m)) })
	if i < 0 && r.Founder != "" {
		return r.withoutFounder(f)
	}
	if i < 0 {
		return wait("No control plane has a configuration, so etcd cannot begin. See what their TalosMachines say, and have one join again")
	}
	m := planes[i]
	if votes(f, m) {
		return nil
	}
	t := step.Look(f, m)
	if d := ready(t); d != nil {
		return d
	}
	// One that has unpacked data goes on with that. Told to begin once more, or rebooted in the middle, it would lose it.
	failed, prepares := facts.Is(t.Live.EtcdService, "Failed"), !etcd.MayHaveData(t.Live)
	switch {
	case r.Founder == "", prepares && !facts.Is(t.Live.BootID, r.Told): // What it is told is lost with the boot.
		a := t.Act(step.Recover, "Sending snapshot %s to %s, where etcd begins with it", r.Snapshot, m.Name)
		a.Irreversible = true
		return a
	case failed && r.Stopped:
		return step.Done{}
	case failed:
		return step.Refuse{Irreversible: true, Lock: step.Keep, Refusal: guard.Refuse(reasons.RestoreFailed,
			"To try another snapshot, set spec.cancel of this operation to true, and create another one",
			"The etcd of %s does not begin with snapshot %s: %s", m.Name, r.Snapshot, t.Live.EtcdSays)}
	case facts.Is(t.Live.EtcdService, "Running"): // It has begun.
		return r.withoutQuorum(m)
	case prepares && f.TakenAt.Sub(r.At) > patience:
		return t.Act(step.Reboot, "%s was told to begin etcd and does not. Rebooting it, to tell it once more", m.Name)
	}
	return wait("%s unpacks the snapshot. Waiting until its etcd serves", m.Name)
}

// withoutQuorum waits for the new etcd to serve. It never does if control planes have joined it that are gone since.
func (r Restore) withoutQuorum(m facts.Machine) step.Decision {
	if r.Stopped {
		return step.Done{}
	}
	return wait("The etcd of %s runs and does not serve. Waiting until it does. If control planes had joined it that are gone for good, "+
		"set spec.cancel of this operation to true, and create another one", m.Name)
}

func votes(f facts.Cluster, m facts.Machine) bool {
	return slices.ContainsFunc(etcd.Healthy(etcd.Voters(f, "")), func(v facts.View) bool { return v.Machine == m.ID })
}

// joined waits until a control plane votes in the new etcd. A blank one needs the word of a person first, as always.
func joined(f facts.Cluster, m facts.Machine) step.Decision {
	if live, answers := m.Live.Get(); (answers && live.Mode == facts.Maintenance) || votes(f, m) {
		return nil
	}
	for _, other := range etcd.HealthOf(f).Members {
		if other.Learner && !other.Serves.IsKnown() { // etcd allows only one learner.
			return wait("%s does not vote yet, and no control plane can join while the unreachable etcd member %x is a learner. "+
				"This is normal while that member starts. If its machine is destroyed, add its name to spec.restore.lost of this operation. "+
				"Then remove the member: talosctl etcd remove-member %x", m.Name, other.ID, other.ID)
		}
	}
	return wait("Etcd serves again. Waiting until %s has joined it and votes. If it does not, see its etcd service. If it is destroyed, or "+
		"turned off for good, add its name to spec.restore.lost of this operation", m.Name)
}
