package survey

import (
	"cmp"
	"slices"
	"strings"

	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/talos"
)

// viewOf returns the etcd state that one machine's member reports. There is no view if the member did not report its status. Such a
// member appears only in the member lists of other members, and its health is unknown.
func viewOf(m facts.Machine, s machineResponse) (facts.View, bool) {
	st, ok := s.status.Get()
	if !ok {
		return facts.View{}, false
	}
	v := facts.View{
		Machine: m.ID,
		Self:    facts.MemberID(st.Member),
		Learner: st.Learner,
		Leader:  facts.MemberID(st.Leader),
		Term:    st.Term,
		Index:   st.RaftIndex,
		Storage: st.Storage,
		Size:    st.Size,
		Unused:  st.Size - st.InUse,
		Healthy: facts.Of(isHealthy(st)),
		Members: facts.Unknown[[]facts.Member](s.members.Why()),
	}
	if list, ok := s.members.Get(); ok {
		members := make([]facts.Member, 0, len(list))
		for _, e := range list {
			members = append(members, facts.Member{ID: facts.MemberID(e.ID), Name: e.Name, Learner: e.Learner, PeerHosts: e.PeerHosts})
		}
		slices.SortFunc(members, func(a, b facts.Member) int { return cmp.Compare(a.ID, b.ID) })
		v.Members = facts.Of(members)
	}
	return v, true
}

func isHealthy(s talos.EtcdStatus) bool {
	return s.Leader != 0 && !slices.ContainsFunc(s.Errors, isFailure)
}

// isEtcdEmpty reports whether a control plane node waits without etcd data while no member is healthy, as before a bootstrap and during a
// restore. Unlike a member that fails or restarts, that state is not transient.
func isEtcdEmpty(seen []machineResponse) bool {
	isEmpty := false
	for _, s := range seen {
		if status, ok := s.status.Get(); ok && isHealthy(status) {
			return false
		}
		live, _ := s.live.Get()
		isEmpty = isEmpty || facts.Is(live.EtcdData, false)
	}
	return isEmpty
}

// isFailure reports whether a member's error is a failure and not an alarm. Every member lists the alarms of all members among its
// errors, as "memberID:… alarm:…". A member with an alarm can still have a leader and serve requests, so alarms are a separate fact with
// a separate guard.
func isFailure(text string) bool { return !strings.Contains(text, "alarm:") }

// alarmsOf returns the distinct alarms that the members report. One response is enough, because etcd replicates alarms through the Raft
// log.
func alarmsOf(seen []machineResponse) facts.Known[[]facts.Alarm] {
	why := "no etcd member reported its alarms"
	reported := false
	var alarms []facts.Alarm
	for _, s := range seen {
		list, ok := s.alarms.Get()
		if !ok {
			continue
		}
		reported = true
		for _, a := range list {
			alarms = append(alarms, facts.Alarm{Member: facts.MemberID(a.Member), Name: a.Name})
		}
	}
	if !reported {
		return facts.Unknown[[]facts.Alarm](why)
	}
	slices.SortFunc(alarms, func(a, b facts.Alarm) int {
		return cmp.Or(cmp.Compare(a.Member, b.Member), cmp.Compare(a.Name, b.Name))
	})
	return facts.Of(slices.Compact(alarms))
}
