package ratelimit

import (
	"context"
	"time"

	"k8s.io/client-go/util/workqueue"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"
)

// gatherEach is how much longer events are gathered for each object that there is. With a hundred nobody notices it.
const gatherEach = time.Millisecond

type requests = workqueue.TypedRateLimitingInterface[reconcile.Request]

// Gathered is for events of many objects that wake the one which counts them all. Its pass takes the longer the more they are, and of
// thousands one always changes: it would keep a core busy. So it begins a little later, and stands for all events until then.
func (p *Pace) Gathered(h handler.EventHandler) handler.EventHandler {
	return handler.Funcs{
		CreateFunc:  func(ctx context.Context, e event.CreateEvent, q requests) { h.Create(ctx, e, gathering{q, p}) },
		UpdateFunc:  func(ctx context.Context, e event.UpdateEvent, q requests) { h.Update(ctx, e, gathering{q, p}) },
		DeleteFunc:  func(ctx context.Context, e event.DeleteEvent, q requests) { h.Delete(ctx, e, gathering{q, p}) },
		GenericFunc: func(ctx context.Context, e event.GenericEvent, q requests) { h.Generic(ctx, e, gathering{q, p}) },
	}
}

type gathering struct {
	requests

	pace *Pace
}

// Add an object that is due in a moment. One that is due sooner stays so.
func (g gathering) Add(r reconcile.Request) {
	g.pace.mu.Lock()
	objects := g.pace.objects()
	g.pace.mu.Unlock()
	g.AddAfter(r, min(time.Duration(objects)*gatherEach, patience))
}
