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

// quorumState holds the etcd state that determines whether the cluster can tolerate the loss of one member.
//
//	views    the voters that must agree: all reachable voters, except the victim if it is unhealthy
//	members  the member list that they agree on
//	victim   the member that will be removed or stopped
//	stays    whether the victim is only down temporarily and remains a voter
type quorumState struct {
	f       facts.Cluster
	m       facts.Machine
	victim  facts.Member
	views   []facts.View
	members []facts.Member
	stays   bool
}

// A check returns a refusal if it detects the problem that it is named after.
type check func(quorumState) *Refusal

// A check may use data that earlier checks in its chain have validated, but it never relies on their decisions.
var (
	rebootChecks = []check{
		leaderIsMissing,
		listIsUnknown,
		votersDisagree,
		alarmIsRaised,
		learnerIsPresent,
		quorumWouldBreak,
		otherIsUnhealthy,
		memberIsUnmapped,
	}
	defragmentChecks = []check{
		leaderIsMissing,
		listIsUnknown,
		votersDisagree,
		dataIsCorrupt,
		learnerIsPresent,
		quorumWouldBreak,
		otherIsUnhealthy,
	}
	leaveChecks    = append(slices.Clone(rebootChecks), replacementIsMissing)
	teardownChecks = []check{leaderIsMissing, listIsUnknown, votersDisagree, quorumWouldBreak}
	pairChecks     = []check{leaderIsMissing, listIsUnknown, votersDisagree, alarmIsRaised, learnerIsPresent, otherIsUnhealthy}
)

// runChecks runs a chain of checks to decide whether the target's member may be removed or, if stays is true, stopped temporarily. It
// returns nil if the target has no etcd member.
func runChecks(f facts.Cluster, t facts.MachineID, stays bool, chain []check) *Refusal {
	m, ok := f.Machine(t)
	if !ok {
		return UnknownMachine(f, t)
	}
	found := etcd.Find(f, m)
	switch found.State {
	case etcd.Absent:
		return nil
	case etcd.Unknown:
		if r := leaderIsMissing(newQuorumState(f, m, facts.Member{}, stays)); r != nil && len(f.Etcd.Views) > 0 {
			return r
		}
		return Refuse(reasons.UnknownMembers,
			"Bring the unreachable control planes back online. If a machine is permanently lost, remove its member: talosctl etcd "+
				"remove-member <id>. If etcd has permanently lost quorum, restore it from a snapshot",
			"Cannot determine whether %s is an etcd member: %s", m.Name, found.Why)
	case etcd.Vanishing:
		return Refuse(reasons.MembersDisagree,
			"Wait until the voters agree. If a voter keeps lagging behind, repair it",
			"The etcd voters disagree on whether %s is a member. It is only listed by %s", m.Name, strings.Join(found.Listers, ", "))
	case etcd.Listed:
	}
	g := newQuorumState(f, m, found.Member, stays)
	for _, c := range chain {
		if r := c(g); r != nil {
			return r
		}
	}
	return nil
}

// HasNoVote reports whether a machine is certain not to be an etcd voter, so that its removal does not affect quorum. That is the case if
// etcd was never bootstrapped, or if all voters agree that the machine is a learner or not a member. The machine may be promoted at any
// time, so membership is checked again before each step, and a new voter is subject to the usual checks.
func HasNoVote(f facts.Cluster, m facts.Machine) bool {
	found := etcd.Find(f, m)
	if found.State != etcd.Absent && (found.State != etcd.Listed || !found.Member.Learner) {
		return false
	}
	if etcd.NeverBootstrapped(f) {
		return true
	}
	g := newQuorumState(f, m, found.Member, false)
	if leaderIsMissing(g) != nil || listIsUnknown(g) != nil || votersDisagree(g) != nil {
		return false
	}
	// The machine may run a voter in addition to a stale learner.
	ids := etcd.IDs(m)
	return !slices.ContainsFunc(g.members, func(e facts.Member) bool { return !e.Learner && slices.Contains(ids, e.ID) })
}

func newQuorumState(f facts.Cluster, m facts.Machine, victim facts.Member, stays bool) quorumState {
	g := quorumState{f: f, m: m, victim: victim, stays: stays, views: etcd.Voters(f, "")}
	g.views = slices.DeleteFunc(g.views, func(v facts.View) bool { return v.Machine == m.ID && !facts.Is(v.Healthy, true) })
	for _, v := range etcd.Healthy(g.views) {
		if list, ok := v.Members.Get(); ok {
			g.members = list
			break
		}
	}
	return g
}

