package guard

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/internal/decide/etcd"
	"github.com/maesh/provider-ichor/internal/decide/facts"
)

// A vote is etcd's own answer, laid out for the question whether one of its members may be lost.
//
//	views    every reachable voter but a victim that does not serve: those who have to agree
//	members  the list that they agree on
//	victim   the member that is about to be lost
//	stays    whether it comes back and remains a voter meanwhile
type vote struct {
	f       facts.Cluster
	m       facts.Machine
	victim  facts.Member
	views   []facts.View
	members []facts.Member
	stays   bool
}

// A check is named by what it finds.
type check func(vote) *Refusal

// Each check of a chain relies on those before it only for what to look at, never for a verdict.
var (
	reboot = []check{
		leaderIsMissing,
		listIsUnknown,
		votersDisagree,
		alarmIsRaised,
		learnerIsPresent,
		quorumWouldBreak,
		otherIsUnhealthy,
		memberIsUnmapped,
	}
	defragment = []check{leaderIsMissing, listIsUnknown, votersDisagree, dataIsCorrupt, learnerIsPresent, quorumWouldBreak, otherIsUnhealthy}
	leave      = append(slices.Clone(reboot), replacementIsMissing)
	teardown   = []check{leaderIsMissing, listIsUnknown, votersDisagree, quorumWouldBreak}
)

// judge asks every check of a chain whether the target's member may be lost, or be down for a while if it stays a member.
// A member that is absent already is not judged.
func judge(f facts.Cluster, t facts.MachineID, stays bool, chain []check) *Refusal {
	m, ok := f.Machine(t)
	if !ok {
		return UnknownMachine(f, t)
	}
	found := etcd.Find(f, m)
	switch found.State {
	case etcd.Absent:
		return nil
	case etcd.Unknown:
		if r := leaderIsMissing(newVote(f, m, facts.Member{}, stays)); r != nil && len(f.Etcd.Views) > 0 {
			return r
		}
		return Refuse(reasons.UnknownMembers,
			"Bring the control planes back that do not answer. If a machine is gone for good, remove its member: "+
				"talosctl etcd remove-member <id>. If etcd has lost its quorum for good, restore etcd from a snapshot",
			"It is not known whether %s is a member of etcd: %s", m.Name, found.Why)
	case etcd.Vanishing:
		return Refuse(reasons.MembersDisagree,
			"Wait until the voters agree. If one of them stays behind, repair it",
			"The etcd voters do not agree whether %s is a member. Listed by: %s. "+
				"Others do not list it", m.Name, strings.Join(found.Listers, ", "))
	case etcd.Listed:
	}
	g := newVote(f, m, found.Member, stays)
	for _, c := range chain {
		if r := c(g); r != nil {
			return r
		}
	}
	return nil
}

// HasNoVote reports whether it is certain that a machine has no vote in etcd: etcd was never begun, or its members say with one
// voice that the machine is none of them, or a learner. To let it go changes no quorum. It may get a vote at this very moment:
// what it is to etcd is looked at again before each step, and a member that it has become by then is judged and taken out like
// any other.
func HasNoVote(f facts.Cluster, m facts.Machine) bool {
	found := etcd.Find(f, m)
	if found.State != etcd.Absent && (found.State != etcd.Listed || !found.Member.Learner) {
		return false
	}
	if etcd.NeverBegun(f) {
		return true
	}
	g := newVote(f, m, found.Member, false)
	if leaderIsMissing(g) != nil || listIsUnknown(g) != nil || votersDisagree(g) != nil {
		return false
	}
	// It may run a voter and have left a learner behind.
	ids := etcd.IDs(m)
	return !slices.ContainsFunc(g.members, func(e facts.Member) bool { return !e.Learner && slices.Contains(ids, e.ID) })
}

func newVote(f facts.Cluster, m facts.Machine, victim facts.Member, stays bool) vote {
	g := vote{f: f, m: m, victim: victim, stays: stays, views: etcd.Voters(f, "")}
	g.views = slices.DeleteFunc(g.views, func(v facts.View) bool { return v.Machine == m.ID && !facts.Is(v.Healthy, true) })
	for _, v := range etcd.Healthy(g.views) {
		if list, ok := v.Members.Get(); ok {
			g.members = list
			break
		}
	}
	return g
}

