package restore

import (
	"cmp"
	"slices"

	"github.com/maesh/provider-ichor/internal/decide/etcd"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/guard"
	"github.com/maesh/provider-ichor/internal/decide/step"
)

// NextLost returns the step that wipes a control plane which the last restore has listed as lost, and which has returned with its old etcd
// data. The machine then joins the restored cluster.
func NextLost(f facts.Cluster) step.Decision {
	for _, m := range f.Machines {
		t := step.NewTarget(f, m)
		if !f.WipesLost || !hasReturned(t) || t.Busy() || guard.Identity(f, m.ID) != nil ||
			guard.Policy(m, facts.Update) != nil || guard.Recovery(f) != nil {
			continue
		}
		return t.Act(step.WipeData, "Wiping the etcd and pod data on %s, which was listed as lost in the last restore", m.Name)
	}
	return step.Done{}
}

// hasReturned reports whether a machine runs the etcd member that was listed as lost.
func hasReturned(t step.Target) bool {
	m := t.Machine
	isActive := m.IsApprovedControlPlane() && !m.Deleting && m.Record == nil && !t.Cluster.Teardown
	// The Talos version determines which volumes hold the etcd data.
	hasData := t.Reachable && t.Live.TalosVersion.IsKnown() && (etcd.Running(m) != 0 || hasSilentMember(t.Live))
	return isActive && hasData && slices.Contains(t.Cluster.LostMembers, cmp.Or(etcd.Running(m), m.LastMember)) && isOutside(t.Cluster, m)
}

// hasSilentMember reports whether etcd has started on a machine. A member that starts without quorum does not respond.
func hasSilentMember(live facts.Live) bool {
	return facts.Is(live.EtcdService, "Running") || facts.Is(live.EtcdService, "Failed")
}

// isOutside reports whether the restored cluster serves, and has no member that may run on a machine. After its wipe, a machine is added to
// the member list before it gets any data, so the wipe is not repeated while its recorded member ID is still the old one.
func isOutside(f facts.Cluster, m facts.Machine) bool {
	current, isOneCluster := etcd.Current(f)
	healthy := etcd.Healthy(current)
	return isOneCluster && len(healthy) > 0 && !slices.ContainsFunc(healthy, func(v facts.View) bool {
		members, isKnown := v.Members.Get()
		return !isKnown || slices.ContainsFunc(members, func(e facts.Member) bool {
			owner, isOwned := etcd.Owner(f, e.ID)
			return !isOwned || owner.ID == m.ID
		})
	})
}