func leaderIsMissing(g quorumState) *Refusal {
	healthy := etcd.Healthy(g.views)
	if i := slices.IndexFunc(healthy, func(v facts.View) bool { return v.Leader == 0 }); i < 0 && len(healthy) > 0 {
		return nil
	}
	return Refuse(reasons.NoLeader,
		"Bring voters back online until a majority is running. If they are permanently lost, restore etcd from a snapshot",
		"The etcd cluster has no leader and is unavailable. None of the reachable members (%d) has quorum", len(g.f.Etcd.Views))
}

func listIsUnknown(g quorumState) *Refusal {
	for _, v := range g.views {
		if !v.Members.IsKnown() {
			return Refuse(reasons.UnknownMembers,
				"Repair that control plane first. Resumes automatically when it returns the list",
				"%s did not return the etcd member list: %s", g.memberName(v.Self), v.Members.Why())
		}
	}
	return nil
}

// votersDisagree compares the member lists of all voters, and the leader and term of the healthy voters. An unhealthy voter has no
// leader, and other checks decide whether that is acceptable.
func votersDisagree(g quorumState) *Refusal {
	first, rest := g.views[0], g.views[1:]
	for _, v := range rest {
		if !hasSameMembers(first, v) {
			return refuseDisagreement(g, first, v, "the member list", formatMembers(g, first), formatMembers(g, v))
		}
	}
	healthy := etcd.Healthy(g.views)
	for _, v := range healthy[1:] {
		if v.Leader != healthy[0].Leader || v.Term != healthy[0].Term {
			return refuseDisagreement(
				g,
				healthy[0],
				v,
				"the leader and term",
				fmt.Sprintf(
					"%s in term %d",
					g.memberName(healthy[0].Leader),
					healthy[0].Term,
				),
				fmt.Sprintf("%s in term %d", g.memberName(v.Leader), v.Term),
			)
		}
	}
	return nil
}

func refuseDisagreement(g quorumState, a, b facts.View, about, one, other string) *Refusal {
	return Refuse(reasons.MembersDisagree,
		"Wait until the voters agree. If a voter keeps lagging behind, repair it",
		"The etcd voters disagree on %s. %s reports: %s. %s reports: %s", about, g.memberName(a.Self), one, g.memberName(b.Self), other)
}

// hasSameMembers reports whether two views have the same member IDs and learner flags, which are the fields that affect quorum.
func hasSameMembers(a, b facts.View) bool {
	one, _ := a.Members.Get()
	two, _ := b.Members.Get()
	return slices.EqualFunc(sortMembers(one), sortMembers(two), func(x, y facts.Member) bool { return x.ID == y.ID && x.Learner == y.Learner })
}

func sortMembers(list []facts.Member) []facts.Member {
	return slices.SortedFunc(slices.Values(list), func(a, b facts.Member) int { return cmp.Compare(a.ID, b.ID) })
}

func formatMembers(g quorumState, v facts.View) string {
	members, _ := v.Members.Get()
	names := make([]string, 0, len(members))
	for _, e := range sortMembers(members) {
		name := g.memberName(e.ID)
		if e.Learner {
			name += " (learner)"
		}
		names = append(names, name)
	}
	return strings.Join(names, ", ")
}

func alarmIsRaised(g quorumState) *Refusal {
	alarms, known := g.f.Etcd.Alarms.Get()
	if !known {
		return Refuse(reasons.UnknownAlarms,
			"Repair the unreachable control planes. Resumes automatically when the alarms can be read",
			"Cannot read the etcd alarms: %s", g.f.Etcd.Alarms.Why())
	}
	if len(alarms) == 0 {
		return nil
	}
	names := make([]string, 0, len(alarms))
	for _, a := range alarms {
		names = append(names, fmt.Sprintf("%s on %s", a.Name, g.memberName(a.Member)))
	}
	return Refuse(reasons.EtcdAlarm,
		"For NOSPACE, compact and defragment etcd, then disarm the alarm: talosctl etcd alarm disarm. For CORRUPT, restore the data of "+
			"that member from the other members",
		"The etcd cluster has an active alarm: %s", strings.Join(names, ", "))
}