func leaderIsMissing(g vote) *Refusal {
	healthy := etcd.Healthy(g.views)
	if i := slices.IndexFunc(healthy, func(v facts.View) bool { return v.Leader == 0 }); i < 0 && len(healthy) > 0 {
		return nil
	}
	return Refuse(reasons.NoLeader,
		"Bring voters back until more than half of them are up. If they are gone for good, restore etcd from a snapshot",
		"Etcd has no leader and does not serve. Members that answer: %d. None of them has a quorum", len(g.f.Etcd.Views))
}

func listIsUnknown(g vote) *Refusal {
	for _, v := range g.views {
		if !v.Members.IsKnown() {
			return Refuse(reasons.UnknownMembers,
				"Repair that control plane first. This goes on by itself then",
				"%s does not give its list of etcd members: %s", g.name(v.Self), v.Members.Why())
		}
	}
	return nil
}

// votersDisagree compares the lists of all, and leader and term of those that serve: a voter that does not serve follows
// nobody, and whether that may be is for other guards to say.
func votersDisagree(g vote) *Refusal {
	first, rest := g.views[0], g.views[1:]
	for _, v := range rest {
		if !sameMembers(first, v) {
			return disagree(g, first, v, "the members", list(g, first), list(g, v))
		}
	}
	healthy := etcd.Healthy(g.views)
	for _, v := range healthy[1:] {
		if v.Leader != healthy[0].Leader || v.Term != healthy[0].Term {
			return disagree(g, healthy[0], v, "leader and term",
				fmt.Sprintf("%s in term %d", g.name(healthy[0].Leader), healthy[0].Term), fmt.Sprintf("%s in term %d", g.name(v.Leader), v.Term))
		}
	}
	return nil
}

func disagree(g vote, a, b facts.View, about, one, other string) *Refusal {
	return Refuse(reasons.MembersDisagree,
		"Wait until the voters agree. If one of them stays behind, repair it",
		"The etcd voters do not agree on %s. %s says: %s. %s says: %s", about, g.name(a.Self), one, g.name(b.Self), other)
}

// sameMembers compares what counts for quorum: who is a member and who votes.
func sameMembers(a, b facts.View) bool {
	one, _ := a.Members.Get()
	two, _ := b.Members.Get()
	return slices.EqualFunc(sorted(one), sorted(two), func(x, y facts.Member) bool { return x.ID == y.ID && x.Learner == y.Learner })
}

func sorted(list []facts.Member) []facts.Member {
	return slices.SortedFunc(slices.Values(list), func(a, b facts.Member) int { return cmp.Compare(a.ID, b.ID) })
}

func list(g vote, v facts.View) string {
	members, _ := v.Members.Get()
	names := make([]string, 0, len(members))
	for _, e := range sorted(members) {
		name := g.name(e.ID)
		if e.Learner {
			name += " (learner)"
		}
		names = append(names, name)
	}
	return strings.Join(names, ", ")
}

func alarmIsRaised(g vote) *Refusal {
	alarms, known := g.f.Etcd.Alarms.Get()
	if !known {
		return Refuse(reasons.UnknownAlarms,
			"Repair the control planes that do not answer. This goes on by itself then",
			"The alarms of etcd are not known: %s", g.f.Etcd.Alarms.Why())
	}
	if len(alarms) == 0 {
		return nil
	}
	names := make([]string, 0, len(alarms))
	for _, a := range alarms {
		names = append(names, fmt.Sprintf("%s of %s", a.Name, g.name(a.Member)))
	}
	return Refuse(reasons.EtcdAlarm,
		"For NOSPACE, compact and defragment etcd, then disarm the alarm: talosctl etcd alarm disarm. "+
			"For CORRUPT, restore the data of that member from the others",
		"Etcd has raised an alarm: %s", strings.Join(names, ", "))
}

