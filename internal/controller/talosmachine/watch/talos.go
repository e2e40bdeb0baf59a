package watch

import (
	"context"
	"hash/crc32"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/crossplane/crossplane-runtime/v2/pkg/resource"
	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/util/flowcontrol"
	"k8s.io/utils/clock"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/event"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/metrics"
	"github.com/maesh/provider-ichor/internal/talos"
)

const (
	// brief is how long a watch has to last to count as one that works: some machines accept a watch and end it at once.
	brief = time.Minute
	// mostPatience is the longest time for which a machine is left alone that could not be watched.
	mostPatience = 30 * time.Minute
)

// Machines wake machines up when they change by themselves, so that they need not be asked all the time. The first pass that meets a
// machine begins its watch. It only ever saves time: one that cannot be watched is polled, and all others are polled as well, but rarely.
type Machines struct {
	events chan event.GenericEvent
	clock  clock.PassiveClock
	tries  *flowcontrol.Backoff

	mu      sync.Mutex
	base    context.Context //nolint:containedctx // It is the life of the manager, which begins after this is made.
	watches map[types.UID]*machineWatch
	// numbers of watches by cluster.
	numbers map[types.NamespacedName]int
	// polled are the machines that could not be watched, for now.
	polled map[types.UID]bool
}

// A machineWatch is the watch of one machine.
type machineWatch struct {
	cluster types.NamespacedName
	address string
	stop    context.CancelFunc
	began   time.Time
	// last is how the machine was when somebody was last told: at first the pass that began the watch.
	last talos.Glimpse
	// missesNode is true if the last pass could not tell how the machine's Node is.
	missesNode bool
}

// NewMachines returns Machines that watch nothing before Start.
func NewMachines(c clock.Clock) *Machines {
	const jitter = 0.5 // Many end at the same moment, when a network does.
	tries := flowcontrol.NewBackOffWithJitter(brief, mostPatience, jitter)
	tries.Clock = c
	return &Machines{
		events: make(chan event.GenericEvent), clock: c, tries: tries,
		watches: map[types.UID]*machineWatch{}, numbers: map[types.NamespacedName]int{}, polled: map[types.UID]bool{},
	}
}

// Start lets watches begin, and ends them all when ctx is done: it makes Machines a runnable of a manager.
func (w *Machines) Start(ctx context.Context) error {
	w.mu.Lock()
	w.base = ctx
	w.mu.Unlock()
	<-ctx.Done()
	return nil
}

// restPolls is how many times rarer a worker is polled that is watched and at rest. A pass costs about ten times as much as one call:
// with fewer, these polls would be most of the cost at rest. Control planes are few, and most of what their etcd does cannot be watched.
const restPolls = 30

const (
	// mayQueue is how many workers of a cluster may look at every poll whether it is their turn, or whether their Node can be read. If
	// thousands did, those that have their turn would have no time left. In a rollout, whoever begins or is done wakes the next.
	mayQueue = 500
	// queuePolls is how many times rarer they look at most. It bounds how long a rollout stalls when a wake-up is lost.
	queuePolls = 10
)

// PollInterval is how long after this pass a machine is looked at again if nothing wakes it.
func (w *Machines) PollInterval(mg resource.Managed, poll time.Duration) time.Duration {
	if mg.GetCondition(xpv2.TypeReady).Status != corev1.ConditionTrue {
		return min(poll, UnreadyPoll)
	}
	m, ok := mg.(*v1alpha1.TalosMachine)
	if ok && m.Spec.ForProvider.Role == v1alpha1.RoleWorker && w.Has(m.GetUID()) {
		switch c := m.GetCondition(v1alpha1.TypeConfigApplied); {
		case c.Status == corev1.ConditionTrue && !w.missesNode(m.GetUID()):
			return untilSlot(m.GetUID(), poll*restPolls, w.clock.Now())
		case c.Status == corev1.ConditionTrue || c.Reason == reasons.WaitingForTurn:
			poll *= time.Duration(min(1+w.number(clusterOf(m))/mayQueue, queuePolls))
		}
	}
	return poll + time.Duration((rand.Float64()*2-1)*pollJitter*float64(poll))
}

// slots is into how many moments the polls at rest are divided. With ten thousand machines some thirty have the same one, and share what
// they read at the management API.
const slots = 300

// untilSlot is how long it is until a machine's own moment in each period. After a start or a changed cluster all machines have a pass
// within two minutes. If each counted from that, they would come as a herd for ever.
func untilSlot(machine types.UID, period time.Duration, now time.Time) time.Duration {
	own := period / slots * time.Duration(crc32.ChecksumIEEE([]byte(machine))%slots)
	return now.Add(-own).Truncate(period).Add(own + period).Sub(now)
}