// dataIsCorrupt is like alarmIsRaised, but ignores NOSPACE alarms.
func dataIsCorrupt(g quorumState) *Refusal {
	if alarms, known := g.f.Etcd.Alarms.Get(); known {
		g.f.Etcd.Alarms = facts.Of(slices.DeleteFunc(slices.Clone(alarms), func(a facts.Alarm) bool { return a.Name == "NOSPACE" }))
	}
	return alarmIsRaised(g)
}

func learnerIsPresent(g quorumState) *Refusal {
	for _, e := range g.members {
		if !e.Learner || (e.ID == g.victim.ID && !g.stays) {
			continue
		}
		if e.ID == g.victim.ID {
			return Refuse(reasons.LearnerPresent,
				"Wait until it is promoted to a voter. If it is still a learner after ten minutes, remove its machine and re-create the "+
					"TalosMachine",
				"%s is still an etcd learner and must not reboot, because Talos does not promote a learner after a reboot", g.m.Name)
		}
		return Refuse(reasons.LearnerPresent,
			fmt.Sprintf("Wait until it is promoted to a voter. If it is still a learner after ten minutes, remove its machine first, or "+
				"remove only its member: talosctl etcd remove-member %x", uint64(e.ID)),
			"%s is still an etcd learner", g.memberName(e.ID))
	}
	return nil
}

func memberIsUnmapped(g quorumState) *Refusal {
	for _, e := range g.members {
		if etcd.Contested(g.f, e.ID) {
			return Refuse(reasons.MemberUnmapped,
				"One machine was cloned from the other. Reset the clone and re-create its TalosMachine",
				"More than one machine reports that it runs etcd member %x", uint64(e.ID))
		}
		if _, known := etcd.Owner(g.f, e.ID); known || e.ID == g.victim.ID {
			continue
		}
		return Refuse(reasons.MemberUnmapped,
			fmt.Sprintf("If its machine is still joining, wait. If the machine is unreachable, bring it back online. If it has no "+
				"TalosMachine, create one. If it is permanently lost, remove the member: talosctl etcd remove-member %x", uint64(e.ID)),
			"An etcd member does not belong to any known machine: %s", g.memberName(e.ID))
	}
	return nil
}

func quorumWouldBreak(g quorumState) *Refusal {
	n, up := g.countVoters(), len(g.healthyVoters())
	afterN, afterUp := g.countAfter()
	during := "Without"
	if g.stays {
		during = "During a restart of"
	}
	if etcd.HasQuorum(up, n) && etcd.HasQuorum(afterUp, afterN) {
		return nil
	}
	nextStep, unhealthy, joining := "Approve another control plane and wait until it is a voter", g.unhealthyVoters(), g.joiningMachines()
	if len(joining) > 0 {
		nextStep = fmt.Sprintf("Wait until another control plane is a voter: %s. If it is not promoted, check the conditions of its "+
			"TalosMachine, or approve another control plane", strings.Join(joining, ", "))
	}
	if afterN == 0 {
		nextStep += ". To tear down the whole cluster, delete its TalosCluster"
	}
	switch {
	case len(unhealthy) > 0:
		nextStep = repairAdvice(unhealthy)
	case g.f.Teardown:
		nextStep = "Resumes automatically when no other control plane is an etcd member. The conditions of their TalosMachines show why " +
			"they are waiting. If a machine remains a learner, remove its member: talosctl etcd remove-member <id>"
	case g.stays && isOnlyControlPlane(g.f, g.m.ID):
		nextStep = "If cluster downtime is acceptable, set spec.forProvider.rollout.acceptDowntime of the TalosCluster to true. " +
			"Otherwise, approve more control planes and wait until they are voters"
	}
	return Refuse(reasons.QuorumWouldBreak, nextStep,
		"%d of %d etcd voters are known to be healthy (quorum: %d). %s %s, %d of %d would be healthy (quorum: %d)",
		up, n, etcd.Majority(n), during, g.m.Name, afterUp, afterN, etcd.Majority(afterN))
}

// otherIsUnhealthy refuses to disrupt a healthy voter while another voter is unhealthy. The unhealthy voter must be handled first.
func otherIsUnhealthy(g quorumState) *Refusal {
	unhealthy := g.unhealthyVoters()
	if len(unhealthy) == 0 || g.victim.Learner || !g.isHealthy(g.victim.ID) {
		return nil
	}
	return Refuse(reasons.OtherMemberUnhealthy,
		repairAdvice(unhealthy),
		"%d of %d etcd voters are healthy, including %s. Unhealthy or unreachable voters: %s",
		len(g.healthyVoters()), g.countVoters(), g.m.Name, strings.Join(unhealthy, ", "))
}