// dataIsCorrupt finds alarms that are about more than space.
func dataIsCorrupt(g vote) *Refusal {
	if alarms, known := g.f.Etcd.Alarms.Get(); known {
		g.f.Etcd.Alarms = facts.Of(slices.DeleteFunc(slices.Clone(alarms), func(a facts.Alarm) bool { return a.Name == "NOSPACE" }))
	}
	return alarmIsRaised(g)
}

func learnerIsPresent(g vote) *Refusal {
	for _, e := range g.members {
		if !e.Learner || (e.ID == g.victim.ID && !g.stays) {
			continue
		}
		if e.ID == g.victim.ID {
			return Refuse(reasons.LearnerPresent,
				"Wait until it votes. If it has no vote after ten minutes, remove its machine and declare it again",
				"%s has no vote in etcd yet. If it reboots now, it never gets one: Talos does not promote a learner that was rebooted", g.m.Name)
		}
		return Refuse(reasons.LearnerPresent,
			fmt.Sprintf("Wait until it votes. If it has no vote after ten minutes, remove its machine first, or remove only its member: "+
				"talosctl etcd remove-member %x", uint64(e.ID)),
			"%s is a learner in etcd and has no vote yet", g.name(e.ID))
	}
	return nil
}

func memberIsUnmapped(g vote) *Refusal {
	for _, e := range g.members {
		if etcd.Contested(g.f, e.ID) {
			return Refuse(reasons.MemberUnmapped,
				"One was cloned from the other. Reset the clone and declare it again",
				"More than one machine says that it runs etcd member %x", uint64(e.ID))
		}
		if _, known := etcd.Owner(g.f, e.ID); known || e.ID == g.victim.ID {
			continue
		}
		return Refuse(reasons.MemberUnmapped,
			fmt.Sprintf("If its machine is just joining, wait. If it does not answer, bring it back. If it has no TalosMachine, declare it. "+
				"If it is gone for good, remove the member: talosctl etcd remove-member %x", uint64(e.ID)),
			"Etcd has a member that no known machine runs: %s", g.name(e.ID))
	}
	return nil
}

func quorumWouldBreak(g vote) *Refusal {
	n, up := g.voters(), len(g.up())
	afterN, afterUp := g.after()
	during := "Without"
	if g.stays {
		during = "During a restart of"
	}
	if etcd.HasQuorum(up, n) && etcd.HasQuorum(afterUp, afterN) {
		return nil
	}
	wayOut, sick, joining := "Approve another control plane and wait until it is a voter", g.sick(), g.joining()
	if len(joining) > 0 {
		wayOut = fmt.Sprintf("Wait until another control plane is a voter: %s. If it does not become one, "+
			"see the conditions of its TalosMachine, or approve another control plane", strings.Join(joining, ", "))
	}
	if afterN == 0 {
		wayOut += ". To take the whole cluster down, delete its TalosCluster"
	}
	switch {
	case len(sick) > 0:
		wayOut = repair(sick)
	case g.f.Teardown:
		wayOut = "This goes on by itself when no other control plane is a member of etcd. " +
			"The conditions of their TalosMachines say what they wait for. If one stays a learner, remove its member: " +
			"talosctl etcd remove-member <id>"
	case g.stays && isOnly(g.f, g.m.ID):
		wayOut = "If the cluster may be down for a while, set spec.forProvider.rollout.acceptDowntime of the TalosCluster to true. " +
			"Or approve more control planes and wait until they are voters"
	}
	return Refuse(reasons.QuorumWouldBreak, wayOut,
		"%d of %d etcd voters are known to be healthy (quorum: %d). %s %s it would be %d of %d (quorum: %d)",
		up, n, etcd.Majority(n), during, g.m.Name, afterUp, afterN, etcd.Majority(afterN))
}

