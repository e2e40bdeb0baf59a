package survey

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/singleflight"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/cache"
	"k8s.io/utils/clock"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/facts"
)

const (
	// freshFor is how long an overview may be used without reading anything anew.
	freshFor = 10 * time.Second

	// overviewBudget bounds one overview that is made for all who want one.
	overviewBudget = 50 * time.Second

	// keptFor is how long the overview of a cluster is kept that nobody asks for any more.
	keptFor = 10 * time.Minute
)

// A CacheReader returns cached facts. They serve status and prechecks, and cannot authorize a step. *Cache implements it.
type CacheReader interface {
	Cluster(ctx context.Context, cluster types.NamespacedName, rest time.Duration) (facts.Cluster, error)
	ForMachine(ctx context.Context, cluster types.NamespacedName, machine facts.MachineID, rest time.Duration) (facts.Cluster, error)
	WithTarget(ctx context.Context, cluster types.NamespacedName, target facts.MachineID) (facts.Cluster, error)
	RefreshNode(cluster types.NamespacedName, m *facts.Machine, declares *v1alpha1.TalosMachine)
	ApprovedControlPlanes(ctx context.Context, cluster types.NamespacedName) (int, error)
	Duplicates(ctx context.Context, m *v1alpha1.TalosMachine) ([]string, error)
	Invalidate(cluster types.NamespacedName)
	Forget(machine types.UID)
}

// A Cache shares the state of each cluster among all reconciles, so that n machines do not query each other n times.
type Cache struct {
	surveyor *Surveyor
	reader   client.Reader
	clock    clock.PassiveClock
	// watched returns the Node informer of a cluster. It is set while other controllers are already running.
	watched   atomic.Pointer[func(types.NamespacedName) cache.Indexer]
	overviews overviews
}

// UseReader makes the cache read objects from a cached client. It must be called before the first read.
func (c *Cache) UseReader(cached client.Reader) { c.reader = cached }

// UseNodes makes the cache read Nodes from an informer with NodeIndexers. The function returns nil for a cluster without an informer.
func (c *Cache) UseNodes(watched func(cluster types.NamespacedName) cache.Indexer) {
	c.watched.Store(&watched)
}

func (c *Cache) nodes(cluster types.NamespacedName) cache.Indexer {
	if watched := c.watched.Load(); watched != nil {
		return (*watched)(cluster)
	}
	return nil
}

// Invalidate drops the entry of a cluster after a step, or after a control plane has changed. Otherwise a finished machine could appear
// unfinished and request the lock again.
func (c *Cache) Invalidate(cluster types.NamespacedName) { c.overviews.forget(cluster) }

// Cluster returns the objects of a cluster, the responses of its control planes, and its Nodes. Workers are not queried. Callers must not
// modify the result.
//
// The result is at most ten seconds old. If the cluster is idle, the responses may be as old as rest, and so may the objects of a large
// cluster. Idle means that every control plane is ready and a healthy voter, and that no machine is cordoned or being removed.
func (c *Cache) Cluster(ctx context.Context, cluster types.NamespacedName, rest time.Duration) (facts.Cluster, error) {
	v, err := c.overview(ctx, cluster, rest)
	return v.facts, err
}

// ForMachine is Cluster without the other workers, except those that are being removed or have reverted a change. This avoids copying
// thousands of machines for one status. In a large cluster, a worker gets the previous entry while the next one is being read.
func (c *Cache) ForMachine(
	ctx context.Context, cluster types.NamespacedName, machine facts.MachineID, rest time.Duration,
) (facts.Cluster, error) {
	v, now := c.overviews.of(cluster).latest(), c.clock.Now()
	if !v.shows(machine, now) {
		v, err := c.overview(ctx, cluster, rest)
		return v.of(machine), err
	}
	if !v.fresh(now, rest) && now.Sub(v.made) > v.moment() {
		c.next(ctx, cluster, rest)
	}
	return v.of(machine), nil
}

