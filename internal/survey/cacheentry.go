package survey

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/facts"
)

// A cacheEntry is the cached state of one cluster.
type cacheEntry struct {
	builtAt time.Time
	facts   facts.Cluster
	// indexByID maps each machine to its index in facts. relevant holds the indexes of the machines that affect other machines.
	indexByID map[facts.MachineID]int
	relevant  []int
	// responses and access are nil if the cluster is disconnected.
	responses *clusterResponses
	access    Access
	// outdated is true if a decision was made after the entry was built. A large cluster still serves such an entry for a grace period.
	outdated bool
}

const (
	// largeCluster is the number of machines from which the entry is not rebuilt after every decision. A rollout makes dozens of decisions
	// per second, so all callers would constantly wait for a refresh. Instead, an outdated entry is served for gracePerMachine per machine,
	// which is ten seconds for 5,000 machines.
	largeCluster    = 500
	gracePerMachine = 2 * time.Millisecond

	// maxWorkerStaleness is the maximum age of a large cluster's entry that is used for worker status during a refresh.
	maxWorkerStaleness = time.Minute
)

// newCacheEntry indexes the given facts, which must be complete.
func newCacheEntry(made time.Time, f facts.Cluster, a *clusterResponses, access Access) cacheEntry {
	v := cacheEntry{builtAt: made, facts: f, responses: a, access: access, indexByID: make(map[facts.MachineID]int, len(f.Machines))}
	hosts := hostCounts{}
	for i := range f.Machines {
		m := &f.Machines[i]
		v.indexByID[m.ID] = i
		if m.Role == facts.ControlPlane || m.Deleting || m.Record != nil || m.Config.Failed != "" || m.Config.PullFailed != "" ||
			(f.SelfManaged && hosts.add(m)) {
			v.relevant = append(v.relevant, i)
		}
	}
	return v
}

// hostCounts counts the workers that can take pods, by their taints.
type hostCounts map[string]int

// add reports whether a machine is one of the first two with its taints. Each worker then finds another one that can run the provider.
func (h hostCounts) add(m *facts.Machine) bool {
	node, _ := m.Node.Get()
	if !m.TakesPods() {
		return false
	}
	key := strings.Join(node.Taints, " ")
	h[key]++
	return h[key] <= 2
}

// factsFor returns the facts filtered to one machine and the machines that affect other machines.
func (v cacheEntry) factsFor(machine facts.MachineID) facts.Cluster {
	which := v.relevant
	if own, known := v.indexByID[machine]; known {
		which = append(slices.Clip(which), own)
		slices.Sort(which)
		which = slices.Compact(which)
	}
	f := v.facts
	f.Machines = make([]facts.Machine, 0, len(which))
	for _, i := range which {
		f.Machines = append(f.Machines, v.facts.Machines[i])
	}
	return f
}

// isFresh reports whether the entry can be used without a refresh.
func (v cacheEntry) isFresh(now time.Time, idleTTL time.Duration) bool {
	limit := freshFor
	switch {
	case v.outdated:
		limit = min(limit, v.gracePeriod())
	case len(v.facts.Machines) >= largeCluster: // Scanning the machines is most of an idle cluster's cost. The TalosCluster reconcile does it.
		limit = max(limit, idleTTL)
	}
	return !v.builtAt.IsZero() && now.Sub(v.builtAt) <= limit && (v.responses == nil || v.responses.isFresh(now, idleTTL))
}

// gracePeriod returns how long an outdated entry is still served.
func (v cacheEntry) gracePeriod() time.Duration {
	return time.Duration(len(v.facts.Machines)) * gracePerMachine
}

// canServeStale reports whether the entry is good enough for the status of a worker, even if it is not fresh.
func (v cacheEntry) canServeStale(machine facts.MachineID, now time.Time) bool {
	i, known := v.indexByID[machine]
	return known && v.facts.Machines[i].Role == facts.Worker && len(v.facts.Machines) >= largeCluster &&
		now.Sub(v.builtAt) <= maxWorkerStaleness
}

// clusterResponses holds the responses of the machines and the Kubernetes API of a cluster. It is immutable.
type clusterResponses struct {
	at time.Time
	// queried holds the specs of the queried machines at the time of the query, and observed holds their responses in the same order.
	queried  []facts.Machine
	observed []machineResponse
	nodes    nodeReader
	idle     bool
}

func (a *clusterResponses) isFresh(now time.Time, idleTTL time.Duration) bool {
	limit := freshFor
	if a.idle {
		limit = max(limit, idleTTL)
	}
	return now.Sub(a.at) <= limit
}

// isFor reports whether the responses come from exactly these machines, with their current specs.
func (a *clusterResponses) isFor(machines []facts.Machine) bool {
	return slices.EqualFunc(a.queried, machines, func(a, b facts.Machine) bool {
		return a.ID == b.ID && a.Address == b.Address && a.Role == b.Role && a.UUID == b.UUID && a.HardwareAddress == b.HardwareAddress &&
			a.MaintenanceAddress == b.MaintenanceAddress && a.SiteProblem == b.SiteProblem &&
			a.Approved == b.Approved && a.Deleting == b.Deleting && a.Removed == b.Removed
	})
}

// isClusterIdle reports whether the responses show a healthy cluster with no change in progress.
func (a *clusterResponses) isClusterIdle() bool {
	if a.nodes.why != "" || len(a.queried) == 0 {
		return false
	}
	for i, m := range a.queried {
		if m.Approved && !m.Removed && !isMachineIdle(m, a.observed[i]) {
			return false
		}
	}
	return !slices.ContainsFunc(a.nodes.all(), func(n *corev1.Node) bool {
		return n.GetAnnotations()[v1alpha1.AnnotationCordonedBy] != ""
	})
}

