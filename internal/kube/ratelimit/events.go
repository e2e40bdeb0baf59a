package ratelimit

import (
	"context"
	"time"

	"k8s.io/client-go/util/workqueue"
	"sigs.k8s.io/controller-runtime/pkg/controller/priorityqueue"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"
)

// coalescePerObject is the coalescing delay that each aggregated object adds. The delay is negligible for a hundred objects.
const coalescePerObject = time.Millisecond

type requests = workqueue.TypedRateLimitingInterface[reconcile.Request]

// Enqueue adds requests with a priority and a delay to the queue of a controller.
func Enqueue(q requests, priority int, after time.Duration, all ...reconcile.Request) {
	withPriorities, _ := q.(priorityqueue.PriorityQueue[reconcile.Request]) // controller-runtime always passes a priority queue.
	withPriorities.AddWithOpts(priorityqueue.AddOpts{After: after, Priority: &priority}, all...)
}

// Coalesce delays the requests of an event handler, so that one reconcile handles many events. Use it where many objects enqueue one
// object that aggregates them. With thousands of objects, that reconcile is slow and events are constant, so it would occupy a full CPU
// core. count returns the number of objects that a request aggregates.
func Coalesce(h handler.EventHandler, count func(context.Context, reconcile.Request) int) handler.EventHandler {
	delayed := func(ctx context.Context, q requests) requests {
		return coalescingQueue{q, func(r reconcile.Request) int { return count(ctx, r) }}
	}
	return handler.Funcs{
		CreateFunc:  func(ctx context.Context, e event.CreateEvent, q requests) { h.Create(ctx, e, delayed(ctx, q)) },
		UpdateFunc:  func(ctx context.Context, e event.UpdateEvent, q requests) { h.Update(ctx, e, delayed(ctx, q)) },
		DeleteFunc:  func(ctx context.Context, e event.DeleteEvent, q requests) { h.Delete(ctx, e, delayed(ctx, q)) },
		GenericFunc: func(ctx context.Context, e event.GenericEvent, q requests) { h.Generic(ctx, e, delayed(ctx, q)) },
	}
}

type coalescingQueue struct {
	requests

	count func(reconcile.Request) int
}

// Add enqueues a request after the coalescing delay. A request that is already due earlier is not postponed.
func (g coalescingQueue) Add(r reconcile.Request) {
	g.AddAfter(r, min(time.Duration(g.count(r))*coalescePerObject, maxShortDelay))
}

// SkipInitialList returns a predicate that drops the create events of the initial list. Use it for watches that enqueue other objects.
// Every object is reconciled at startup anyway, and mapping thousands of events would take longer than those reconciles.
func SkipInitialList() predicate.Predicate {
	return predicate.Funcs{CreateFunc: func(e event.CreateEvent) bool { return !e.IsInInitialList }}
}