// replacementIsMissing refuses to remove a healthy voter if fewer voters than the desired control plane count would remain. An approved
// replacement already counts as a TalosMachine, but it may not have joined etcd yet.
func replacementIsMissing(g quorumState) *Refusal {
	declared, known := g.f.DesiredCount.Get()
	after, _ := g.countAfter()
	switch {
	case g.victim.Learner, !g.isHealthy(g.victim.ID), known && after >= declared:
		return nil
	case !known:
		return UnknownCount(g.f, g.m)
	}
	return Refuse(reasons.BelowDeclaredCount,
		"Wait until the replacement is an etcd voter, or lower spec.forProvider.controlPlane.count of the TalosCluster",
		"The etcd cluster has %d voters. The removal would leave %d, but the desired control plane count is %d", g.countVoters(), after, declared)
}

func (g quorumState) countVoters() int {
	n := 0
	for _, e := range g.members {
		if !e.Learner {
			n++
		}
	}
	return n
}

func (g quorumState) healthyVoters() []facts.MemberID {
	var up []facts.MemberID
	for _, e := range g.members {
		if !e.Learner && g.isHealthy(e.ID) {
			up = append(up, e.ID)
		}
	}
	return up
}

// countAfter returns the number of voters, and the number of healthy voters, while the victim is down or after it is removed.
func (g quorumState) countAfter() (voters, up int) {
	voters, up = g.countVoters(), len(g.healthyVoters())
	if g.victim.Learner {
		return voters, up
	}
	if g.isHealthy(g.victim.ID) {
		up--
	}
	if !g.stays {
		voters--
	}
	return voters, up
}

// isHealthy reports whether a member has reported itself healthy. It is false for an unreachable member.
func (g quorumState) isHealthy(id facts.MemberID) bool {
	return !g.isOutOfService(id) && slices.ContainsFunc(g.views, func(v facts.View) bool { return v.Self == id && facts.Is(v.Healthy, true) })
}

// isOutOfService reports whether another member may be turned off at any time. A teardown removes that member too.
func (g quorumState) isOutOfService(id facts.MemberID) bool {
	if id == g.victim.ID || g.f.Teardown {
		return false
	}
	owner, _ := etcd.Owner(g.f, id)
	return owner.OutOfService
}

// unhealthyVoters returns the names of the other voters that are not known to be healthy.
func (g quorumState) unhealthyVoters() []string {
	var names []string
	for _, e := range g.members {
		if e.ID != g.victim.ID && !e.Learner && !g.isHealthy(e.ID) {
			name := g.memberName(e.ID)
			if g.isOutOfService(e.ID) {
				name += " (out of service)"
			}
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// joiningMachines returns the names of the other control planes that are expected to become voters, in machine order.
func (g quorumState) joiningMachines() []string {
	var names []string
	for _, m := range g.f.Machines {
		if m.ID != g.m.ID && m.IsApprovedControlPlane() && !m.Deleting && HasNoVote(g.f, m) {
			names = append(names, m.Name)
		}
	}
	return names
}

// repairAdvice returns the next step for unhealthy voters. A user can remove a member manually even if the cluster lock blocks the
// removal of its machine.
func repairAdvice(unhealthy []string) string {
	return fmt.Sprintf("Repair %s first. If a machine is permanently lost, delete its TalosMachine first, or remove only its member: "+
		"talosctl etcd remove-member <id>", strings.Join(unhealthy, " and "))
}

// memberName returns the machine name for a member, or else its ID and etcd name.
func (g quorumState) memberName(id facts.MemberID) string {
	name := etcd.Name(g.f, id)
	i := slices.IndexFunc(g.members, func(e facts.Member) bool { return e.ID == id })
	if _, known := etcd.Owner(g.f, id); known || i < 0 {
		return name
	}
	return fmt.Sprintf("%s (%s)", name, cmp.Or(g.members[i].Name, "never started"))
}

// UnknownCount returns the refusal for a decision that requires the desired control plane count while that count is unknown.
func UnknownCount(f facts.Cluster, m facts.Machine) *Refusal {
	return Refuse(reasons.UnknownCount, fmt.Sprintf("Restore the TalosCluster %q", f.Name),
		"Cannot determine the desired control plane count: %s", f.DesiredCount.Why(),
	).OrOrphan(m, "To delete only the TalosMachine and leave the machine unchanged, remove Delete from spec.managementPolicies")
}
