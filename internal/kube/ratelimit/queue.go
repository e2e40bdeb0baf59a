package ratelimit

import (
	"time"

	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/util/workqueue"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/priorityqueue"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"
)

const (
	// In which order passes begin. What has changed is in between: it has priority 0.
	first = 100
	last  = handler.LowPriority

	// patience is what an object has that is put off for longer. A step that follows another, or a conflict, is repeated sooner.
	patience = 5 * time.Second
)

// A queue hands out the most urgent object that is due, whenever the pace lets one more pass begin.
type queue struct {
	priorityqueue.PriorityQueue[reconcile.Request]

	pace    *Pace
	name    string
	backoff workqueue.TypedRateLimiter[reconcile.Request]
	kube    client.Client
	kind    client.Object

	// turn is taken by the worker that has the next pass. If all had one in reserve, idle ones would keep many.
	turn chan struct{}
	// done is closed when the queue is shut down.
	done chan struct{}
}

func newQueue(p *Pace, name string, backoff workqueue.TypedRateLimiter[reconcile.Request], kube client.Client, kind client.Object) *queue {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.due[name] = map[reconcile.Request]time.Time{}
	return &queue{
		PriorityQueue: priorityqueue.New(name, func(o *priorityqueue.Opts[reconcile.Request]) { o.RateLimiter = backoff }),
		pace:          p, name: name, backoff: backoff, kube: kube, kind: kind,
		turn: make(chan struct{}, 1), done: make(chan struct{}),
	}
}

// urgent reports whether something is under way with an object.
func (q *queue) urgent(r reconcile.Request) bool {
	o, ok := q.kind.DeepCopyObject().(client.Object)
	return ok && q.kube.Get(wait.ContextForChannel(q.done), r.NamespacedName, o, client.UnsafeDisableDeepCopy) == nil && underway(o)
}

// GetWithPriority waits until one more pass may begin, and only then for an object that is due.
func (q *queue) GetWithPriority() (reconcile.Request, int, bool) {
	q.turn <- struct{}{}
	defer func() { <-q.turn }()
	if d := q.pace.reserve(); d > 0 {
		timer := q.pace.clock.NewTimer(d)
		defer timer.Stop()
		select {
		case <-timer.C():
		case <-q.done:
		}
	}
	r, priority, shutdown := q.PriorityQueue.GetWithPriority()
	q.pace.begin(q.name, r)
	return r, priority, shutdown
}

// Get is GetWithPriority for who does not ask for the priority.
func (q *queue) Get() (reconcile.Request, bool) {
	r, _, shutdown := q.GetWithPriority()
	return r, shutdown
}

// AddWithOpts adds objects. One with which something is under way comes first, whoever adds it. Any other that is put off for long, be it
// for a poll or after errors, comes after what has changed: each change would else have to wait for all machines that do not answer.
func (q *queue) AddWithOpts(o priorityqueue.AddOpts, requests ...reconcile.Request) {
	for _, r := range requests {
		each := priorityqueue.AddOpts{After: o.After, Priority: o.Priority}
		if o.RateLimited {
			each.After = q.backoff.When(r)
		}
		switch {
		case q.urgent(r):
			each.Priority = ptr.To(first)
		case each.After > patience:
			each.Priority = ptr.To(last)
		}
		q.pace.expect(q.name, r, each.After) // Before it is there: a pass that begins at once has been expected then.
		q.PriorityQueue.AddWithOpts(each, r)
	}
}

// Add an object that is due now.
func (q *queue) Add(r reconcile.Request) { q.AddWithOpts(priorityqueue.AddOpts{}, r) }

// AddAfter adds an object that is due later.
func (q *queue) AddAfter(r reconcile.Request, d time.Duration) {
	q.AddWithOpts(priorityqueue.AddOpts{After: d}, r)
}

// AddRateLimited adds an object that is due after its backoff.
func (q *queue) AddRateLimited(r reconcile.Request) {
	q.AddWithOpts(priorityqueue.AddOpts{RateLimited: true}, r)
}

// ShutDown lets all workers go.
func (q *queue) ShutDown() {
	close(q.done)
	q.PriorityQueue.ShutDown()
}

// ShutDownWithDrain is ShutDown: whoever goes on sees from the world what was left.
func (q *queue) ShutDownWithDrain() { q.ShutDown() }
