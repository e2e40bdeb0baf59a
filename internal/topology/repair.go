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
		return cmp.Or(trueFirst(!a.Machine.isProtected(), !b.Machine.isProtected()), trueFirst(a.isAllowed(), b.isAllowed()),
			a.Machine.NodeNotReadySince.Compare(b.Machine.NodeNotReadySince))
	})
	if wait := f.repairWait(g, members, first); wait != "" {
		f.report(g, topology.ReasonRepairStopped, "%s is dead but is not replaced, because %s. To replace it now, add %s to spec.removals",
			first.Name, wait, first.Name)

		return
	}

	if f.Repairing == "" {
		f.Repairing = first.Name
		f.requestRemoval(first)
	}
}

// isDead reports whether the Node of a worker has been NotReady for the given time. An unreachable Talos API alone does not count,
// because the pods of that machine may still run.
func (f *Facts) isDead(m *Member, after time.Duration) bool {
	return m.hasJoined() && !m.isReady() && m.Machine.isNodeDown() && f.Now.Sub(m.Machine.NodeNotReadySince) >= after
}

// repairWait returns the reason why a dead worker is not replaced, or an empty string.
func (f *Facts) repairWait(g *Group, members []*Member, dead *Member) string {
	var joining []string

	unhealthy, limit := 0, ptr.Deref(g.Repair.MaxUnhealthy, max(g.Count/3, 1))

	for _, m := range members {
		switch {
		case !m.hasJoined():
			joining = append(joining, m.Name)
		case m.Machine.isNodeDown():
			unhealthy++
		}
	}

	switch {
	case dead.Machine.isProtected():
		return "its TalosMachine has a hold, is paused, or may not be deleted"
	case f.Spec.Rollout.Paused != "" || f.Cluster.Paused:
		return "the cluster is paused"
	case unhealthy > limit:
		return fmt.Sprintf("%d workers are unhealthy, and repair.maxUnhealthy is %d", unhealthy, limit)
	case slices.ContainsFunc(f.Machines, func(m Machine) bool { return m.Role == v1alpha1.RoleControlPlane && m.isNodeDown() }):
		return "the Node of a control plane machine is also NotReady"
	case len(joining) > 0:
		return "these new machines have not joined yet: " + joinTruncated(joining)
	}

	return ""
}
