package planner

import (
	"fmt"
	"slices"
	"time"

	"github.com/maesh/provider-ichor/apis/reasons"
)

// markUnwanted marks a machine that is removed regardless of the size of its group.
func (p *planning) markUnwanted(m *Instance) {
	switch seen := m.Machine; {
	case slices.Contains(p.Removals, m.Name):
		m.Unwanted = true
	case seen != nil && (seen.Deleting || seen.looksDropped()):
		p.remove(m)
	case m.Unwanted, m.MayBeUntracked():
	case m.Outdated && m.isUnused():
		p.remove(m) // This also replaces the VMs of a broken template after it is corrected.
	case seen == nil && (m.Group == nil || p.exceedsLimit(m)):
		m.Unwanted = true
	}
}

// exceedsLimit reports whether older VMs already use the limit of the class. Two topologies can create VMs at the same moment without
// seeing each other's. The excess is deleted before it receives a configuration.
func (p *planning) exceedsLimit(m *Instance) bool {
	return m.IsUsable() && m.VM.Class == m.Group.Class && slices.Index(p.ClassVMs[m.VM.Class], p.ObjectName(m.Name)) >= m.Group.Limit
}

// remove requests the removal of a machine. A VM without a TalosMachine is deleted directly.
func (p *planning) remove(m *Instance) {
	if m.Unwanted = true; m.Machine != nil {
		p.request(m.Name)
	}
}

// scaleDown removes the machines that exceed the size of a group. An outdated machine waits until its replacement is ready, unless it
// is a failed voter.
func (p *planning) scaleDown(g *Group) {
	all, n := p.wanted(g), p.desiredVMs(g)
	if len(all) <= n || slices.ContainsFunc(all, p.isReturning) || slices.ContainsFunc(all, (*Instance).isCanceling) {
		return
	}
	sortForRemoval(all)
	surplus, waiting := all[:len(all)-n], unreadyCurrent(all[len(all)-n:])
	ready := len(slices.DeleteFunc(slices.Clone(all), func(m *Instance) bool { return !m.isReady() }))
	for _, m := range surplus {
		remaining := ready
		if m.isReady() {
			remaining--
		}
		switch {
		case m.MayBeUntracked():
		case m.Outdated && len(waiting) > 0 && remaining < n && (m.Machine == nil || !p.isKnownToHaveFailed(m.Machine)):
			p.out.Replacing = fmt.Sprintf("%s is removed when these machines are ready: %s", m.Name, JoinTruncated(waiting))
		default:
			p.remove(m)
			ready = remaining
		}
	}
}

// isCanceling reports whether the removal of a wanted machine is not undone yet. Until then the machine would rank before its replacement,
// so a revert of spec.removals would not save it.
func (m *Instance) isCanceling() bool {
	return m.Machine != nil && (m.Machine.WasNamed || (m.Machine.Ready.Reason == reasons.PreparingRemoval && !m.Machine.Preparing))
}

// adoptionTime limits how long a scale-down waits for a TalosMachine that was created again.
const adoptionTime = 5 * time.Minute

// isReturning reports whether a former member is getting a new TalosMachine. It would rank as unhealthy until that has a status, so a
// canceled removal would start again.
func (p *planning) isReturning(m *Instance) bool {
	return m.history.WasReady && !m.isReady() &&
		(m.Machine == nil || (p.Now.Sub(m.Machine.Created) < adoptionTime && (!m.HasJoined() || !m.Machine.Ready.False())))
}

// isKnownToHaveFailed is like isFailedVoter, for a machine that no user has named. The provider may only have lost its connection to an
// unreachable machine, so its Node must be down too.
func (p *planning) isKnownToHaveFailed(m *Machine) bool {
	return p.isFailedVoter(m) && (m.Reachable.True() || m.isNodeDown())
}

// unreadyCurrent returns the names of the machines that have the current template but are not ready.
func unreadyCurrent(all []*Instance) []string {
	var names []string
	for _, m := range all {
		if !m.Outdated && !m.isReady() && !m.isOutOfService() {
			names = append(names, m.Name)
		}
	}
	return names
}
