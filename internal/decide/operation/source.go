package operation

import (
	"cmp"
	"slices"
	"strings"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/internal/decide/etcd"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/guard"
)

// SnapshotSource returns the control plane to take an etcd snapshot from. Among healthy members it prefers a follower, to keep load off
// the leader. Without quorum it selects the member with the most recent Raft log, because entries that are missing from that log are
// lost. It never selects a member with data from before a restore.
//
// failed lists the machines whose snapshot failed, with the latest failure last. A healthy member that has not failed, or failed earlier,
// is preferred.
func SnapshotSource(f facts.Cluster, failed ...string) (facts.Machine, *guard.Refusal) {
	views, isOneCluster := etcd.Current(f)
	switch {
	case !isOneCluster, len(views) == 0 && len(etcd.Voters(f, "")) > 0:
		return facts.Machine{}, guard.Refuse(reasons.EtcdSplit, "Reset the machines with old data, as described in the conditions of the "+
			"TalosCluster. Resumes automatically when a member of the current cluster is identified",
			"No reachable etcd member of TalosCluster %s is known to have its current data", f.Name)
	case len(views) == 0:
		return facts.Machine{}, guard.Refuse(reasons.NoLeader, "Bring a control plane back online. Resumes automatically when an etcd "+
			"member is reachable",
			"No etcd member of TalosCluster %s is reachable", f.Name)
	}
	rank := func(v facts.View) int {
		switch {
		case !facts.Is(v.Healthy, true):
			return 2
		case v.Leader == v.Self:
			return 1
		}
		return 0
	}
	lastFailure := func(v facts.View) int {
		m, _ := f.Machine(v.Machine)
		return slices.Index(failed, m.Name)
	}
	best := slices.MinFunc(views, func(a, b facts.View) int {
		if r := cmp.Compare(lastFailure(a), lastFailure(b)); r != 0 && (rank(a) < 2) == (rank(b) < 2) {
			return r
		}
		if r := cmp.Compare(rank(a), rank(b)); r != 0 || rank(a) < 2 {
			return r
		}
		return cmp.Or(cmp.Compare(b.Term, a.Term), cmp.Compare(b.Index, a.Index))
	})
	m, _ := f.Machine(best.Machine)
	return m, nil
}

// HasOneServingCluster reports whether only the current etcd cluster has quorum. Otherwise a new snapshot may have older data than the
// stored ones, so it must not cause their pruning, and the Kubernetes API does not show its revision.
func HasOneServingCluster(f facts.Cluster) bool {
	h := etcd.HealthOf(f)
	return h.IsAvailable() && h.Verdict != etcd.Split && !mayBeOldCluster(f)
}

// mayBeOldCluster reports whether a restore has not recorded its lost members, and the machine that could identify them is not serving.
func mayBeOldCluster(f facts.Cluster) bool {
	return f.Restored != "" && f.RestoredAt.IsZero() && slices.ContainsFunc(f.Machines, func(m facts.Machine) bool {
		serves := slices.ContainsFunc(etcd.Healthy(f.Etcd.Views), func(v facts.View) bool { return v.Machine == m.ID })
		return m.IsApprovedControlPlane() && strings.EqualFold(m.UUID, f.Bootstrapped) && !serves
	})
}
