// Package requeue requeues waiting objects at a fixed interval and suppresses duplicate events. It only adjusts the results of the
// crossplane-runtime managed reconciler, and must never depend on the cause of a wait.
//
// The managed reconciler offers no way to request a fixed requeue delay. During deletion, every reconcile ends with an exponential
// backoff of up to a minute and a deletion event. A removal has about a dozen steps, and each step would wait longer than the previous
// one.
package requeue

import (
	"context"
	"sync"
	"time"

	"golang.org/x/time/rate"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"
)

// Interval is the default requeue delay of a waiting object. It is short enough for a removal of a dozen steps, and long enough for a
// reconcile that calls each control plane node several times.
const Interval = 15 * time.Second

// Soon is the requeue delay after a completed step. It gives the cache time to observe the write, so that the next reconcile does not
// read a stale object.
const Soon = 500 * time.Millisecond

// Hints holds the requeue delays that current reconciles have requested. An external client sets a hint, and the reconciler from Wrap
// consumes it at the end of the same reconcile. Hints is safe for concurrent use.
type Hints struct {
	interval time.Duration
	// transitions limits the rate of shortened delays.
	transitions *rate.Limiter

	mu     sync.Mutex
	delays map[types.NamespacedName]time.Duration
}

// NewHints returns empty Hints with the given requeue interval. If interval is not positive, it uses Interval.
func NewHints(interval time.Duration) *Hints {
	if interval <= 0 {
		interval = Interval
	}
	return &Hints{
		interval: interval, transitions: rate.NewLimiter(transitionRate, transitionBurst), delays: map[types.NamespacedName]time.Duration{},
	}
}

// Interval returns the requeue delay of a waiting object.
func (h *Hints) Interval() time.Duration { return h.interval }

// Set requests a requeue of the named object after the interval.
func (h *Hints) Set(nn types.NamespacedName) { h.setDelay(nn, h.interval) }

// SetSoon requests a short requeue of the named object, because a step has completed and the next step can run.
func (h *Hints) SetSoon(nn types.NamespacedName) { h.setDelay(nn, min(Soon, h.interval)) }

// Clear removes the hint of the named object, so that the normal backoff applies.
func (h *Hints) Clear(nn types.NamespacedName) { h.take(nn) }

func (h *Hints) setDelay(nn types.NamespacedName, after time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.delays[nn] = after
}

// take removes the hint of the named object and returns its delay, if there was a hint.
func (h *Hints) take(nn types.NamespacedName) (time.Duration, bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	after, ok := h.delays[nn]
	delete(h.delays, nn)
	return after, ok
}

// Wrap returns a reconciler that replaces the backoff or poll interval of inner with the hinted delay. It does not change the result of a
// reconcile that failed, needs no requeue or requested a shorter delay.
func Wrap(inner reconcile.Reconciler, hints *Hints) reconcile.Reconciler {
	return reconcile.Func(func(ctx context.Context, req reconcile.Request) (reconcile.Result, error) {
		// Discard any hint that a panicked reconcile left behind.
		hints.take(req.NamespacedName)

		res, err := inner.Reconcile(ctx, req)
		after, hinted := hints.take(req.NamespacedName)
		if !hinted || err != nil {
			return res, err
		}
		backoff := res.Requeue //nolint:staticcheck // The managed reconciler requests backoff only through Requeue.
		if backoff || res.RequeueAfter > after {
			return reconcile.Result{RequeueAfter: after}, nil
		}
		return res, nil
	})
}
