package planner

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// repair requests the removal of one dead worker of a pool. The worker counts toward the size of the pool until its removal has started,
// so a repair that is refused or withdrawn creates no VM.
func (p *planning) repair(g *Group) {
	all := p.wanted(g)
	dead := slices.DeleteFunc(slices.Clone(all), func(m *Instance) bool { return !p.isDead(m, g.RepairAfter) })
	if g.RepairAfter == 0 || len(dead) == 0 {
		return
	}
	first := slices.MinFunc(dead, func(a, b *Instance) int {
		return cmp.Or(TrueFirst(!a.isProtected(), !b.isProtected()), TrueFirst(a.isAllowed(), b.isAllowed()),
			a.Machine.NodeNotReadySince.Compare(b.Machine.NodeNotReadySince))
	})
	if wait := p.repairWait(g, all, first); wait != "" {
		p.reportf(g, ReasonRepairStopped, "%s is dead but is not replaced, because %s", first.Name, wait)
	} else if !p.isRepairing {
		p.isRepairing = true
		p.request(first.Name)
	}
}

// isDead reports whether the Node of a worker has been NotReady for the given time. An unreachable Talos API alone does not count,
// because the pods of that machine may still run. Neither does a worker that was never ready: its replacement would fail as well.
func (p *planning) isDead(m *Instance, after time.Duration) bool {
	return m.Machine != nil && m.wasReady() && !m.isReady() && m.Machine.isNodeDown() && p.Now.Sub(m.Machine.NodeNotReadySince) >= after
}

// repairWait returns the reason why a dead worker is not replaced, and the next step, or an empty string.
func (p *planning) repairWait(g *Group, all []*Instance, dead *Instance) string {
	var joining []string
	unhealthy, limit := 0, *cmp.Or(g.MaxUnhealthy, new(max(g.Count/3, 1)))
	for _, m := range all {
		switch {
		case m.Machine == nil || !m.wasReady():
			joining = append(joining, m.Name)
		case m.Machine.isNodeDown():
			unhealthy++
		}
	}
	replace := fmt.Sprintf(". To replace it anyway, add %s to spec.removals", dead.Name)
	switch {
	case dead.Machine.Orphaned:
		return "its TalosMachine may not be deleted. Add Delete to its spec.managementPolicies"
	case dead.Machine.Held:
		return "its TalosMachine is held or paused. Remove that annotation to allow the repair"
	case p.Paused != "" || p.Cluster.Paused:
		return "the cluster is paused. Resume the cluster to allow the repair"
	case unhealthy > limit:
		return fmt.Sprintf("%d workers are unhealthy, and repair.maxUnhealthy is %d", unhealthy, limit) + replace
	case slices.ContainsFunc(p.Machines, func(m Machine) bool { return m.Role == ControlPlane && m.isNodeDown() }):
		return "the Node of a control plane machine is also NotReady" + replace
	case len(joining) > 0:
		return "these new machines are not ready yet: " + JoinTruncated(joining) + replace
	}
	return ""
}
