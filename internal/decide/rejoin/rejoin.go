// Package rejoin says what becomes of a blank machine: whether it is new, or has lost the disk with which it was a member of its
// cluster, and what has to happen before it gets its configuration. It must never take what is not known for a no: a control
// plane that joins throws the member with its own name out of etcd, which no guard would have let through, and an installation
// writes to a disk that may be another one by now.
//
//	never a member     install
//	a member before    wait for a person's word; then a worker: install; a control plane, under the lock:
//	                   guard, remove its dead member, install, and the lock is given back when it votes again
//	no data of etcd    the same, but nobody can be asked, so there is no lock; and Bootstrap is never sent again
//
// The Node of the machine stays: it has the same UUID, so the kubelet takes it over, ends the pods that are not there any more
// and starts those that belong there, and what was attached is detached by Kubernetes. To delete it first would lose its labels.
package rejoin

import (
	"fmt"
	"slices"
	"strings"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/internal/decide/etcd"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/guard"
	"github.com/maesh/provider-ichor/internal/decide/step"
)

// Next returns the one thing to do now for machine t, if it is blank. An installation that is free needs no lock.
func Next(f facts.Cluster, t facts.MachineID) step.Decision {
	m, ok := f.Machine(t)
	switch live, known := m.Live.Get(); {
	case ok && !known: // The lock is kept because the machine may be rebooting after its installation.
		return step.Wait{
			Reason: reasons.DiskLost, Lock: step.Keep, Message: fmt.Sprintf("%s stopped responding (%s); retrying", m.Name, m.Live.Why()),
		}
	case ok && live.Mode != facts.Maintenance:
		return step.Done{}
	}
	if refusal := guard.Identity(f, t); refusal != nil {
		return refuse(refusal)
	}
	l := look(f, m)
	lost, unknown := l.wasMember()
	switch {
	case unknown != nil:
		return refuse(unknown)
	case !lost:
		return l.install(true, "%s is new and gets its configuration", m.Name)
	case m.Rejoin != l.life:
		return step.Wait{Reason: reasons.DiskLost, Message: l.whatNow(), Lock: step.GiveBack}
	case m.Role == facts.Worker, l.dataIsGone():
		return l.install(true, "Installing %s again, on %s", m.Name, m.Disk)
	}
	return l.joinAgain()
}

// Lost reports whether machine t is known to have been a member of its cluster, and is blank now.
func Lost(f facts.Cluster, t facts.MachineID) bool {
	m, _ := f.Machine(t)
	if live, _ := m.Live.Get(); live.Mode != facts.Maintenance || guard.Identity(f, t) != nil {
		return false
	}
	lost, _ := look(f, m).wasMember()
	return lost
}

func refuse(r *guard.Refusal) step.Decision { return step.Refuse{Refusal: r, Lock: step.GiveBack} }

func (l loss) install(free bool, format string, args ...any) step.Decision {
	a := step.Look(l.f, l.m).Act(step.Install, format, args...)
	a.Free = free
	return a
}

// A loss is the facts, looked at from one blank machine.
type loss struct {
	f facts.Cluster
	m facts.Machine
	// life is what names the time that the machine was a member: the word of a person has to be the same.
	life string
	// etcd is what the other control planes say of the member that the machine was.
	etcd etcd.Finding
}

func look(f facts.Cluster, m facts.Machine) loss {
	l := loss{f: f, m: m, life: Life(m)}
	if id := namesake(f, m); id != 0 {
		// It is known by its name, whatever else is known: by this the machine would throw it out.
		l.m.LastMember = id
		l.f.Machines = slices.Clone(f.Machines)
		l.f.Machines[slices.IndexFunc(f.Machines, func(o facts.Machine) bool { return o.ID == m.ID })] = l.m
	}
	l.etcd = l.found()
	return l
}

// namesake returns the member of etcd that has the machine's hostname and that no other machine runs, or zero.
func namesake(f facts.Cluster, m facts.Machine) facts.MemberID {
	for _, v := range etcd.Voters(f, m.ID) {
		members, _ := v.Members.Get()
		for _, e := range members {
			if owner, owned := etcd.Owner(f, e.ID); e.Name == m.Hostname && (!owned || owner.ID == m.ID) {
				return e.ID
			}
		}
	}
	return 0
}

// found is what etcd says of the machine. Of a machine that nobody ever saw as a member, and whose name no member has, a voter
// that serves can tell that it is none, whoever else the others are: it is blank, so it runs nothing. And in a cluster whose
// etcd nobody has begun there is nothing to be a member of.
func (l loss) found() etcd.Finding {
	tells := slices.ContainsFunc(etcd.Healthy(etcd.Voters(l.f, l.m.ID)), func(v facts.View) bool { return v.Members.IsKnown() })
	if l.m.Role == facts.Worker || !l.begun() || (tells && len(etcd.IDs(l.m)) == 0) {
		return etcd.Finding{State: etcd.Absent}
	}
	return etcd.Find(l.f, l.m)
}

