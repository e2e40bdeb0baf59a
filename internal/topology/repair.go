package topology

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"k8s.io/utils/ptr"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// repair requests the removal of one dead worker of a pool. The worker counts toward the size of the pool until its removal has started,
// so a repair that is refused or withdrawn creates no VM.
func (f *Facts) repair(g *Group) {
	if g.Repair == nil {
		return
	}

	members := f.wanted(g)

	dead := slices.DeleteFunc(slices.Clone(members), func(m *Member) bool { return !f.isDead(m, g.Repair.After.Duration) })
	if len(dead) == 0 {
		return
	}

	first := slices.MinFunc(dead, func(a, b *Member) int {
		return cmp.Or(trueFirst(!a.isProtected(), !b.isProtected()), trueFirst(a.isAllowed(), b.isAllowed()),
			a.Machine.NodeNotReadySince.Compare(b.Machine.NodeNotReadySince))
	})
	if wait := f.repairWait(g, members, first); wait != "" {
		f.reportf(g, topology.ReasonRepairStopped, "%s is dead but is not replaced, because %s", first.Name, wait)

		return
	}

	if f.Repairing == "" {
		f.Repairing = first.Name
		f.requestRemoval(first)
	}
}

// isDead reports whether the Node of a worker has been NotReady for the given time. An unreachable Talos API alone does not count,
// because the pods of that machine may still run. Neither does a worker that was never ready: its replacement would fail as well.
func (f *Facts) isDead(m *Member, after time.Duration) bool {
	return m.Machine != nil && m.wasReady() && !m.isReady() && m.Machine.isNodeDown() && f.Now.Sub(m.Machine.NodeNotReadySince) >= after
}

// repairWait returns the reason why a dead worker is not replaced, and the next step, or an empty string.
func (f *Facts) repairWait(g *Group, members []*Member, dead *Member) string {
	var joining []string

	unhealthy, limit := 0, ptr.Deref(g.Repair.MaxUnhealthy, max(g.Count/3, 1))

	for _, m := range members {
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
	case f.Spec.Rollout.Paused != "" || f.Cluster.Paused:
		return "the cluster is paused. Resume the cluster to allow the repair"
	case unhealthy > limit:
		return fmt.Sprintf("%d workers are unhealthy, and repair.maxUnhealthy is %d", unhealthy, limit) + replace
	case slices.ContainsFunc(f.Machines, func(m Machine) bool { return m.Role == v1alpha1.RoleControlPlane && m.isNodeDown() }):
		return "the Node of a control plane machine is also NotReady" + replace
	case len(joining) > 0:
		return "these new machines are not ready yet: " + joinTruncated(joining) + replace
	}

	return ""
}
