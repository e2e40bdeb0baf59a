package survey

import (
	"context"
	"slices"
	"sync/atomic"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/talos"
)

// sizeTolerance is the fraction by which an etcd database may change without a reconcile, as a divisor. The status rounds more than that.
const sizeTolerance = 16

// A probe holds the state of a healthy cluster that no watch reports.
type probe struct {
	// views and addresses describe the same control planes.
	views     []facts.View
	addresses []string
	// runs selects the control plane that is queried. The leader, the members and the alarms are the same on all of them, and the watch
	// of each one reports its own health.
	runs atomic.Uint64
}

// Probe returns a function that reports whether a healthy cluster still has the etcd leader and members of f, has no etcd alarm, and
// serves its Kubernetes API. Any failure counts as a change, and a change invalidates the cache entry.
func (c *Cache) Probe(cluster types.NamespacedName, f facts.Cluster) func(context.Context) bool {
	p := &probe{views: f.Etcd.Views}
	for _, v := range p.views {
		m, _ := f.Machine(v.Machine)
		p.addresses = append(p.addresses, m.Address)
	}
	return func(ctx context.Context) bool {
		// Older credentials than those of the latest reconcile would replace its connections.
		access := c.entries.slotFor(cluster).useAccess(c.clock.Now())
		if access != nil && len(p.views) > 0 && p.isUnchanged(ctx, access) {
			return true
		}
		c.Invalidate(cluster)
		return false
	}
}

func (p *probe) isUnchanged(ctx context.Context, a Access) bool {
	ctx, cancel := context.WithTimeout(ctx, nodeBudget)
	defer cancel()
	i := p.runs.Add(1) % uint64(len(p.views))
	m := a.Machine(p.addresses[i])
	return hasStatus(ctx, m, p.views[i]) && hasMembers(ctx, m, p.views[i]) && servesNodes(ctx, a)
}

// servesNodes asks for a name that no Node can have, because decoding a Node would be most of the cost of a probe.
func servesNodes(ctx context.Context, a Access) bool {
	kube, err := a.Kubernetes()
	if err == nil {
		_, err = kube.CoreV1().Nodes().List(ctx, metav1.ListOptions{FieldSelector: metav1.ObjectNameField + "=-"})
	}
	return err == nil
}

// hasStatus reports whether a member has the status of the view. etcd lists every alarm among the errors of each member.
func hasStatus(ctx context.Context, m Machine, v facts.View) bool {
	s, err := m.EtcdStatus(ctx)
	return err == nil && len(s.Errors) == 0 && facts.MemberID(s.Member) == v.Self && facts.MemberID(s.Leader) == v.Leader &&
		s.Term == v.Term && s.Learner == v.Learner && s.Storage == v.Storage && max(s.Size-v.Size, v.Size-s.Size) <= v.Size/sizeTolerance
}

func hasMembers(ctx context.Context, m Machine, v facts.View) bool {
	want, _ := v.Members.Get()
	all, err := m.EtcdMembers(ctx)
	return err == nil && len(all) == len(want) && !slices.ContainsFunc(all, func(is talos.Member) bool {
		return !slices.ContainsFunc(want, func(w facts.Member) bool { return w.ID == facts.MemberID(is.ID) && w.Learner == is.Learner })
	})
}
