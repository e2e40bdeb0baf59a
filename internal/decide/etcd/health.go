package etcd

import (
	"cmp"
	"maps"
	"slices"

	"github.com/maesh/provider-ichor/internal/decide/facts"
)

// A Verdict summarizes the health of etcd.
type Verdict int

// Health verdicts.
const (
	// NotBootstrapped means that etcd is certain never to have been bootstrapped.
	NotBootstrapped Verdict = 1 + iota
	// MembersUnknown means that no voter returned the member list.
	MembersUnknown
	// QuorumLost means that no reachable voter has a leader, and that too few voters are known to be healthy.
	QuorumLost
	// Degraded means that etcd is available, but has an alarm, a learner, an unhealthy member or an unknown state.
	Degraded
	// AllHealthy means that every member is a healthy voter and that no alarm is active.
	AllHealthy
	// Split means that healthy voters belong to different etcd clusters, as when machines with old data return after a restore.
	Split
)

// Health is the state of all etcd members as reported by the voters. It is used for reporting; the guards decide whether a member may be
// disrupted.
type Health struct {
	Verdict Verdict
	// Members is the union of the member lists of all voters, sorted by ID. It includes members that only one voter lists, to help with
	// diagnosis.
	Members []Condition
	// Leader is the leader that the voters follow, or zero.
	Leader facts.MemberID
	// Term is the Raft term of the leader.
	Term uint64
	// Voters is the number of voting members, and Serving is the number of voters that are known to be healthy.
	Voters, Serving int
}

// A Condition is the state of one etcd member.
type Condition struct {
	facts.Member
	// Machine is the name of the machine that runs the member, matched by member ID, or empty.
	Machine string
	// Unstarted is true for a learner that was added but never started. AddedFor is the machine that has the peer address of a new member
	// that is unstarted, or that no machine reports as its own yet.
	Unstarted bool
	AddedFor  string
	// Healthy is unknown if the member is unreachable.
	Healthy facts.Known[bool]
	// Alarms is the sorted list of active alarms for the member.
	Alarms []string
}

func (c Condition) isHealthyVoter() bool {
	return !c.Learner && facts.Is(c.Healthy, true) && len(c.Alarms) == 0
}

// isAddedFor reports whether the member is new and has the peer address of m. A voter at that address may be left from an earlier
// machine, so it counts only while m runs etcd and has not reported a member ID.
func (c Condition) isAddedFor(m *facts.Machine) bool {
	if (c.Machine != "" && !c.Unstarted) || !hasAddressOf(*m, c.Member) {
		return false
	}
	live, _ := m.Live.Get()
	return c.Learner || (facts.Is(live.EtcdService, "Running") && !live.Member.IsKnown())
}

// HealthOf summarizes the state that the etcd voters report.
func HealthOf(f facts.Cluster) Health {
	voters := Voters(f, "")
	latest := findLeaderView(voters)
	h := Health{Leader: latest.Leader, Term: latest.Term}
	list := mergeMembers(voters)
	if len(list) == 0 && len(voters) > 0 && len(Healthy(voters)) == 0 {
		list = lastKnownMembers(f)
	}
	for _, e := range list {
		c := conditionOf(f, e)
		h.Members = append(h.Members, c)
		if !c.Learner {
			h.Voters++
		}
		if !c.Learner && facts.Is(c.Healthy, true) {
			h.Serving++
		}
	}
	h.Verdict = h.computeVerdict(f)
	return h
}

func (h Health) computeVerdict(f facts.Cluster) Verdict {
	alarms, known := f.Etcd.Alarms.Get()
	switch {
	case NeverBootstrapped(f):
		return NotBootstrapped
	case len(h.Members) == 0:
		return MembersUnknown
	case isSplit(Healthy(Voters(f, ""))), len(Stale(f)) > 0:
		return Split
	case h.Leader == 0 && !HasQuorum(h.Serving, h.Voters):
		return QuorumLost
	case !known, len(alarms) > 0, slices.ContainsFunc(h.Members, func(c Condition) bool { return !c.isHealthyVoter() }):
		return Degraded
	}
	return AllHealthy
}

// IsAvailable reports whether etcd is known to have quorum.
func (h Health) IsAvailable() bool {
	return h.Verdict == AllHealthy || h.Verdict == Degraded || h.Verdict == Split
}

// JoinBlockers names the voters that may keep etcd from adding machine m. It is empty unless m is known to have no member. Since etcd
// 3.6.11, the healthy voters must be a quorum of the enlarged cluster. Earlier versions require all voters.
func JoinBlockers(f facts.Cluster, m facts.Machine) []string {
	if m.Role != facts.ControlPlane || Find(f, m).State != Absent {
		return nil
	}
	var names []string
	for _, c := range HealthOf(f).Members {
		if !c.Learner && !facts.Is(c.Healthy, true) {
			names = append(names, Name(f, c.ID))
		}
	}
	slices.Sort(names)
	return names
}

// MemberOf returns the state of the member that a machine reports as its own. It returns false if no voter lists that member.
func (h Health) MemberOf(m facts.Machine) (Condition, bool) {
	return facts.Find(h.Members, func(c Condition) bool { return c.ID == Running(m) })
}

func conditionOf(f facts.Cluster, e facts.Member) Condition {
	c := Condition{Member: e, Unstarted: e.Learner && e.Name == "", Healthy: facts.Unknown[bool]("the member is unreachable")}
	if m, ok := Owner(f, e.ID); ok {
		c.Machine = m.Name
	}
	for _, m := range filterMachines(f, c.isAddedFor) {
		c.AddedFor = m.Name
	}
	for _, v := range f.Etcd.Views {
		if v.Self == e.ID && !facts.Is(c.Healthy, true) {
			c.Healthy = v.Healthy
		}
	}
	alarms, _ := f.Etcd.Alarms.Get()
	for _, a := range alarms {
		if a.Member == e.ID {
			c.Alarms = append(c.Alarms, a.Name)
		}
	}
	slices.Sort(c.Alarms)
	return c
}

// findLeaderView returns the view with the latest term among the views that have a leader, or an empty view. A term has only one leader,
// so views that report a different leader are stale.
func findLeaderView(views []facts.View) facts.View {
	latest := facts.View{}
	for _, v := range views {
		if v.Leader != 0 && (latest.Leader == 0 || v.Term > latest.Term) {
			latest = v
		}
	}
	return latest
}

// lastKnownMembers returns the last observed members of the control planes. Without a leader, no member returns the member list, but the
// loss of quorum must still be reported.
func lastKnownMembers(f facts.Cluster) []facts.Member {
	var all []facts.Member
	for _, m := range f.Machines {
		if ids := IDs(m); m.IsApprovedControlPlane() && len(ids) > 0 {
			all = append(all, facts.Member{ID: ids[0], Name: m.Hostname})
		}
	}
	return all
}

// mergeMembers returns the union of the member lists, sorted by ID. Entries from healthy members take precedence.
func mergeMembers(views []facts.View) []facts.Member {
	byID := map[facts.MemberID]facts.Member{}
	for _, v := range views {
		list, _ := v.Members.Get()
		for _, e := range list {
			if _, seen := byID[e.ID]; !seen || facts.Is(v.Healthy, true) {
				byID[e.ID] = e
			}
		}
	}
	return slices.SortedFunc(maps.Values(byID), func(a, b facts.Member) int { return cmp.Compare(a.ID, b.ID) })
}
