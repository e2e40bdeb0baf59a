package ratelimit

import (
	"context"
	"time"

	"k8s.io/client-go/util/workqueue"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"
)

// coalescePerObject is the coalescing delay that each known object adds. The delay is negligible for a hundred objects.
const coalescePerObject = time.Millisecond

type requests = workqueue.TypedRateLimitingInterface[reconcile.Request]

// Coalesce delays the requests of an event handler, so that one reconcile handles many events. Use it where many objects enqueue one
// object that aggregates them. With thousands of objects, that reconcile is slow and events are constant, so it would occupy a full CPU
// core.
func (p *Limiter) Coalesce(h handler.EventHandler) handler.EventHandler {
	return handler.Funcs{
		CreateFunc:  func(ctx context.Context, e event.CreateEvent, q requests) { h.Create(ctx, e, coalescingQueue{q, p}) },
		UpdateFunc:  func(ctx context.Context, e event.UpdateEvent, q requests) { h.Update(ctx, e, coalescingQueue{q, p}) },
		DeleteFunc:  func(ctx context.Context, e event.DeleteEvent, q requests) { h.Delete(ctx, e, coalescingQueue{q, p}) },
		GenericFunc: func(ctx context.Context, e event.GenericEvent, q requests) { h.Generic(ctx, e, coalescingQueue{q, p}) },
	}
}

type coalescingQueue struct {
	requests

	limiter *Limiter
}

// Add enqueues a request after the coalescing delay. A request that is already due earlier is not postponed.
func (g coalescingQueue) Add(r reconcile.Request) {
	g.limiter.mu.Lock()
	objects := g.limiter.countObjects()
	g.limiter.mu.Unlock()
	g.AddAfter(r, min(time.Duration(objects)*coalescePerObject, maxShortDelay))
}
