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
	down := slices.DeleteFunc(slices.Clone(all), func(m *Instance) bool { return !m.isDown() })
	if g.RepairAfter == 0 || len(down) == 0 {
		return
	}
	outage := p.describeOutage(g, all)
	for _, m := range down {
		m.repairStop = p.repairStop(m, outage)
	}
	dead := slices.DeleteFunc(down, func(m *Instance) bool {
		return p.Now.Sub(m.Machine.NodeNotReadySince) < g.RepairAfter || (m.repairStop == "" && p.isRecovering(m))
	})
	if len(dead) == 0 {
		return
	}
	first := slices.MinFunc(dead, func(a, b *Instance) int {
		return cmp.Or(TrueFirst(!a.isProtected(), !b.isProtected()), TrueFirst(a.isAllowed(), b.isAllowed()),
			a.Machine.NodeNotReadySince.Compare(b.Machine.NodeNotReadySince))
	})
	if first.repairStop != "" {
		p.reportf(g, ReasonRepairStopped, "%s is dead but is not replaced, because %s", first.Name, first.repairStop)
	} else if !p.isRepairing {
		p.isRepairing = true
		p.request(first.Name)
	}
}

// isDown reports whether the Node of a machine is NotReady. An unreachable Talos API alone does not count, because the pods of that
// machine may still run. Neither does a machine that was never ready: its replacement would fail as well.
func (m *Instance) isDown() bool {
	return m.Machine != nil && m.wasReady() && !m.isReady() && m.Machine.hasFailed()
}

// hasFailed reports whether the Node of a machine is NotReady although the machine is in service.
func (m *Machine) hasFailed() bool { return m.isNodeDown() && !m.OutOfService }

func (m *Instance) isOutOfService() bool { return m.Machine != nil && m.Machine.OutOfService }

// isRecovering reports whether the delay still runs after the end of a stop condition. The workers of an outage return one by one, and
// the last ones would otherwise count as dead while they boot.
func (p *planning) isRecovering(m *Instance) bool {
	return m.history.RepairStopped || p.Now.Sub(m.history.RepairResumed) < m.Group.RepairAfter
}

// trackRepair records whether the repair of a machine is stopped, and when it was resumed.
func (p *planning) trackRepair(m *Instance) {
	switch {
	case m.isOutOfService(): // The machine needs time to boot when it returns.
		m.Next.RepairStopped = m.Machine.isNodeDown()
	case !m.isDown():
	case m.repairStop != "" || !m.IsUsable():
		m.Next.RepairStopped = true
	case m.history.RepairStopped:
		m.Next.RepairResumed = p.Now.UTC().Truncate(time.Second)
	default:
		m.Next.RepairResumed = m.history.RepairResumed
	}
}

// repairStop returns the reason why a worker is not replaced, and the next step, or an empty string.
func (p *planning) repairStop(m *Instance, outage string) string {
	switch {
	case m.Machine.Orphaned:
		return "its TalosMachine may not be deleted. Add Delete to its spec.managementPolicies"
	case m.Machine.Held:
		return "its TalosMachine is held or paused. Remove that annotation to allow the repair"
	case p.Paused != "" || p.Cluster.Paused:
		return "the cluster is paused. Resume the cluster to allow the repair"
	case outage != "":
		return outage + fmt.Sprintf(". To replace it anyway, add %s to spec.removals", m.Name)
	}
	return ""
}

// describeOutage returns the sign that the dead workers of a group have a common cause, or an empty string.
func (p *planning) describeOutage(g *Group, all []*Instance) string {
	var joining []string
	unhealthy, limit := 0, *cmp.Or(g.MaxUnhealthy, new(max(g.Count/3, 1)))
	for _, m := range all {
		switch {
		case m.Machine == nil || !m.wasReady():
			joining = append(joining, m.Name)
		case m.Machine.hasFailed():
			unhealthy++
		}
	}
	switch workers, down := p.countWorkers(); {
	case unhealthy > limit:
		return fmt.Sprintf("%d workers are unhealthy, and repair.maxUnhealthy is %d", unhealthy, limit)
	case down > max(limit, workers/3):
		return fmt.Sprintf("%d of the %d workers in all pools are unhealthy", down, workers)
	case slices.ContainsFunc(p.Machines, func(m Machine) bool { return m.Role == ControlPlane && m.hasFailed() && !m.awaitsWipe() }):
		return "the Node of a control plane machine is also NotReady"
	case len(joining) > 0:
		return "these new machines are not ready yet: " + JoinTruncated(joining)
	}
	return ""
}

// countWorkers counts the workers of all pools that stay in the cluster, and those among them whose Node is NotReady.
func (p *planning) countWorkers() (all, down int) {
	for i := range p.Machines {
		if m := &p.Machines[i]; m.Role == Worker && m.Approved && !p.isLeaving(m) && !slices.Contains(p.Removals, m.Name) {
			if all++; m.hasFailed() {
				down++
			}
		}
	}
	return all, down
}
