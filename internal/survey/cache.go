package survey

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/singleflight"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/cache"
	"k8s.io/utils/clock"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/facts"
)

const (
	// freshFor is how long a cache entry is used without a refresh.
	freshFor = 10 * time.Second

	// minLifetime is how long Expire leaves an entry in place, so that concurrent reconciles still share one refresh.
	minLifetime = time.Second
	// refreshBudget limits the duration of one cache refresh, which all waiting callers share.
	refreshBudget = 50 * time.Second

	// evictAfter is how long the entry of a cluster is kept after its last refresh or probe.
	evictAfter = 10 * time.Minute
)

// A CacheReader returns cached facts. They are used for status and prechecks, and cannot authorize a step. *Cache implements it.
type CacheReader interface {
	Cluster(ctx context.Context, cluster types.NamespacedName, idleTTL time.Duration) (facts.Cluster, error)
	ForMachine(ctx context.Context, cluster types.NamespacedName, machine facts.MachineID, idleTTL time.Duration) (facts.Cluster, error)
	WithTarget(ctx context.Context, cluster types.NamespacedName, target facts.MachineID) (facts.Cluster, error)
	RefreshNode(cluster types.NamespacedName, m *facts.Machine, object *v1alpha1.TalosMachine)
	ApprovedControlPlanes(ctx context.Context, cluster types.NamespacedName) (int, error)
	Machines(ctx context.Context, cluster types.NamespacedName) ([]*v1alpha1.TalosMachine, error)
	Duplicates(ctx context.Context, m *v1alpha1.TalosMachine) ([]string, error)
	SharesUUID(ctx context.Context, m *v1alpha1.TalosMachine) (bool, error)
	Invalidate(cluster types.NamespacedName)
	Expire(cluster types.NamespacedName)
	ExpireObjects(cluster types.NamespacedName)
	Forget(machine types.UID)
}

// A Cache shares the state of each cluster among all reconciles, so that n machines do not query each other n times.
type Cache struct {
	surveyor *Surveyor
	reader   CachedReader
	clock    clock.PassiveClock
	// watched returns the Node informer of a cluster. It is set while other controllers are already running.
	watched atomic.Pointer[func(types.NamespacedName) cache.Indexer]
	entries entryStore
}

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

// Invalidate drops the entry of a cluster after a step, or after a control plane node has changed. Otherwise a finished machine could
// appear unfinished and request the lock again.
func (c *Cache) Invalidate(cluster types.NamespacedName) { c.entries.forget(cluster) }

// Expire drops the entry of a cluster if its responses are more than a second old. A reconcile calls it while it waits for a transition,
// which it would otherwise observe up to ten seconds late. It has no effect on a large cluster, whose refresh is too expensive.
func (c *Cache) Expire(cluster types.NamespacedName) {
	slot := c.entries.slotFor(cluster)
	v := slot.get()
	at := v.builtAt
	if v.responses != nil {
		at = v.responses.at
	}
	if !at.IsZero() && c.clock.Since(at) > minLifetime && !slot.isLarge() {
		c.entries.forget(cluster)
	}
}

// ExpireObjects makes the next read of a small cluster use the current objects in the informer cache. It keeps the responses.
func (c *Cache) ExpireObjects(cluster types.NamespacedName) { c.entries.markActive(cluster) }

// Cluster returns the objects of a cluster, the responses of its control plane nodes, and its Nodes. Workers are not queried. Callers
// must not modify the result.
//
// The result is at most ten seconds old. If the cluster is idle, the responses may be as old as idleTTL, and so may the objects of a
// large cluster. Idle means that every control plane node is ready and a healthy voter, and that no machine is cordoned or being removed.
func (c *Cache) Cluster(ctx context.Context, cluster types.NamespacedName, idleTTL time.Duration) (facts.Cluster, error) {
	v, err := c.entry(ctx, cluster, idleTTL)
	return v.facts, err
}

// ForMachine is Cluster without the other workers, except those that are being removed or have reverted a change. This avoids copying
// thousands of machines for one status. In a large cluster, a worker gets the previous entry while the next one is being read.
func (c *Cache) ForMachine(
	ctx context.Context, cluster types.NamespacedName, machine facts.MachineID, idleTTL time.Duration,
) (facts.Cluster, error) {
	v, now := c.entries.slotFor(cluster).latest(), c.clock.Now()
	if !v.canServeStale(machine, now) {
		v, err := c.entry(ctx, cluster, idleTTL)
		return v.factsFor(machine), err
	}
	if !v.isFresh(now, idleTTL) && now.Sub(v.builtAt) > v.gracePeriod() {
		c.refresh(ctx, cluster, idleTTL)
	}
	return v.factsFor(machine), nil
}

