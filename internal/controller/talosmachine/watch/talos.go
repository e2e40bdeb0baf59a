package watch

import (
	"context"
	"hash/crc32"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/crossplane/crossplane-runtime/v2/pkg/resource"
	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	"golang.org/x/time/rate"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/util/flowcontrol"
	"k8s.io/utils/clock"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/event"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/controller/idle"
	"github.com/maesh/provider-ichor/internal/metrics"
	"github.com/maesh/provider-ichor/internal/talos"
)

const (
	// minWatchDuration is how long a watch must last to count as successful. Some machines accept a watch and close it immediately.
	minWatchDuration = time.Minute
	// maxWatchBackoff is the maximum delay before a failed watch is retried.
	maxWatchBackoff = 30 * time.Minute
)

// Machines watches the Talos API and enqueues a machine when its state changes, which avoids frequent polling. The first reconcile of a
// machine starts its watch. This is only an optimization: a machine that cannot be watched is polled, and watched machines are polled
// less often.
type Machines struct {
	// events receives the machines whose state has changed, and broken those whose watch has ended.
	events, broken chan event.GenericEvent

	clock   clock.PassiveClock
	backoff *flowcontrol.Backoff
	idle    IdleClusters

	mu      sync.Mutex
	base    context.Context //nolint:containedctx // This is the manager's context, which is set later by Start.
	watches map[types.UID]*machineWatch
	// counts holds the number of watches per cluster.
	counts map[types.NamespacedName]int
	// polled holds the machines that currently cannot be watched.
	polled map[types.UID]bool
	// probes holds the functions that end the probes of unreachable machines.
	probes     map[types.UID]context.CancelFunc
	probeLimit *rate.Limiter
}

// IdleClusters is the part of idle.Poller that the watches use.
type IdleClusters interface {
	// Covers reports whether a cluster is idle, so that another source triggers the polls of its control planes.
	Covers(cluster types.NamespacedName) bool
	Wake(cluster types.NamespacedName)
}

type machineWatch struct {
	cluster types.NamespacedName
	role    v1alpha1.MachineRole
	address string
	stop    context.CancelFunc
	started time.Time
	// last is the most recently reported state. Initially, it is the state that the reconcile observed when it started the watch.
	last talos.StateDigest
	// missesNode is true if the last reconcile could not read the machine's Node.
	missesNode bool
}

// NewMachines returns a Machines that starts no watches until Start is called.
func NewMachines(c clock.Clock, clusters IdleClusters) *Machines {
	const jitter = 0.5 // A network outage ends many watches at once.
	tries := flowcontrol.NewBackOffWithJitter(minWatchDuration, maxWatchBackoff, jitter)
	tries.Clock = c
	return &Machines{
		events: make(chan event.GenericEvent), broken: make(chan event.GenericEvent), clock: c, backoff: tries, idle: clusters,
		watches: map[types.UID]*machineWatch{}, counts: map[types.NamespacedName]int{}, polled: map[types.UID]bool{},
		probes: map[types.UID]context.CancelFunc{}, probeLimit: rate.NewLimiter(probeRate, probeRate),
	}
}

// Start implements manager.Runnable. It enables watches and cancels them when ctx is done.
func (w *Machines) Start(ctx context.Context) error {
	w.mu.Lock()
	w.base = ctx
	w.mu.Unlock()
	<-ctx.Done()
	return nil
}

const (
	// maxPollingWorkers is how many waiting workers of a cluster may poll at the normal interval for their rollout position or their Node.
	// Thousands of such polls would starve the machines that are being updated. In a rollout, each machine that starts or finishes enqueues
	// the next.
	maxPollingWorkers = 500
	// maxWaitPollFactor caps the poll interval multiplier of waiting workers. It limits how long a rollout stalls after a lost event.
	maxWaitPollFactor = 10
)

// PollInterval returns the delay until the next reconcile of a machine if no event occurs.
func (w *Machines) PollInterval(mg resource.Managed, poll time.Duration) time.Duration {
	if mg.GetCondition(xpv2.TypeReady).Status != corev1.ConditionTrue {
		return min(poll, UnreadyPoll)
	}
	m, ok := mg.(*v1alpha1.TalosMachine)
	if ok && w.Has(m.GetUID()) {
		c := m.GetCondition(v1alpha1.TypeConfigApplied)
		isIdle := c.Status == corev1.ConditionTrue && !w.missesNode(m.GetUID())
		switch {
		case m.Spec.ForProvider.Role != v1alpha1.RoleWorker:
			if isIdle && w.idle.Covers(m.ClusterKey()) {
				return 2 * idle.Factor * poll // The poll of the cluster comes earlier, and triggers that of its control planes.
			}
		case isIdle:
			return idle.UntilSlot(m.ClusterKey(), slotOffset(m.GetUID(), w.watchCount(m.ClusterKey())), idle.Factor*poll, w.clock.Now())
		case c.Status == corev1.ConditionTrue || c.Reason == reasons.WaitingForTurn:
			poll *= time.Duration(min(1+w.watchCount(m.ClusterKey())/maxPollingWorkers, maxWaitPollFactor))
		}
	}
	return poll + time.Duration((rand.Float64()*2-1)*pollJitter*float64(poll))
}

// machinesPerSlot is the minimum number of machines of one cluster that are polled together. They share their reads.
const machinesPerSlot = 10