func isMachineIdle(m facts.Machine, s machineResponse) bool {
	live, reachable := s.live.Get()
	if m.Deleting || m.Record != nil || !reachable || live.Mode != facts.Configured || live.Stage != stageRunning || !live.Ready {
		return false
	}
	if m.Role != facts.ControlPlane {
		return true
	}
	v, ok := viewOf(m, s)
	alarms, alarmsKnown := s.alarms.Get()
	return ok && facts.Is(v.Healthy, true) && !v.Learner && v.Members.IsKnown() && alarmsKnown && len(alarms) == 0
}

// facts combines the responses with the objects of the cluster.
func (a *clusterResponses) facts(ctx context.Context, o *objects) facts.Cluster {
	etcd := o.recordResponses(a.queried, a.observed)
	o.matchNodes(ctx, a.nodes, "")
	f := o.facts(facts.Cache)
	f.TakenAt, f.Etcd = a.at, etcd
	return f
}

// An entryStore holds the latest cache entry of each cluster. The zero value is ready for use.
type entryStore struct {
	flight singleflight.Group

	mu    sync.Mutex
	slots map[types.NamespacedName]*entrySlot
}

// slotFor returns the slot for a cluster's entry, and creates it if necessary.
func (o *entryStore) slotFor(cluster types.NamespacedName) *entrySlot {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.slots == nil {
		o.slots = map[types.NamespacedName]*entrySlot{}
	}
	if o.slots[cluster] == nil {
		o.slots[cluster] = newEntrySlot(cacheEntry{})
	}
	return o.slots[cluster]
}

// markActive ends the idle state of a cluster: its objects are read again, and the machine responses expire after freshFor. The responses
// are not dropped, because a rollout makes a decision every second and all waiting machines would query the cluster again each time. In a
// small cluster, the slot is replaced, which discards the result of a refresh in progress.
func (o *entryStore) markActive(cluster types.NamespacedName) {
	o.mu.Lock()
	defer o.mu.Unlock()
	slot := o.slots[cluster]
	if slot == nil || slot.markOutdated() {
		return
	}
	if last := slot.get(); last.responses != nil {
		o.slots[cluster] = newEntrySlot(cacheEntry{responses: last.asOutdated().responses})
	} else {
		delete(o.slots, cluster)
	}
}

// forget drops the entry of a cluster, including the result of a refresh in progress.
func (o *entryStore) forget(cluster types.NamespacedName) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if slot := o.slots[cluster]; slot != nil && slot.isLarge() {
		o.slots[cluster] = &entrySlot{refreshing: slot.refreshing, previous: slot.latest().asOutdated()}
	} else {
		delete(o.slots, cluster)
	}
}

// evictUnused drops entries that are no longer requested, to free the memory of deleted clusters.
func (o *entryStore) evictUnused(now time.Time) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for cluster, slot := range o.slots {
		if slot.isUnused(now) {
			delete(o.slots, cluster)
		}
	}
}

// An entrySlot holds the cache entry of one cluster.
type entrySlot struct {
	// refreshing is a semaphore that allows one refresh at a time in a large cluster. A rollout across thousands of machines invalidates the
	// entry every second, so obsolete refreshes would otherwise pile up. Small clusters do not use it, so their callers never wait for an
	// obsolete refresh.
	refreshing chan struct{}

	mu sync.Mutex
	v  cacheEntry
	// previous is the entry from before the last invalidation. A large cluster still serves it briefly, but only for status.
	previous cacheEntry
	// decisions counts how often the entry was marked as outdated.
	decisions int
	// probedAt is when a probe last used the entry.
	probedAt time.Time
}

func newEntrySlot(v cacheEntry) *entrySlot {
	return &entrySlot{refreshing: make(chan struct{}, 1), v: v}
}

func (k *entrySlot) get() cacheEntry {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.v
}

// latest returns the most recent entry, even if it was invalidated.
func (k *entrySlot) latest() cacheEntry {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.v.builtAt.IsZero() && !k.previous.builtAt.IsZero() {
		return k.previous
	}
	return k.v
}

// useAccess returns the clients of the entry, or nil, and keeps the entry from being evicted.
func (k *entrySlot) useAccess(now time.Time) Access {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.probedAt = now
	return k.v.access
}

func (k *entrySlot) isUnused(now time.Time) bool {
	k.mu.Lock()
	probed := now.Sub(k.probedAt) <= evictAfter
	k.mu.Unlock()
	if probed {
		return false
	}
	v := k.latest()
	return v.responses != nil && now.Sub(v.responses.at) > evictAfter || !v.builtAt.IsZero() && now.Sub(v.builtAt) > evictAfter
}

// isLarge reports whether the cluster has at least largeCluster machines.
func (k *entrySlot) isLarge() bool { return len(k.latest().facts.Machines) >= largeCluster }

// markOutdated marks the current entry of a large cluster as outdated, and also the result of a refresh in progress. It reports whether
// the cluster is large.
func (k *entrySlot) markOutdated() bool {
	if !k.isLarge() {
		return false
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.v, k.decisions = k.v.asOutdated(), k.decisions+1
	return true
}

// decisionCount returns the decision counter. A refresh passes the value to put, which detects decisions that were made during the
// refresh.
func (k *entrySlot) decisionCount() int {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.decisions
}

func (k *entrySlot) put(v cacheEntry, decided int) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.decisions != decided {
		v = v.asOutdated()
	}
	k.v = v
}

// asOutdated returns a copy of the entry that is marked as outdated and not idle.
func (v cacheEntry) asOutdated() cacheEntry {
	v.outdated = true
	if v.responses != nil {
		a := *v.responses
		a.idle = false
		v.responses = &a
	}
	return v
}
