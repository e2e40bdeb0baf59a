// Package etcd is the single place that interprets etcd state. It maps members to machines by ID, identifies the voters and computes
// quorum. It must never decide whether an action is allowed, which is the responsibility of the guards.
package etcd

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/maesh/provider-ichor/internal/decide/facts"
)

// A State describes whether a machine has an etcd member.
type State int

// Membership states.
const (
	// Listed means that every healthy voter that returned a member list includes a member of the machine.
	Listed State = 1 + iota
	// Vanishing means that etcd has removed the member, but a lagging voter still lists it.
	Vanishing
	// Absent means that a healthy voter confirms that the machine has no member and no reachable voter disagrees, or that etcd was never
	// bootstrapped.
	Absent
	// Unknown means that the membership cannot be determined from the voters that responded.
	Unknown
)

// A Finding is the etcd membership of one machine.
type Finding struct {
	State State
	// Member is the member of the machine if State is Listed or Vanishing. If the machine has several members, it is a stale one.
	Member facts.Member
	// Listers is the sorted list of machines whose voters list Member.
	Listers []string
	// Why is a clause that explains why State is Unknown.
	Why string
}

// Find returns the etcd membership of machine m. Only healthy voters are authoritative, because other members may be far out of date. The
// response of m's own etcd can prove that m is a member, but never that it is not.
func Find(f facts.Cluster, m facts.Machine) Finding {
	if m.Role == facts.Worker || NeverBootstrapped(f) {
		return Finding{State: Absent}
	}
	others := Voters(f, m.ID)
	healthy := Healthy(others)
	if len(healthy) == 0 {
		return findInOwnView(f, m)
	}
	member, listers := findListed(f, m, others)
	switch {
	case len(listers) > 0 && slices.ContainsFunc(healthy, func(v facts.View) bool { return omitsMember(v, member.ID) }):
		return Finding{State: Vanishing, Member: member, Listers: listers}
	case len(listers) > 0:
		return Finding{State: Listed, Member: member, Listers: listers}
	}
	if why := explainUncertainty(f, m, others, healthy); why != "" {
		return Finding{State: Unknown, Why: why}
	}
	return Finding{State: Absent}
}

// findInOwnView handles a machine without another healthy voter. If its own etcd is healthy, that can only confirm that it is a member.
func findInOwnView(f facts.Cluster, m facts.Machine) Finding {
	if member, listers := findListed(f, m, ownView(f, m)); len(listers) > 0 {
		return Finding{State: Listed, Member: member, Listers: listers}
	}
	return Finding{State: Unknown, Why: "no other control plane has a reachable, healthy etcd voter"}
}

// ownView returns the view of m's own member if that member is healthy. A removed member is never healthy.
func ownView(f facts.Cluster, m facts.Machine) []facts.View {
	return slices.DeleteFunc(Healthy(f.Etcd.Views), func(v facts.View) bool { return v.Machine != m.ID })
}

// findListed returns a member of m that appears in the views, and the names of the machines that list it. A stale member takes precedence
// over the running member, because it blocks all other work.
func findListed(f facts.Cluster, m facts.Machine, views []facts.View) (facts.Member, []string) {
	var found []facts.Member
	for _, v := range views {
		members, _ := v.Members.Get()
		for _, e := range members {
			if belongsTo(f, m, e) {
				found = append(found, e)
			}
		}
	}
	if len(found) == 0 {
		return facts.Member{}, nil
	}
	slices.SortFunc(found, func(a, b facts.Member) int { return cmp.Compare(a.ID, b.ID) })
	if i := slices.IndexFunc(found, func(e facts.Member) bool { return e.ID != Running(m) }); i > 0 {
		found = found[i:]
	}
	member := found[0]
	var listers []facts.View
	for _, v := range views {
		if listsMember(v, member.ID) {
			listers = append(listers, v)
		}
	}
	return member, machineNames(f, listers)
}

// belongsTo reports whether e is a current or stale member of machine m. It matches by member ID. A member that never became a voter may
// have no recorded ID, so it is matched by peer address. Callers have already excluded duplicate addresses.
func belongsTo(f facts.Cluster, m facts.Machine, e facts.Member) bool {
	if slices.Contains(IDs(m), e.ID) {
		// A machine that currently reports the ID takes precedence over the recorded ID of m.
		return Running(m) == e.ID || len(machinesRunning(f, e.ID)) == 0
	}
	if e.Name != "" && !e.Learner {
		return false
	}
	_, known := Owner(f, e.ID)
	return !known && hasAddressOf(m, e)
}

// hasAddressOf reports whether a member has the address of m as a peer address. It may be left over from a join that was never observed.
func hasAddressOf(m facts.Machine, e facts.Member) bool {
	return m.Address != "" && slices.Contains(e.PeerHosts, stripPort(m.Address))
}