// slotOffset spreads the idle polls of a cluster's workers. The first slot follows that of the cluster, which refreshes the cached state.
func slotOffset(machine types.UID, machines int) uint32 {
	slots := uint32(min(1+machines/machinesPerSlot, idle.Slots)) //nolint:gosec // The count is not negative.
	return 1 + crc32.ChecksumIEEE([]byte(machine))%slots*idle.Slots/slots
}

// A Watcher reports the state of the machine at an address and each change, until the context or the connection ends.
type Watcher func(ctx context.Context, address string, notify func(talos.StateDigest), ended func(error))

// WatcherOf returns the Watcher for a machine. Events of a control plane affect etcd, so they invalidate the cached cluster state before
// they trigger a reconcile.
func WatcherOf(mg *v1alpha1.TalosMachine, c Client, s Cache) Watcher {
	cluster, role := mg.ClusterKey(), mg.Spec.ForProvider.Role
	return func(ctx context.Context, address string, notify func(talos.StateDigest), ended func(error)) {
		if role == v1alpha1.RoleWorker {
			c.Watch(ctx, address, notify, ended)
			return
		}
		c.Watch(ctx, address,
			func(g talos.StateDigest) { s.Invalidate(cluster); notify(g) },
			func(err error) { s.Invalidate(cluster); ended(err) })
	}
}

// Ensure starts the watch of a machine if it is not running. The state that the caller has just observed does not trigger a reconcile. A
// failed watch is retried with backoff.
func (w *Machines) Ensure(mg *v1alpha1.TalosMachine, seen talos.StateDigest, watch Watcher) {
	w.mu.Lock()
	defer w.mu.Unlock()
	id, address := mg.GetUID(), mg.Address()
	if is := w.watches[id]; is != nil && is.address == address {
		return
	}
	w.forget(id)
	defer w.recordMetrics()
	now := w.clock.Now()
	if w.base == nil || w.base.Err() != nil || w.backoff.IsInBackOffSinceUpdate(string(id), now) {
		w.polled[id] = true
		return
	}
	delete(w.polled, id)
	ctx, stop := context.WithCancel(w.base)
	is := &machineWatch{cluster: mg.ClusterKey(), role: mg.Spec.ForProvider.Role, address: address, stop: stop, started: now, last: seen}
	w.watches[id] = is
	w.counts[is.cluster]++
	// Retain only the metadata that is needed to enqueue the machine.
	ref := &metav1.PartialObjectMetadata{Namespace: mg.GetNamespace(), Name: mg.GetName(), UID: id}
	notify := func(g talos.StateDigest) {
		if w.updateState(is, g) {
			w.wakeCluster(is)
			enqueue(ctx, w.events, ref)
		}
	}
	base := w.base
	go watch(ctx, address, notify, func(error) { w.handleWatchEnd(ctx, base, ref, is) }) // The next reconcile observes the machine.
}

// handleWatchEnd enqueues a machine whose watch has broken, which usually indicates a reboot. It ignores a watch that was canceled.
func (w *Machines) handleWatchEnd(ctx, base context.Context, mg client.Object, is *machineWatch) {
	if ctx.Err() != nil {
		return
	}
	w.mu.Lock()
	if id := mg.GetUID(); w.watches[id] == is {
		if w.clock.Since(is.started) < minWatchDuration {
			w.backoff.Next(string(id), w.clock.Now())
		}
		w.forget(id)
		w.recordMetrics()
	}
	w.mu.Unlock()
	w.wakeCluster(is)
	enqueue(base, w.broken, mg)
}

// wakeCluster lets the status of a cluster show the failure of a control plane without waiting for the reconcile of that machine.
func (w *Machines) wakeCluster(of *machineWatch) {
	if of.role == v1alpha1.RoleControlPlane {
		w.idle.Wake(of.cluster)
	}
}

// updateState stores the state of a machine and reports whether it has changed.
func (w *Machines) updateState(is *machineWatch, g talos.StateDigest) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	was := is.last
	is.last = g
	return was != g
}

func enqueue(ctx context.Context, to chan<- event.GenericEvent, mg client.Object) {
	select {
	case to <- event.GenericEvent{Object: mg}:
	case <-ctx.Done():
	}
}

// Has reports whether a machine is watched.
func (w *Machines) Has(id types.UID) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.watches[id] != nil
}

// SetNodeObserved records whether a reconcile could read the machine's Node. If not, the machine is polled more often: no event signals
// the recovery of the Kubernetes API, and the Node may lack labels that were added to the spec in the meantime.
func (w *Machines) SetNodeObserved(id types.UID, saw bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if is := w.watches[id]; is != nil {
		is.missesNode = !saw
	}
}

func (w *Machines) missesNode(id types.UID) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.watches[id] != nil && w.watches[id].missesNode
}

// watchCount returns the number of watched machines in a cluster.
func (w *Machines) watchCount(cluster types.NamespacedName) int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.counts[cluster]
}

// Forget stops the watch of a machine that was deleted or is no longer managed by this replica.
func (w *Machines) Forget(id types.UID) {
	w.mu.Lock()
	defer w.mu.Unlock()
	defer w.recordMetrics()
	w.forget(id)
	delete(w.polled, id)
	w.stopProbe(id)
	w.backoff.DeleteEntry(string(id))
}

func (w *Machines) recordMetrics() { metrics.Watches(len(w.watches), len(w.polled)) }

func (w *Machines) forget(id types.UID) {
	if is := w.watches[id]; is != nil {
		is.stop()
		delete(w.watches, id)
		if w.counts[is.cluster]--; w.counts[is.cluster] == 0 {
			delete(w.counts, is.cluster)
		}
	}
}