// begun reports whether the cluster has an etcd, or had one, as far as anybody wrote down or tells.
func (l loss) begun() bool { return l.f.Bootstrapped != "" || etcd.Begun(l.f) }

// wasMember reports whether the machine was a member of its cluster, or refuses if nobody can tell. What was written down is
// enough. An object that was restored without it, or is from before it was written down, is known by what is left in the
// cluster: a member of etcd, or a Node with the machine's UUID; and where no etcd answers, by the record that Bootstrap was sent
// to this very machine.
func (l loss) wasMember() (bool, *guard.Refusal) {
	node, known := l.m.Node.Get()
	bootstrapped := l.etcd.State == etcd.Unknown && l.f.Bootstrapped != "" && strings.EqualFold(l.f.Bootstrapped, l.uuid())
	switch {
	case l.noted(), node.Exists, bootstrapped, l.etcd.State == etcd.Listed, l.etcd.State == etcd.Vanishing:
		return true, nil
	case l.etcd.State == etcd.Unknown:
		return false, guard.Rejoin(l.f, l.m.ID)
	case l.m.Role == facts.Worker && !known && l.begun():
		return false, &guard.Refusal{
			Reason:  reasons.UnknownMembers,
			Message: fmt.Sprintf("%s is blank, and it is not known whether it was part of the cluster before: %s", l.m.Name, l.m.Node.Why()),
			WayOut: "Nothing is sent to it before its Node can be looked up. Bring the Kubernetes API of the cluster back. " +
				"This goes on by itself then",
		}
	}
	return false, nil
}

// noted reports whether it was written down that this very machine was a member, and not one that was declared here before.
func (l loss) noted() bool {
	uuid, _, _ := strings.Cut(l.m.Joined, "/")
	return uuid != "" && (l.uuid() == "" || strings.EqualFold(uuid, l.uuid()))
}

func (l loss) uuid() string { return uuidOf(l.m) }

// dataIsGone reports whether nobody has data of etcd any more: every other control plane answers, and none may have any.
func (l loss) dataIsGone() bool {
	return l.m.Role == facts.ControlPlane && !slices.ContainsFunc(l.f.Machines, func(o facts.Machine) bool {
		live, answers := o.Live.Get()
		return o.ID != l.m.ID && o.IsApprovedControlPlane() && (!answers || etcd.MayHaveData(live))
	})
}

// AwaitsRestore reports whether a control plane waits for a person to restore etcd: it is configured and without data, and so is
// every other one of a cluster that had some.
func AwaitsRestore(f facts.Cluster, m facts.Machine) bool {
	live, _ := m.Live.Get()
	l := loss{f: f, m: m}
	return l.noted() && facts.Is(live.EtcdService, "Preparing") && !etcd.MayHaveData(live) && l.dataIsGone()
}

// joinAgain takes a control plane back whose word was given.
func (l loss) joinAgain() step.Decision {
	if l.etcd.State == etcd.Absent {
		return l.install(false, "Installing %s again, on %s. It joins etcd then", l.m.Name, l.m.Disk)
	}
	if refusal := guard.Rejoin(l.f, l.m.ID); refusal != nil {
		return refuse(refusal)
	}
	t := step.Look(l.f, l.m)
	if d := step.First(t.Unpaused, func() step.Decision { return t.Unheld(l.m.Name, "Its old member stays in etcd") }); d != nil {
		return t.Settle(d, false, false)
	}
	a := t.Act(step.RemoveLostMember, "%s has lost its disk: "+
		"removing its old member %x from etcd through another control plane", l.m.Name, uint64(l.etcd.Member.ID))
	a.Member = l.etcd.Member.ID
	return a
}

// whatNow says what happened to the machine and how a person goes on.
func (l loss) whatNow() string {
	text := fmt.Sprintf("%s was part of the cluster and is blank now: its disk was wiped or replaced, or it has booted "+
		"from another medium. Nothing is sent to it. If its disk still has its data, boot it from that disk", l.m.Name)
	if l.m.Rejoin != "" {
		text += fmt.Sprintf(". Its annotation ichor.maesh.dev/rejoin: %q is from an earlier time and does not count", l.m.Rejoin)
	}
	word := fmt.Sprintf("annotate this TalosMachine with ichor.maesh.dev/rejoin: %q", l.life)
	switch {
	case l.m.Role == facts.Worker:
		text += fmt.Sprintf(". To remove it, annotate this TalosMachine with ichor.maesh.dev/allow-delete: \"true\" and delete it. "+
			"To install it again on %s, %s", l.m.Disk, word)
	case l.dataIsGone():
		text += fmt.Sprintf(". Otherwise the data of etcd is lost: no other control plane has it. "+
			"Without a snapshot of etcd, delete the TalosCluster and declare it again. With a snapshot, install the machine again on %s: %s. "+
			"When its etcd service is in state Preparing, run talosctl bootstrap --recover-from=<snapshot>", l.m.Disk, word)
	default:
		text += fmt.Sprintf(". To replace it with another machine, approve that one first, and delete this one then. "+
			"To remove its old member from etcd and install it again on %s, %s", l.m.Disk, word)
	}
	return text
}
