package etcd

import (
	"cmp"
	"slices"

	"github.com/maesh/provider-ichor/internal/decide/facts"
)

// A Verdict is the health of etcd in one word.
type Verdict int

// Verdicts.
const (
	// NotBegun: it is certain that the cluster never had an etcd.
	NotBegun Verdict = 1 + iota
	// Untold: no voter tells who the members are.
	Untold
	// QuorumLost: no voter that answers follows a leader, and too few are known to serve.
	QuorumLost
	// Degraded: etcd serves, and not all is known to be well.
	Degraded
	// Well: every member is a voter that serves, and no alarm is raised.
	Well
	// Split: healthy voters belong to different etcd clusters, as when machines with old data return after a restore.
	Split
)

// Health is what the voters of etcd say of all members together. It is for people: whether one of them may be lost is for the guards
// to say.
type Health struct {
	Verdict Verdict
	// Members that any voter lists, in the order of their IDs: one that a single voter knows is what a person wants to see.
	Members []Condition
	// Leader that the voters follow, or zero.
	Leader facts.MemberID
	// Term in which it was elected.
	Term uint64
	// Voters is how many of the members have a vote, and Serving how many of those are known to serve.
	Voters, Serving int
}

// A Condition is how one member is.
type Condition struct {
	facts.Member
	// Machine that runs it, by its ID; empty if there is none.
	Machine string
	// Unstarted is true of a learner that was added and never ran, and AddedFor the machine at whose address it was to run.
	Unstarted bool
	AddedFor  string
	// Serves is unknown while it does not answer.
	Serves facts.Known[bool]
	// Alarms that are raised for it, in order.
	Alarms []string
}

func (c Condition) isWell() bool { return !c.Learner && facts.Is(c.Serves, true) && len(c.Alarms) == 0 }

// HealthOf sums up what the voters of etcd say.
func HealthOf(f facts.Cluster) Health {
	voters := Voters(f, "")
	latest := leader(voters)
	h := Health{Leader: latest.Leader, Term: latest.Term}
	list := members(voters)
	if len(list) == 0 && len(voters) > 0 && len(Healthy(voters)) == 0 {
		list = remembered(f)
	}
	for _, e := range list {
		c := conditionOf(f, e)
		h.Members = append(h.Members, c)
		if !c.Learner {
			h.Voters++
		}
		if !c.Learner && facts.Is(c.Serves, true) {
			h.Serving++
		}
	}
	h.Verdict = h.judge(f)
	return h
}

func (h Health) judge(f facts.Cluster) Verdict {
	alarms, known := f.Etcd.Alarms.Get()
	switch {
	case NeverBegun(f):
		return NotBegun
	case len(h.Members) == 0:
		return Untold
	case isSplit(Healthy(Voters(f, ""))):
		return Split
	case h.Leader == 0 && !HasQuorum(h.Serving, h.Voters):
		return QuorumLost
	case !known, len(alarms) > 0, slices.ContainsFunc(h.Members, func(c Condition) bool { return !c.isWell() }):
		return Degraded
	}
	return Well
}

// Serves reports whether etcd is known to have a quorum.
func (h Health) Serves() bool {
	return h.Verdict == Well || h.Verdict == Degraded || h.Verdict == Split
}

// Of is how the member is that a machine itself says to run. There is none if no voter lists it.
func (h Health) Of(m facts.Machine) (Condition, bool) {
	i := slices.IndexFunc(h.Members, func(c Condition) bool { return c.ID == Running(m) })
	if i < 0 {
		return Condition{}, false
	}
	return h.Members[i], true
}

func conditionOf(f facts.Cluster, e facts.Member) Condition {
	c := Condition{Member: e, Unstarted: e.Learner && e.Name == "", Serves: facts.Unknown[bool]("it does not answer")}
	if m, ok := Owner(f, e.ID); ok {
		c.Machine = m.Name
	}
	for _, m := range those(f, func(m *facts.Machine) bool { return c.Unstarted && isAt(*m, e) }) {
		c.AddedFor = m.Name
	}
	for _, v := range f.Etcd.Views {
		if v.Self == e.ID && !facts.Is(c.Serves, true) {
			c.Serves = v.Healthy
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

// leader returns a view that follows the leader. If they disagree, it is one of the latest term: there is one leader in a term, and those
// who follow another have not heard of it yet. It is an empty view if there is none.
func leader(views []facts.View) facts.View {
	latest := facts.View{}
	for _, v := range views {
		if v.Leader != 0 && (latest.Leader == 0 || v.Term > latest.Term) {
			latest = v
		}
	}
	return latest
}

// remembered are the members that control planes were last seen to be. Without a leader no member gives its list, and somebody has to see
// that etcd has lost its quorum.
func remembered(f facts.Cluster) []facts.Member {
	var all []facts.Member
	for _, m := range f.Machines {
		if ids := IDs(m); m.IsApprovedControlPlane() && len(ids) > 0 {
			all = append(all, facts.Member{ID: ids[0], Name: m.Hostname})
		}
	}
	return all
}

// members that any of the views lists, in the order of their IDs. What one that serves says of a member counts before what others do.
func members(views []facts.View) []facts.Member {
	byID := map[facts.MemberID]facts.Member{}
	for _, v := range views {
		list, _ := v.Members.Get()
		for _, e := range list {
			if _, told := byID[e.ID]; !told || facts.Is(v.Healthy, true) {
				byID[e.ID] = e
			}
		}
	}
	all := make([]facts.Member, 0, len(byID))
	for _, e := range byID {
		all = append(all, e)
	}
	slices.SortFunc(all, func(a, b facts.Member) int { return cmp.Compare(a.ID, b.ID) })
	return all
}