// RefreshNode updates the Node of a machine from the informer, because the entry may be older than the event that caused the reconcile.
func (c *Cache) RefreshNode(cluster types.NamespacedName, m *facts.Machine, declares *v1alpha1.TalosMachine) {
	index := c.nodes(cluster)
	if index == nil || !m.Node.IsKnown() || len(m.SameNodename) > 0 {
		return
	}
	was, _ := m.Node.Get()
	signs := func(id facts.MachineID, signature string) bool { // Only the overview knows whether another signer is gone.
		signer := facts.SignerOf(signature)
		return signer == id || (signer != "" && was.Ours)
	}
	m.Node = nodeReader{index: index, signs: signs}.nodeOf(m, declares)
}

// WithTarget is Cluster, at most ten seconds old, with a live read of the target. It shows whether the lock is worth requesting or keeping.
func (c *Cache) WithTarget(ctx context.Context, cluster types.NamespacedName, target facts.MachineID) (facts.Cluster, error) {
	v, err := c.overview(ctx, cluster, 0)
	if err != nil || v.answers == nil {
		return v.facts, err
	}
	f := v.facts
	i, known := v.at[target]
	switch {
	case !known || !f.Machines[i].Live.WasNotQueried():
		return f, nil
	case len(f.Machines) >= many && f.Machines[i].Config.Given:
		// A worker that has its turn waits for no other one. A hundred are watched at a time, and each would copy thousands.
		f = v.of(target)
		i = slices.IndexFunc(f.Machines, func(m facts.Machine) bool { return m.ID == target })
	default:
		f.Machines = slices.Clone(f.Machines)
	}
	f.Machines[i].Live = askOne(ctx, v.access, f.Machines[i]).live
	return f, nil
}

// overview returns the last overview of a cluster if it is fresh, else a new one, made once for all who want one.
func (c *Cache) overview(ctx context.Context, cluster types.NamespacedName, rest time.Duration) (overview, error) {
	if v := c.overviews.of(cluster).get(); v.fresh(c.clock.Now(), rest) {
		return v, nil
	}
	select {
	case <-ctx.Done():
		return overview{}, ctx.Err()
	case r := <-c.next(ctx, cluster, rest):
		v, _ := r.Val.(overview)
		return v, r.Err
	}
}

// next begins a new overview, unless one is being made that will do.
func (c *Cache) next(ctx context.Context, cluster types.NamespacedName, rest time.Duration) <-chan singleflight.Result {
	kept := c.overviews.of(cluster)
	// The survey goes on when the caller that happened to be first gives up: the others still want it.
	shared := context.WithoutCancel(ctx)
	// Whoever comes after something was changed has another place, and does not share what began before that.
	return c.overviews.flight.DoChan(fmt.Sprintf("%s %s %p", cluster, rest, kept), func() (any, error) {
		if kept.isLarge() {
			kept.making <- struct{}{}
			defer func() { <-kept.making }()
		}
		ctx, cancel := context.WithTimeout(shared, overviewBudget)
		defer cancel()
		kept := c.overviews.of(cluster) // Something may have been done while another one was made.
		decided, last := kept.begin(), kept.get()
		if last.fresh(c.clock.Now(), rest) {
			return last, nil // Another one has ended since this was found to be needed.
		}
		v, err := c.look(ctx, cluster, last.answers, rest)
		if err == nil {
			kept.put(v, decided)
			c.overviews.sweep(c.clock.Now())
		}
		return v, err
	})
}

// look makes an overview, from what was answered last if that is fresh and the same machines would be asked again.
func (c *Cache) look(ctx context.Context, cluster types.NamespacedName, last *answers, rest time.Duration) (overview, error) {
	now := c.clock.Now()
	o, err := c.surveyor.objectsBy(ctx, c.reader, cluster)
	if err != nil {
		return overview{}, err
	}
	access, why := c.surveyor.access(ctx, o)
	if access == nil {
		o.unknown(why)
		return overviewOf(now, o.facts(facts.Cache), nil, nil), nil
	}
	var asked []facts.Machine
	for i := range o.machines {
		if o.machines[i].Role == facts.ControlPlane {
			asked = append(asked, o.machines[i])
		}
	}
	a := last
	if a == nil || !a.fresh(now, rest) || !a.of(asked) {
		a = askAll(ctx, access, o.cluster, asked, nodeSource{c.nodes(cluster), &c.surveyor.nodeLists}, now)
	}
	return overviewOf(now, a.facts(ctx, o), a, access), nil
}
