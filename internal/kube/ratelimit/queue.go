package ratelimit

import (
	"context"
	"slices"
	"sync"
	"time"

	"k8s.io/client-go/util/workqueue"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/priorityqueue"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"
)

const (
	// These are the queue priorities. Changed objects have priority 0, which lies between them.
	highPriority = 100
	lowPriority  = handler.LowPriority

	// maxShortDelay is the longest requeue delay that keeps its priority. Consecutive steps and conflict retries use shorter delays.
	maxShortDelay = 5 * time.Second

	// One lane may use a fifth of the workers. A namespace has four lanes, so it leaves workers for the others.
	laneDivisor = 5
)

// A lane holds the requests of one namespace that have one priority.
type lane struct {
	namespace string
	priority  int
}

// A queue is the priority queue of controller-runtime. It defers a request while its lane is full.
type queue struct {
	priorityqueue.PriorityQueue[reconcile.Request]

	limiter *Limiter
	workers int
	backoff workqueue.TypedRateLimiter[reconcile.Request]
	kube    client.Client
	kind    client.Object
	life    context.Context //nolint:containedctx // It ends at shutdown. The methods of a queue have no context.
	stop    context.CancelFunc
	// ends holds the function that Done calls for each running request.
	ends sync.Map

	mu sync.Mutex
	// due holds the time of the next reconcile of each object.
	due  map[reconcile.Request]time.Time
	busy map[lane]int
	// background counts the running requests with a low priority.
	background int
	// deferred holds the waiting requests of each full lane, in order.
	deferred map[lane][]reconcile.Request
}

func newQueue(
	p *Limiter,
	name string,
	backoff workqueue.TypedRateLimiter[reconcile.Request],
	kube client.Client,
	kind client.Object,
) *queue {
	life, stop := context.WithCancel(context.Background())
	return &queue{
		PriorityQueue: priorityqueue.New(name, func(o *priorityqueue.Opts[reconcile.Request]) { o.RateLimiter = backoff }),
		limiter:       p, backoff: backoff, kube: kube, kind: kind, life: life, stop: stop,
		due: map[reconcile.Request]time.Time{}, busy: map[lane]int{}, deferred: map[lane][]reconcile.Request{},
	}
}

// GetWithPriority returns the most urgent due request whose lane is not full, once the Limiter allows its reconcile.
func (q *queue) GetWithPriority() (reconcile.Request, int, bool) {
	r, priority, shutdown := q.PriorityQueue.GetWithPriority()
	for !shutdown && !q.enter(r, lane{r.Namespace, priority}) {
		q.PriorityQueue.Done(r)
		r, priority, shutdown = q.PriorityQueue.GetWithPriority()
	}
	if shutdown {
		return r, priority, true
	}
	endTurn, err := q.limiter.wait(q.life, priority)
	q.ends.Store(r, func() { endTurn(); q.leave(lane{r.Namespace, priority}) })
	return r, priority, err != nil
}

// Done ends the reconcile of a request.
func (q *queue) Done(r reconcile.Request) {
	if end, ok := q.ends.LoadAndDelete(r); ok {
		end.(func())() //nolint:forcetypeassert // Only GetWithPriority stores it.
	}
	q.PriorityQueue.Done(r)
}

// places returns how many more requests of a lane may run. Once low priorities use half of the workers, each of their lanes has only one
// place, because an outage in a few namespaces would otherwise occupy all workers.
func (q *queue) places(l lane) int {
	if l.priority < 0 && q.background >= q.workers/2 {
		return max(1-q.busy[l], 0)
	}
	return max(q.workers/laneDivisor, 1) - q.busy[l]
}

func (q *queue) count(l lane, delta int) {
	if q.busy[l] += delta; l.priority < 0 {
		q.background += delta
	}
}

// enter counts a request as running in its lane, or defers it and returns false.
func (q *queue) enter(r reconcile.Request, l lane) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.places(l) > 0 {
		q.count(l, 1)
		delete(q.due, r)
		return true
	}
	if !slices.Contains(q.deferred[l], r) {
		q.deferred[l] = append(q.deferred[l], r)
	}
	return false
}

// leave frees a place in a lane, and returns the first deferred requests to the queue.
func (q *queue) leave(l lane) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.count(l, -1)
	n := min(2, q.places(l), len(q.deferred[l])) // Two let a lane grow again.
	next := q.deferred[l][:n]
	if q.deferred[l] = q.deferred[l][n:]; q.busy[l] == 0 { // Requests that left with another priority did not pass on their places.
		next = slices.Concat(next, q.deferred[l])
		delete(q.busy, l)
		delete(q.deferred, l)
	}
	q.PriorityQueue.AddWithOpts(priorityqueue.AddOpts{Priority: &l.priority}, next...)
}

func (q *queue) overdue() (longest time.Duration) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, at := range q.due {
		longest = max(longest, q.limiter.clock.Since(at))
	}
	return longest
}

// AddWithOpts enqueues requests. An object with work in progress always gets high priority. Any other object with a long delay, such as a
// poll or an error backoff, gets low priority. Otherwise, each change would wait behind all unreachable machines.
func (q *queue) AddWithOpts(o priorityqueue.AddOpts, requests ...reconcile.Request) {
	for _, r := range requests {
		each := priorityqueue.AddOpts{After: o.After, Priority: o.Priority}
		if o.RateLimited {
			each.After = q.backoff.When(r)
		}
		object, _ := q.kind.DeepCopyObject().(client.Object)
		switch err := q.kube.Get(q.life, r.NamespacedName, object, client.UnsafeDisableDeepCopy); {
		case err == nil && isInProgress(object):
			each.Priority = new(highPriority)
		case each.After > maxShortDelay:
			each.Priority = new(lowPriority)
		case isUnreachable(object):
			each.Priority = new(min(ptr.Deref(o.Priority, 0), BulkPriority))
		}
		q.mu.Lock() // Record this first, because the reconcile may start immediately.
		if at := q.limiter.clock.Now().Add(each.After); q.due[r].IsZero() || at.Before(q.due[r]) {
			q.due[r] = at
		}
		q.mu.Unlock()
		q.PriorityQueue.AddWithOpts(each, r)
	}
}

// Add enqueues a request that is due now.
func (q *queue) Add(r reconcile.Request) { q.AddAfter(r, 0) }

// AddAfter enqueues a request that is due after a delay.
func (q *queue) AddAfter(r reconcile.Request, d time.Duration) {
	q.AddWithOpts(priorityqueue.AddOpts{After: d}, r)
}

// ShutDown stops the queue and unblocks all workers.
func (q *queue) ShutDown() {
	q.stop()
	q.PriorityQueue.ShutDown()
}
