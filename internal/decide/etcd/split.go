package etcd

import (
	"slices"
	"strings"

	"github.com/maesh/provider-ichor/internal/decide/facts"
)

// isSplit reports whether any two of the healthy voters belong to different etcd clusters.
func isSplit(healthy []facts.View) bool {
	return slices.ContainsFunc(healthy, func(a facts.View) bool {
		return slices.ContainsFunc(healthy, func(b facts.View) bool { return excludes(a, b) })
	})
}

// excludes reports whether voter a lists neither voter b nor the leader of b. A member list that only lags behind a membership change
// still contains the common leader.
func excludes(a, b facts.View) bool {
	members, known := a.Members.Get()
	return known && a.Leader != b.Leader &&
		!slices.ContainsFunc(members, func(m facts.Member) bool { return m.ID == b.Self || m.ID == b.Leader })
}

// Stale names the healthy voters that are outside the etcd cluster which the provider last bootstrapped or restored. It returns nil if
// the machine on which that cluster started is not a healthy voter, because the current cluster cannot be identified then.
func Stale(f facts.Cluster) []string {
	healthy := Healthy(Voters(f, ""))
	first := slices.IndexFunc(healthy, func(v facts.View) bool {
		m, _ := f.Machine(v.Machine)
		return strings.EqualFold(m.UUID, f.Bootstrapped)
	})
	var names []string
	for _, v := range healthy {
		if m, _ := f.Machine(v.Machine); first >= 0 && excludes(healthy[first], v) {
			names = append(names, m.Name)
		}
	}
	return names
}
