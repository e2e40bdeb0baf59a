package topology

import (
	"fmt"
	"slices"

	"github.com/maesh/provider-ichor/internal/topology/roster"
)

// markUnwanted marks a machine that is removed regardless of the size of its group.
func (f *Facts) markUnwanted(m *Member) {
	switch seen := m.Machine; {
	case slices.Contains(f.Spec.Removals, m.Name):
		m.Unwanted = true
	case seen != nil && (seen.Deleting || (seen.Allowed && !seen.Referenced)):
		f.remove(m)
	case m.Unwanted, m.mayBeUntracked():
	case m.Outdated && !m.hasJoined():
		f.remove(m) // This also replaces the VMs of a broken template after it is corrected.
	case seen == nil && (m.Group == nil || f.exceedsLimit(m)):
		m.Unwanted = true
	}
}

// exceedsLimit reports whether older VMs already use the limit of the class. Two topologies can create VMs at the same moment without
// seeing each other's. The excess is deleted before it receives a configuration.
func (f *Facts) exceedsLimit(m *Member) bool {
	position := slices.IndexFunc(f.ClassVMs[m.Record.Class], func(vm classVM) bool { return vm.name == machineName(*f, m.Name) })

	return m.isUsable() && m.Record.Class == m.Group.From.Class && position >= m.Group.Use.Class.Spec.MaxMachines
}

// remove requests the removal of a machine. A VM without a TalosMachine is deleted directly.
func (f *Facts) remove(m *Member) {
	m.Unwanted = true
	f.requestRemoval(m)
}

func (f *Facts) requestRemoval(m *Member) {
	if m.Machine != nil && !f.isRemovalRequested(m.Name) {
		f.Surplus = append(f.Surplus, m.Name)
	}
}

// shrink removes the machines that exceed the size of a group. An outdated machine waits until its replacement is ready, unless it is
// a failed voter.
func (f *Facts) shrink(g *Group) {
	members, n := f.wanted(g), f.desiredVMs(g)
	if len(members) <= n {
		return
	}

	slices.SortFunc(members, func(a, b *Member) int { return roster.CompareRemoval(a.candidate(), b.candidate()) })
	surplus, staying := members[:len(members)-n], members[len(members)-n:]
	waiting := unreadyCurrent(staying)
	ready := len(slices.DeleteFunc(slices.Clone(members), func(m *Member) bool { return !m.isReady() }))

	for _, m := range surplus {
		remaining := ready
		if m.isReady() {
			remaining--
		}

		switch {
		case m.mayBeUntracked():
		case m.Outdated && len(waiting) > 0 && remaining < n && (m.Machine == nil || !f.isKnownToHaveFailed(*m.Machine)):
			f.Replacing = fmt.Sprintf("%s is removed when these machines are ready: %s", m.Name, joinTruncated(waiting))
		default:
			f.remove(m)

			ready = remaining
		}
	}
}

// unreadyCurrent returns the names of the machines that have the current template but are not ready.
func unreadyCurrent(members []*Member) []string {
	var names []string

	for _, m := range members {
		if !m.Outdated && !m.isReady() {
			names = append(names, m.Name)
		}
	}

	return names
}
