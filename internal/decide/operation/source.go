package operation

import (
	"cmp"
	"slices"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/guard"
)

// Source is the control plane whose member of etcd gives a snapshot. Of members that serve it is rather not the leader, which has enough to
// do. Without a quorum it is whoever has heard the most: what is not in its log is lost.
//
// failed names the machines whose snapshot failed, the latest last. A healthy member that has not failed, or failed earlier, goes first.
func Source(f facts.Cluster, failed ...string) (facts.Machine, *guard.Refusal) {
	views := slices.DeleteFunc(slices.Clone(f.Etcd.Views), func(v facts.View) bool { return v.Learner })
	if len(views) == 0 {
		return facts.Machine{}, guard.Refuse(reasons.NoLeader, "Bring a control plane back. This goes on by itself then",
			"No member of etcd of TalosCluster %s answers", f.Name)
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