// A Watcher tells how the machine at an address is, and each change, until the context or the connection ends.
type Watcher func(ctx context.Context, address string, tell func(talos.Glimpse), ended func(error))

// WatcherOf a machine. What happens to a control plane concerns etcd, so the pass that it wakes must not get an overview from before.
func WatcherOf(mg *v1alpha1.TalosMachine, c Client, s Cache) Watcher {
	cluster, role := clusterOf(mg), mg.Spec.ForProvider.Role
	return func(ctx context.Context, address string, tell func(talos.Glimpse), ended func(error)) {
		if role == v1alpha1.RoleWorker {
			c.Watch(ctx, address, talos.WorkerKinds(), tell, ended)
			return
		}
		c.Watch(ctx, address, talos.ControlPlaneKinds(),
			func(g talos.Glimpse) { s.Invalidate(cluster); tell(g) },
			func(err error) { s.Invalidate(cluster); ended(err) })
	}
}

// Ensure that a machine is watched. What a pass has just seen of it is no news. One that could not be watched is tried again after a while.
func (w *Machines) Ensure(mg *v1alpha1.TalosMachine, seen talos.Glimpse, watch Watcher) {
	w.mu.Lock()
	defer w.mu.Unlock()
	id, address := mg.GetUID(), mg.Spec.ForProvider.Address
	if is := w.watches[id]; is != nil && is.address == address {
		return
	}
	w.forget(id)
	defer w.count()
	now := w.clock.Now()
	if w.base == nil || w.base.Err() != nil || w.tries.IsInBackOffSinceUpdate(string(id), now) {
		w.polled[id] = true
		return
	}
	delete(w.polled, id)
	ctx, stop := context.WithCancel(w.base)
	is := &machineWatch{cluster: clusterOf(mg), address: address, stop: stop, began: now, last: seen}
	w.watches[id] = is
	w.numbers[is.cluster]++
	// The machine is woken by its name. Nothing else of it is kept.
	woken := &metav1.PartialObjectMetadata{ObjectMeta: metav1.ObjectMeta{Namespace: mg.GetNamespace(), Name: mg.GetName(), UID: id}}
	tell := func(g talos.Glimpse) {
		if w.news(is, g) {
			w.wake(ctx, woken)
		}
	}
	life := w.base
	go watch(ctx, address, tell, func(error) { w.ended(ctx, life, woken, is) }) // The pass that follows finds out how the machine is.
}

// ended has a machine looked at at once whose watch has broken, if the process lives: mostly it has begun to reboot.
func (w *Machines) ended(ctx, life context.Context, mg client.Object, is *machineWatch) {
	if ctx.Err() != nil {
		return
	}
	w.mu.Lock()
	if id := mg.GetUID(); w.watches[id] == is {
		if w.clock.Since(is.began) < brief {
			w.tries.Next(string(id), w.clock.Now())
		}
		w.forget(id)
	}
	w.mu.Unlock()
	w.wake(life, mg)
}

// news reports whether a machine is not as it was when somebody was last told.
func (w *Machines) news(is *machineWatch, g talos.Glimpse) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	was := is.last
	is.last = g
	return was != g
}

func (w *Machines) wake(ctx context.Context, mg client.Object) {
	select {
	case w.events <- event.GenericEvent{Object: mg}:
	case <-ctx.Done():
	}
}

// Has reports whether a machine is watched.
func (w *Machines) Has(id types.UID) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.watches[id] != nil
}

// SawNode notes whether a pass could tell how the Node of a machine is. Nothing wakes a machine when the Kubernetes API answers again, and
// its Node may lack labels that were declared meanwhile.
func (w *Machines) SawNode(id types.UID, saw bool) {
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

// number of machines of a cluster that are watched.
func (w *Machines) number(cluster types.NamespacedName) int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.numbers[cluster]
}

// Forget ends the watch of a machine that is gone, or is not looked after any more.
func (w *Machines) Forget(id types.UID) {
	w.mu.Lock()
	defer w.mu.Unlock()
	defer w.count()
	w.forget(id)
	delete(w.polled, id)
	w.tries.DeleteEntry(string(id))
}

func (w *Machines) count() { metrics.Watches(len(w.watches), len(w.polled)) }

func (w *Machines) forget(id types.UID) {
	if is := w.watches[id]; is != nil {
		is.stop()
		delete(w.watches, id)
		if w.numbers[is.cluster]--; w.numbers[is.cluster] == 0 {
			delete(w.numbers, is.cluster)
		}
	}
}
