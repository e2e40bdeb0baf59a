package etcd

import (
	"cmp"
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

// Stale names the healthy voters that are outside the etcd cluster which the provider last bootstrapped or restored. It recognizes the
// members that the restore has recorded as lost, and those that the machine on which the cluster started does not list.
func Stale(f facts.Cluster) []string {
	healthy := Healthy(Voters(f, ""))
	first := slices.IndexFunc(healthy, func(v facts.View) bool {
		m, _ := f.Machine(v.Machine)
		return strings.EqualFold(m.UUID, f.Bootstrapped)
	})
	var names []string
	for _, v := range healthy {
		if m, _ := f.Machine(v.Machine); slices.Contains(f.LostMembers, v.Self) || (first >= 0 && excludes(healthy[first], v)) {
			names = append(names, m.Name)
		}
	}
	return names
}

// HasOldData reports whether the etcd data of a machine is known to belong to a cluster that a restore has replaced.
func HasOldData(f facts.Cluster, m facts.Machine) bool {
	return slices.Contains(f.LostMembers, cmp.Or(Running(m), m.LastMember)) || slices.Contains(Stale(f), m.Name)
}

// Current returns the voters that are not known to have old data. It returns false if they may still form two clusters.
func Current(f facts.Cluster) ([]facts.View, bool) {
	views := slices.DeleteFunc(Voters(f, ""), func(v facts.View) bool {
		m, _ := f.Machine(v.Machine)
		return HasOldData(f, m)
	})
	healthy := Healthy(views)
	isUnproven := slices.ContainsFunc(healthy, func(v facts.View) bool { return !v.Members.IsKnown() }) &&
		slices.ContainsFunc(healthy, func(v facts.View) bool { return v.Leader != healthy[0].Leader })
	return views, !isSplit(healthy) && !isUnproven
}