// RefreshNode updates the Node of a machine from the informer, because the entry may be older than the event that caused the reconcile.
func (c *Cache) RefreshNode(cluster types.NamespacedName, m *facts.Machine, object *v1alpha1.TalosMachine) {
	index := c.nodes(cluster)
	if index == nil || !m.Node.IsKnown() || len(m.SameNodename) > 0 {
		return
	}
	was, _ := m.Node.Get()
	signs := func(id facts.MachineID, signature string) bool { // Only the cache entry records whether another signer still exists.
		signer := facts.CordonOwner(signature)
		return signer == id || (signer != "" && was.OwnCordon)
	}
	isForeign := func(n *corev1.Node, _ *v1alpha1.TalosMachine) bool { // Only a survey can attribute a Node with another name.
		return !slices.Contains([]string{was.Name, m.Nodename, object.Hostname(), object.ShortHostname()}, n.GetName())
	}
	m.Node = nodeReader{index: index, signs: signs, isForeign: isForeign}.nodeOf(m, object)
}

// WithTarget is like Cluster, at most ten seconds old, with a live read of the target. Callers use it to decide whether to request or
// keep the lock.
func (c *Cache) WithTarget(ctx context.Context, cluster types.NamespacedName, target facts.MachineID) (facts.Cluster, error) {
	v, err := c.entry(ctx, cluster, 0)
	if err != nil || v.responses == nil {
		return v.facts, err
	}
	f := v.facts
	i, known := v.indexByID[target]
	switch {
	case !known || !f.Machines[i].Live.WasNotQueried():
		return f, nil
	case len(f.Machines) >= largeCluster && f.Machines[i].Config.Unverified:
		// A worker that is already being updated does not depend on other workers. Omit them, because up to a hundred workers are monitored at
		// once, and each would copy thousands of machines.
		f = v.factsFor(target)
		i = slices.IndexFunc(f.Machines, func(m facts.Machine) bool { return m.ID == target })
	default:
		f.Machines = slices.Clone(f.Machines)
	}
	f.Machines[i].Live = queryMachine(ctx, v.access, f.Machines[i], facts.Cache).live
	return f, nil
}

// entry returns the cache entry of a cluster if it is fresh. Otherwise it waits for a refresh, which concurrent callers share.
func (c *Cache) entry(ctx context.Context, cluster types.NamespacedName, idleTTL time.Duration) (cacheEntry, error) {
	if v := c.entries.slotFor(cluster).get(); v.isFresh(c.clock.Now(), idleTTL) {
		return v, nil
	}
	select {
	case <-ctx.Done():
		return cacheEntry{}, ctx.Err()
	case r := <-c.refresh(ctx, cluster, idleTTL):
		v, _ := r.Val.(cacheEntry)
		return v, r.Err
	}
}

// refresh starts a refresh of the cluster's entry, or joins a suitable refresh that is already in progress.
func (c *Cache) refresh(ctx context.Context, cluster types.NamespacedName, idleTTL time.Duration) <-chan singleflight.Result {
	slot := c.entries.slotFor(cluster)
	// The refresh must outlive the caller that started it, because other callers may be waiting for the result.
	shared := context.WithoutCancel(ctx)
	// Invalidation replaces the slot. The key includes the slot's address, so later callers never join a refresh that started before the
	// change.
	return c.entries.flight.DoChan(fmt.Sprintf("%s %s %p", cluster, idleTTL, slot), func() (any, error) {
		if slot.isLarge() {
			slot.refreshing <- struct{}{}
			defer func() { <-slot.refreshing }()
		}
		ctx, cancel := context.WithTimeout(shared, refreshBudget)
		defer cancel()
		slot := c.entries.slotFor(cluster) // The slot may have been replaced while waiting for the previous refresh.
		decided, last := slot.decisionCount(), slot.get()
		if last.isFresh(c.clock.Now(), idleTTL) {
			return last, nil // Another refresh completed in the meantime.
		}
		v, err := c.buildEntry(ctx, cluster, last.responses, idleTTL)
		if err == nil {
			slot.put(v, decided)
			c.entries.evictUnused(c.clock.Now())
		}
		return v, err
	})
}

// buildEntry reads the objects of a cluster and builds a new entry. It reuses the last responses if they are fresh and come from the same
// machines.
func (c *Cache) buildEntry(
	ctx context.Context,
	cluster types.NamespacedName,
	last *clusterResponses,
	idleTTL time.Duration,
) (cacheEntry, error) {
	now := c.clock.Now()
	o, err := c.readObjects(ctx, cluster)
	if err != nil {
		return cacheEntry{}, err
	}
	access, why := c.surveyor.openAccess(ctx, o)
	if access == nil {
		return newCacheEntry(now, o.disconnectedFacts(facts.Cache, facts.NoClients, why), nil, nil), nil
	}
	var queried []facts.Machine
	for i := range o.machines {
		if o.machines[i].Role == facts.ControlPlane {
			queried = append(queried, o.machines[i])
		}
	}
	a := last
	if a == nil || !a.isFresh(now, idleTTL) || !a.isFor(queried) {
		a = &clusterResponses{at: now, queried: queried}
		a.observed, a.nodes = queryCluster(ctx, access, o.cluster, queried, facts.Cache, nodeSource{c.nodes(cluster), &c.surveyor.nodeLists})
		a.idle = a.isClusterIdle()
	}
	if why := proxyFailure(a.observed); why != "" {
		return newCacheEntry(now, o.disconnectedFacts(facts.Cache, facts.ProxyDown, why), nil, nil), nil
	}
	f, err := c.surveyor.withHold(ctx, cluster, a.facts(ctx, o))
	return newCacheEntry(now, f, a, access), err
}