// otherIsUnhealthy keeps a machine that serves while another does not: the sick one goes first.
func otherIsUnhealthy(g vote) *Refusal {
	sick := g.sick()
	if len(sick) == 0 || g.victim.Learner || !g.serves(g.victim.ID) {
		return nil
	}
	return Refuse(reasons.OtherMemberUnhealthy,
		repair(sick),
		"%d of %d etcd voters are healthy, and %s is one of them. "+
			"Not known to be healthy: %s", len(g.up()), g.voters(), g.m.Name, strings.Join(sick, ", "))
}

// replacementIsMissing keeps a healthy voter while etcd itself would have fewer voters than control planes are declared: a
// replacement that is approved, and so counts as an object, may not have joined yet.
func replacementIsMissing(g vote) *Refusal {
	declared, known := g.f.Declared.Get()
	after, _ := g.after()
	switch {
	case g.victim.Learner, !g.serves(g.victim.ID), known && after >= declared:
		return nil
	case !known:
		return UnknownCount(g.f)
	}
	return Refuse(reasons.BelowDeclaredCount,
		"Wait until the replacement is a voter of etcd, or lower spec.forProvider.controlPlane.count of the TalosCluster",
		"Etcd has %d voters. %d would be left, and %d control planes are declared", g.voters(), after, declared)
}

// voters is how many members have a vote.
func (g vote) voters() int {
	n := 0
	for _, e := range g.members {
		if !e.Learner {
			n++
		}
	}
	return n
}

// up are the voters that are known to serve.
func (g vote) up() []facts.MemberID {
	var up []facts.MemberID
	for _, e := range g.members {
		if !e.Learner && g.serves(e.ID) {
			up = append(up, e.ID)
		}
	}
	return up
}

// after is how many voters there would be without the victim, and how many of them are known to serve.
func (g vote) after() (voters, up int) {
	voters, up = g.voters(), len(g.up())
	if g.victim.Learner {
		return voters, up
	}
	if g.serves(g.victim.ID) {
		up--
	}
	if !g.stays {
		voters--
	}
	return voters, up
}

// serves reports whether a member itself is known to serve. Whoever did not answer is not.
func (g vote) serves(id facts.MemberID) bool {
	return slices.ContainsFunc(g.views, func(v facts.View) bool { return v.Self == id && facts.Is(v.Healthy, true) })
}

// sick names the other voters that are not known to serve.
func (g vote) sick() []string {
	var names []string
	for _, e := range g.members {
		if e.ID != g.victim.ID && !e.Learner && !g.serves(e.ID) {
			names = append(names, g.name(e.ID))
		}
	}
	slices.Sort(names)
	return names
}

// joining names the other control planes that are to have a vote and have none yet, in the order of machines.
func (g vote) joining() []string {
	var names []string
	for _, m := range g.f.Machines {
		if m.ID != g.m.ID && m.IsApprovedControlPlane() && !m.Deleting && HasNoVote(g.f, m) {
			names = append(names, m.Name)
		}
	}
	return names
}

// repair says how voters that are not known to serve get out of the way. A member can be removed by hand even where the lock
// keeps its machine from being removed.
func repair(sick []string) string {
	return fmt.Sprintf("Repair %s first. If a machine is gone for good, delete its TalosMachine first, or remove only its member: "+
		"talosctl etcd remove-member <id>", strings.Join(sick, " and "))
}

// name names a member by its machine, or else by its ID and the name that it has in etcd.
func (g vote) name(id facts.MemberID) string {
	name := etcd.Name(g.f, id)
	i := slices.IndexFunc(g.members, func(e facts.Member) bool { return e.ID == id })
	if _, known := etcd.Owner(g.f, id); known || i < 0 {
		return name
	}
	return fmt.Sprintf("%s (%s)", name, cmp.Or(g.members[i].Name, "never started"))
}

// UnknownCount refuses what depends on the declared number of control planes while nobody can tell it.
func UnknownCount(f facts.Cluster) *Refusal {
	return Refuse(reasons.UnknownCount,
		fmt.Sprintf("Restore the TalosCluster %q. Or, to delete only the object and leave the machine as it is, take Delete "+
			"out of spec.managementPolicies", f.Name),
		"The declared number of control planes is not known: %s", f.Declared.Why()).CoveringPolicies()
}
