package survey

import (
	"context"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/singleflight"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/facts"
)

// A cacheEntry is the cached state of one cluster.
type overview struct {
	made  time.Time
	facts facts.Cluster
	// indexByID maps each machine to its index in facts. relevant holds the indexes of the machines that affect other machines.
	at      map[facts.MachineID]int
	telling []int
	// responses and access are nil if the cluster's clients could not be created.
	answers *answers
	access  Access
	// outdated is true if a decision was made after the entry was built. A large cluster still serves such an entry for a grace period.
	outdated bool
}

const (
	// largeCluster is the number of machines from which the entry is not rebuilt after every decision. A rollout makes dozens of decisions
	// per second, so all callers would constantly wait for a refresh. Instead, an outdated entry is served for gracePerMachine per machine,
	// which is ten seconds for 5,000 machines.
	many       = 500
	perMachine = 2 * time.Millisecond

	// maxWorkerStaleness is the maximum age of a large cluster's entry that is used for worker status during a refresh.
	shownFor = time.Minute
)

// newCacheEntry indexes the given facts, which must be complete.
func overviewOf(made time.Time, f facts.Cluster, a *answers, access Access) overview {
	v := overview{made: made, facts: f, answers: a, access: access, at: make(map[facts.MachineID]int, len(f.Machines))}
	for i := range f.Machines {
		m := &f.Machines[i]
		v.at[m.ID] = i
		if m.Role == facts.ControlPlane || m.Deleting || m.Record != nil || m.Config.Failed != "" {
			v.telling = append(v.telling, i)
		}
	}
	return v
}