// explainUncertainty returns the reason why a machine that no voter lists may still be a member, or an empty string.
func explainUncertainty(f facts.Cluster, m facts.Machine, others, healthy []facts.View) string {
	for _, v := range others {
		if !v.Members.IsKnown() {
			return fmt.Sprintf("%s did not return the member list: %s", Name(f, v.Self), v.Members.Why())
		}
	}
	if own := ownView(f, m); len(own) > 0 {
		return fmt.Sprintf("etcd on %s reports that it is a healthy member, but no other member lists it", m.Name)
	}
	anywhere := mayRunUnknownMember(m)
	for _, v := range healthy {
		members, _ := v.Members.Get()
		for _, e := range members {
			if _, known := Owner(f, e.ID); !known && !isOrphaned(f, e.ID) && (anywhere || hasAddressOf(m, e)) {
				return fmt.Sprintf("etcd lists an unidentified member (%s) that may belong to %s", Name(f, e.ID), m.Name)
			}
		}
	}
	return ""
}

// isOrphaned reports whether a member belonged to a machine whose removal has completed.
func isOrphaned(f facts.Cluster, id facts.MemberID) bool {
	return slices.ContainsFunc(f.Machines, func(m facts.Machine) bool { return m.Removed && slices.Contains(IDs(m), id) })
}

// mayRunUnknownMember reports whether m may run a member with an unrecorded ID. A configured machine joins etcd automatically whenever it
// boots without etcd data.
func mayRunUnknownMember(m facts.Machine) bool {
	if len(IDs(m)) == 0 {
		return true
	}
	live, reachable := m.Live.Get()
	switch {
	case !reachable:
		return true
	case live.Mode == facts.Maintenance, facts.Is(live.EtcdService, "Finished"):
		return false
	}
	return Running(m) == 0
}

// NeverBootstrapped reports whether etcd is certain never to have been bootstrapped: no bootstrap is recorded, and every approved control
// plane is reachable and has no member or etcd data.
func NeverBootstrapped(f facts.Cluster) bool {
	if f.Bootstrapped != "" || HasStarted(f) {
		return false
	}
	return !slices.ContainsFunc(f.Machines, func(m facts.Machine) bool {
		live, reachable := m.Live.Get()
		return m.IsApprovedControlPlane() && (!reachable || MayHaveData(live))
	})
}

// AwaitsBootstrap reports whether the reachable control planes are still waiting for bootstrap: no member was ever observed, and none of
// them may have etcd data.
func AwaitsBootstrap(f facts.Cluster) bool {
	reachable := false
	for _, m := range f.Machines {
		live, ok := m.Live.Get()
		if !ok || !m.IsApprovedControlPlane() {
			continue
		}
		if MayHaveData(live) {
			return false
		}
		reachable = true
	}
	return reachable && !HasStarted(f)
}

// HasStarted reports whether etcd is certain to have run in the cluster: a member responds, or a control plane was observed as a member.
func HasStarted(f facts.Cluster) bool {
	return len(f.Etcd.Views) > 0 || slices.ContainsFunc(f.Machines, func(m facts.Machine) bool {
		return m.IsApprovedControlPlane() && (len(IDs(m)) > 0 || m.Joined != "")
	})
}

// MayHaveData reports whether a control plane may have etcd data. It is false only before Talos is installed, or if the etcd service is
// in state Preparing with an empty data directory. The state alone is not enough, because a service with data is also in state Preparing
// after each boot and while it pulls its image.
func MayHaveData(l facts.Live) bool {
	if l.Mode == facts.Maintenance || l.IsInstalling() {
		return false
	}
	return !facts.Is(l.EtcdService, "Preparing") || !facts.Is(l.EtcdData, false)
}

// IsUnhealthy reports whether etcd on a control plane is known to be unhealthy. It is false if the machine could not be queried.
func IsUnhealthy(f facts.Cluster, m facts.Machine) bool {
	live, _ := m.Live.Get()
	service, known := live.EtcdService.Get()
	return (known && service != "Running") ||
		slices.ContainsFunc(f.Etcd.Views, func(v facts.View) bool { return v.Machine == m.ID && facts.Is(v.Healthy, false) })
}

// Voters returns the views of all etcd voters except the voter of the given machine. A removed member sometimes still responds with stale
// data, so an unhealthy member is excluded if the healthy voters do not list it.
func Voters(f facts.Cluster, except facts.MachineID) []facts.View {
	var all []facts.View
	for _, v := range f.Etcd.Views {
		if m, ok := f.Machine(v.Machine); ok && !m.Removed && v.Machine != except && !v.Learner {
			all = append(all, v)
		}
	}
	return slices.DeleteFunc(slices.Clone(all), func(v facts.View) bool { return !facts.Is(v.Healthy, true) && isRemovedMember(all, v.Self) })
}

