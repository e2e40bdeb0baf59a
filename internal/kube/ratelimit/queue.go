package ratelimit

import (
	"cmp"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/util/workqueue"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/priorityqueue"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

const (
	// These are the queue priorities. Changed objects have priority 0, which lies between them.
	highPriority = 100
	lowPriority  = handler.LowPriority

	// maxShortDelay is the longest requeue delay that keeps its priority. Consecutive steps and conflict retries use shorter delays.
	maxShortDelay = 5 * time.Second
)

// A queue returns the most urgent due object whenever the rate limit allows another reconcile.
type queue struct {
	// PriorityQueue holds each request until it is due, and scheduler holds it from then on.
	priorityqueue.PriorityQueue[reconcile.Request]

	scheduler *scheduler

	limiter *Limiter
	name    string
	backoff workqueue.TypedRateLimiter[reconcile.Request]
	kube    client.Client
	kind    client.Object

	// nextWorker is held by the worker that receives the next request. Otherwise, each idle worker would hold a rate limit reservation.
	nextWorker chan struct{}
	// done is closed when the queue is shut down.
	done chan struct{}
}

func newQueue(
	p *Limiter,
	name string,
	backoff workqueue.TypedRateLimiter[reconcile.Request],
	kube client.Client,
	kind client.Object,
	workers int,
) *queue {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.due[name] = map[reconcile.Request]time.Time{}
	q := &queue{
		PriorityQueue: priorityqueue.New(name, func(o *priorityqueue.Opts[reconcile.Request]) { o.RateLimiter = backoff }),
		limiter:       p, name: name, backoff: backoff, kube: kube, kind: kind,
		nextWorker: make(chan struct{}, 1), done: make(chan struct{}), scheduler: newScheduler(workers),
	}
	go q.scheduleDue()
	return q
}

func (q *queue) scheduleDue() {
	for {
		r, priority, shutdown := q.PriorityQueue.GetWithPriority()
		if shutdown {
			return
		}
		q.PriorityQueue.Done(r)
		to := lane{group: group{namespace: r.Namespace, cluster: r.Name}, priority: priority}
		switch o := q.object(r).(type) {
		case *v1alpha1.TalosMachine:
			to.cluster = cmp.Or(o.ClusterName(), "no cluster")
		case *v1alpha1.TalosOperation:
			to.cluster = o.Spec.ClusterRef.Name
		}
		q.scheduler.add(r, to)
	}
}

// object returns the cached object of a request, or nil. It must not be modified.
func (q *queue) object(r reconcile.Request) client.Object {
	o, ok := q.kind.DeepCopyObject().(client.Object)
	if !ok || q.kube.Get(wait.ContextForChannel(q.done), r.NamespacedName, o, client.UnsafeDisableDeepCopy) != nil {
		return nil
	}
	return o
}

// GetWithPriority first waits for the rate limit and then for a due object.
func (q *queue) GetWithPriority() (reconcile.Request, int, bool) {
	q.nextWorker <- struct{}{}
	defer func() { <-q.nextWorker }()
	if d := q.limiter.reserve(); d > 0 {
		timer := q.limiter.clock.NewTimer(d)
		defer timer.Stop()
		select {
		case <-timer.C():
		case <-q.done:
		}
	}
	r, ok := q.scheduler.next()
	q.limiter.recordStart(q.name, r.Request)
	return r.Request, r.priority, !ok
}

// Done ends the reconcile of a request.
func (q *queue) Done(r reconcile.Request) { q.scheduler.finish(r) }

// Len returns the number of due requests.
func (q *queue) Len() int { return q.scheduler.length() }

// Get is GetWithPriority without the priority.
func (q *queue) Get() (reconcile.Request, bool) {
	r, _, shutdown := q.GetWithPriority()
	return r, shutdown
}

// AddWithOpts enqueues requests. An object with work in progress always gets high priority. Any other object with a long delay, such as a
// poll or an error backoff, gets low priority. Otherwise, each change would wait behind all unreachable machines.
func (q *queue) AddWithOpts(o priorityqueue.AddOpts, requests ...reconcile.Request) {
	for _, r := range requests {
		each := priorityqueue.AddOpts{After: o.After, Priority: o.Priority}
		if o.RateLimited {
			each.After = q.backoff.When(r)
		}
		switch object := q.object(r); {
		case object != nil && isInProgress(object):
			each.Priority = ptr.To(highPriority)
		case each.After > maxShortDelay:
			each.Priority = ptr.To(lowPriority)
		case isUnreachable(object):
			each.Priority = ptr.To(min(ptr.Deref(o.Priority, 0), BulkPriority))
		}
		q.limiter.recordDue(q.name, r, each.After) // Record this first, because the reconcile may start immediately.
		q.PriorityQueue.AddWithOpts(each, r)
	}
}

// Add enqueues a request that is due now.
func (q *queue) Add(r reconcile.Request) { q.AddWithOpts(priorityqueue.AddOpts{}, r) }

// AddAfter enqueues a request that is due after a delay.
func (q *queue) AddAfter(r reconcile.Request, d time.Duration) {
	q.AddWithOpts(priorityqueue.AddOpts{After: d}, r)
}

// AddRateLimited enqueues a request that is due after its backoff.
func (q *queue) AddRateLimited(r reconcile.Request) {
	q.AddWithOpts(priorityqueue.AddOpts{RateLimited: true}, r)
}

// ShutDown stops the queue and unblocks all workers.
func (q *queue) ShutDown() {
	close(q.done)
	q.scheduler.stop()
	q.PriorityQueue.ShutDown()
}

// ShutDownWithDrain calls ShutDown. Draining is unnecessary, because the next process derives the remaining work from the observed state.
func (q *queue) ShutDownWithDrain() { q.ShutDown() }