// factsFor returns the facts filtered to one machine and the machines that affect other machines.
func (v overview) of(machine facts.MachineID) facts.Cluster {
	which := v.telling
	if own, known := v.at[machine]; known {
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
func (v overview) fresh(now time.Time, idleTTL time.Duration) bool {
	limit := freshFor
	switch {
	case v.outdated:
		limit = min(limit, v.moment())
	case len(v.facts.Machines) >= many: // Scanning the machines is most of an idle cluster's cost. The TalosCluster reconcile does it.
		limit = max(limit, idleTTL)
	}
	return !v.made.IsZero() && now.Sub(v.made) <= limit && (v.answers == nil || v.answers.fresh(now, idleTTL))
}

// gracePeriod returns how long an outdated entry is still served.
func (v overview) moment() time.Duration { return time.Duration(len(v.facts.Machines)) * perMachine }

// canServeStale reports whether the entry is good enough for the status of a worker, even if it is not fresh.
func (v overview) shows(machine facts.MachineID, now time.Time) bool {
	i, known := v.at[machine]
	return known && v.facts.Machines[i].Role == facts.Worker && len(v.facts.Machines) >= many && now.Sub(v.made) <= shownFor
}

// clusterResponses holds the responses of the machines and the Kubernetes API of a cluster. It is immutable.
type answers struct {
	at time.Time
	// queried holds the specs of the queried machines at the time of the query, and observed holds their responses in the same order.
	asked  []facts.Machine
	seen   []sight
	nodes  nodeReader
	atRest bool
}

func (a *answers) fresh(now time.Time, idleTTL time.Duration) bool {
	limit := freshFor
	if a.atRest {
		limit = max(limit, idleTTL)
	}
	return now.Sub(a.at) <= limit
}

// isFor reports whether the responses come from exactly these machines, with their current specs.
func (a *answers) of(machines []facts.Machine) bool {
	return slices.EqualFunc(a.asked, machines, func(a, b facts.Machine) bool {
		return a.ID == b.ID && a.Address == b.Address && a.Role == b.Role && a.UUID == b.UUID &&
			a.Approved == b.Approved && a.Deleting == b.Deleting && a.Removed == b.Removed
	})
}

// queryCluster queries the machines and the Kubernetes API concurrently.
func askAll(
	ctx context.Context,
	access Access,
	cluster *v1alpha1.TalosCluster,
	machines []facts.Machine,
	nodes nodeSource,
	now time.Time,
) *answers {
	a := &answers{at: now, asked: machines}
	var g errgroup.Group
	g.Go(func() error { a.seen = ask(ctx, access, machines); return nil })
	g.Go(func() error { a.nodes = readNodes(ctx, access, cluster, nodes); return nil })
	_ = g.Wait() // Neither goroutine returns an error; failed reads become unknown facts.
	a.atRest = a.rests()
	return a
}

// isClusterIdle reports whether the responses show a healthy cluster with no change in progress.
func (a *answers) rests() bool {
	if a.nodes.why != "" || len(a.asked) == 0 {
		return false
	}
	for i, m := range a.asked {
		if m.Approved && !m.Removed && !rests(m, a.seen[i]) {
			return false
		}
	}
	return !slices.ContainsFunc(a.nodes.all(), func(n *corev1.Node) bool {
		return n.GetAnnotations()[v1alpha1.AnnotationCordonedBy] != ""
	})
}

func rests(m facts.Machine, s sight) bool {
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
func (a *answers) facts(ctx context.Context, o *objects) facts.Cluster {
	etcd := o.hear(a.asked, a.seen)
	o.matchNodes(ctx, a.nodes, "")
	f := o.facts(facts.Cache)
	f.TakenAt, f.Etcd = a.at, etcd
	return f
}

// An entryStore holds the latest cache entry of each cluster. The zero value is ready for use.
type overviews struct {
	flight singleflight.Group

	mu   sync.Mutex
	last map[types.NamespacedName]*keptOverview
}

// slotFor returns the slot for a cluster's entry, and creates it if necessary.
func (o *overviews) of(cluster types.NamespacedName) *keptOverview {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.last == nil {
		o.last = map[types.NamespacedName]*keptOverview{}
	}
	if o.last[cluster] == nil {
		o.last[cluster] = newKeptOverview(overview{})
	}
	return o.last[cluster]
}

// markActive ends the idle state of a cluster: its objects are read again, and the machine responses expire after freshFor. The responses
// are not dropped, because a rollout makes a decision every second and all waiting machines would query the cluster again each time. In a
// small cluster, the slot is replaced, which discards the result of a refresh in progress.
func (o *overviews) wake(cluster types.NamespacedName) {
	o.mu.Lock()
	defer o.mu.Unlock()
	slot := o.last[cluster]
	if slot == nil || slot.outdate() {
		return
	}
	if last := slot.get(); last.answers != nil {
		o.last[cluster] = newKeptOverview(overview{answers: last.awake().answers})
	} else {
		delete(o.last, cluster)
	}
}

// forget drops the entry of a cluster, including the result of a refresh in progress.
func (o *overviews) forget(cluster types.NamespacedName) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if slot := o.last[cluster]; slot != nil && slot.isLarge() {
		o.last[cluster] = &keptOverview{making: slot.making, before: slot.latest().awake()}
	} else {
		delete(o.last, cluster)
	}
}

// evictUnused drops entries that are no longer requested, to free the memory of deleted clusters.
func (o *overviews) sweep(now time.Time) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for cluster, slot := range o.last {
		if v := slot.latest(); v.answers != nil && now.Sub(v.answers.at) > keptFor || !v.made.IsZero() && now.Sub(v.made) > keptFor {
			delete(o.last, cluster)
		}
	}
}

// An entrySlot holds the cache entry of one cluster.
type keptOverview struct {
	// refreshing is a semaphore that allows one refresh at a time in a large cluster. A rollout across thousands of machines invalidates the
	// entry every second, so obsolete refreshes would otherwise pile up. Small clusters do not use it, so their callers never wait for an
	// obsolete refresh.
	making chan struct{}

	mu sync.Mutex
	v  overview
	// previous is the entry from before the last invalidation. A large cluster still serves it briefly, but only for status.
	before overview
	// decisions counts how often the entry was marked as outdated.
	decided int
}

func newKeptOverview(v overview) *keptOverview {
	return &keptOverview{making: make(chan struct{}, 1), v: v}
}

func (k *keptOverview) get() overview {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.v
}

// latest returns the most recent entry, even if it was invalidated.
func (k *keptOverview) latest() overview {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.v.made.IsZero() && !k.before.made.IsZero() {
		return k.before
	}
	return k.v
}

// isLarge reports whether the cluster has at least largeCluster machines.
func (k *keptOverview) isLarge() bool { return len(k.latest().facts.Machines) >= many }

// markOutdated marks the current entry of a large cluster as outdated, and also the result of a refresh in progress. It reports whether
// the cluster is large.
func (k *keptOverview) outdate() bool {
	if !k.isLarge() {
		return false
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.v, k.decided = k.v.awake(), k.decided+1
	return true
}

// decisionCount returns the decision counter. A refresh passes the value to put, which detects decisions that were made during the
// refresh.
func (k *keptOverview) begin() int {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.decided
}

func (k *keptOverview) put(v overview, decided int) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.decided != decided {
		v = v.awake()
	}
	k.v = v
}

// asOutdated returns a copy of the entry that is marked as outdated and not idle.
func (v overview) awake() overview {
	v.outdated = true
	if v.answers != nil {
		a := *v.answers
		a.atRest = false
		v.answers = &a
	}
	return v
}