// Healthy returns the views of the healthy members.
func Healthy(views []facts.View) []facts.View {
	return slices.DeleteFunc(slices.Clone(views), func(v facts.View) bool { return !facts.Is(v.Healthy, true) })
}

// isRemovedMember reports whether no healthy voter lists the given member, and at least one of them returned a member list.
func isRemovedMember(views []facts.View, id facts.MemberID) bool {
	healthy := Healthy(views)
	return slices.ContainsFunc(healthy, func(v facts.View) bool { return omitsMember(v, id) }) &&
		!slices.ContainsFunc(healthy, func(v facts.View) bool { return listsMember(v, id) })
}

// IDs returns the distinct, non-zero member IDs that are known for m: the ID that it reports now, the ID in its removal record, and its
// last observed ID.
func IDs(m facts.Machine) []facts.MemberID {
	ids := []facts.MemberID{Running(m), m.LastMember}
	if m.Record != nil {
		ids = append(ids, m.Record.Member)
	}
	slices.Sort(ids)
	return slices.DeleteFunc(slices.Compact(ids), func(id facts.MemberID) bool { return id == 0 })
}

// Running returns the member ID that m's own etcd reports, or zero. It returns zero if a different machine responds at m's address,
// because the member of that machine would otherwise be attributed to m.
func Running(m facts.Machine) facts.MemberID {
	live, _ := m.Live.Get()
	if m.UUID != "" && !strings.EqualFold(live.UUID, m.UUID) {
		return 0
	}
	id, _ := live.Member.Get()
	return id
}

// Owner returns the machine that reports running a member, or else the machine that was last observed running it. It returns false if no
// machine or more than one machine matches.
func Owner(f facts.Cluster, id facts.MemberID) (facts.Machine, bool) {
	found := machinesRunning(f, id)
	if len(found) == 0 {
		found = filterMachines(f, func(m *facts.Machine) bool { return Running(*m) == 0 && slices.Contains(IDs(*m), id) })
	}
	if len(found) != 1 {
		return facts.Machine{}, false
	}
	return found[0], true
}

// Contested reports whether more than one machine reports running a member, which means that a machine was cloned with its data.
func Contested(f facts.Cluster, id facts.MemberID) bool { return len(machinesRunning(f, id)) > 1 }

// machinesRunning returns the machines that report running a member.
func machinesRunning(f facts.Cluster, id facts.MemberID) []facts.Machine {
	return filterMachines(
		f,
		func(m *facts.Machine) bool { return (id == 0 || m.Live.IsKnown()) && Running(*m) == id },
	) // Skips unqueried machines.
}

// filterMachines returns the machines that match the predicate and have not been removed.
func filterMachines(f facts.Cluster, is func(*facts.Machine) bool) []facts.Machine {
	var found []facts.Machine
	for i := range f.Machines {
		if m := &f.Machines[i]; !m.Removed && is(m) {
			found = append(found, *m)
		}
	}
	return found
}

// Name returns the display name of a member: the name of its machine, or else its ID.
func Name(f facts.Cluster, id facts.MemberID) string {
	if m, ok := Owner(f, id); ok {
		return m.Name
	}
	return fmt.Sprintf("member %x", uint64(id))
}

// IsListed reports whether any reachable member, healthy or not, lists the given member.
func IsListed(f facts.Cluster, id facts.MemberID) bool {
	return slices.ContainsFunc(f.Etcd.Views, func(v facts.View) bool { return listsMember(v, id) })
}

// machineNames returns the sorted names of the machines that the views came from.
func machineNames(f facts.Cluster, views []facts.View) []string {
	names := make([]string, 0, len(views))
	for _, v := range views {
		m, _ := f.Machine(v.Machine)
		names = append(names, m.Name)
	}
	slices.Sort(names)
	return names
}

func listsMember(v facts.View, id facts.MemberID) bool {
	members, _ := v.Members.Get()
	return slices.ContainsFunc(members, func(m facts.Member) bool { return m.ID == id })
}

// omitsMember reports whether a view is known not to list a member. It is false if the member list is unknown.
func omitsMember(v facts.View, id facts.MemberID) bool {
	return v.Members.IsKnown() && !listsMember(v, id)
}

// stripPort returns the host part of an address.
func stripPort(address string) string {
	if i := strings.LastIndexByte(address, ':'); i >= 0 && strings.Count(address, ":") == 1 {
		address = address[:i]
	} else if end := strings.IndexByte(address, ']'); strings.HasPrefix(address, "[") && end > 0 {
		address = address[1:end]
	}
	return address
}
