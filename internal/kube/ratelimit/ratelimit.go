// Package ratelimit sets the priorities in the queues of controller-runtime, and limits the share of each namespace. It must never depend
// on the work of a reconcile.
package ratelimit

import (
	"cmp"
	"context"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"
	"golang.org/x/time/rate"
	"k8s.io/client-go/util/workqueue"
	"k8s.io/utils/clock"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"
)

const (
	// DefaultConcurrency is the default maximum of concurrent reconciles per controller. An unreachable machine occupies a worker for up to
	// fifteen seconds, and hundreds of them must not occupy all workers.
	DefaultConcurrency = 500
	// FewWorkers is the maximum for a controller that rarely has work, because each idle worker costs a stack.
	FewWorkers = 50

	// Only pollTurns reconciles with a low priority run at once, or thousands would delay all others after a start. One that takes longer
	// than turnTime is waiting for the network, and no longer counts.
	pollTurns, turnTime = 12, 250 * time.Millisecond
)

// A Limiter limits the reconciles of all controllers in a provider together. It is safe for concurrent use.
type Limiter struct {
	clock clock.WithDelayedExecution
	rate  *rate.Limiter
	turns *semaphore.Weighted
	// queues holds the *queue of each controller by name.
	queues sync.Map
}

// New returns a Limiter. If perSecond is positive, it is the maximum rate of reconciles.
func New(c clock.WithDelayedExecution, perSecond int) *Limiter {
	limit := cmp.Or(rate.Limit(max(perSecond, 0)), rate.Inf)
	return &Limiter{clock: c, rate: rate.NewLimiter(limit, perSecond), turns: semaphore.NewWeighted(pollTurns)}
}

// wait waits until a reconcile may start, and returns the function to call when it has ended.
func (p *Limiter) wait(ctx context.Context, priority int) (end func(), err error) {
	if err = p.rate.Wait(ctx); err != nil || priority >= 0 {
		return func() {}, err
	}
	if err = p.turns.Acquire(ctx, 1); err != nil {
		return func() {}, err
	}
	end = sync.OnceFunc(func() { p.turns.Release(1) })
	p.clock.AfterFunc(turnTime, end)
	return end, nil
}

// Options returns controller options with a queue that uses the Limiter.
func (p *Limiter) Options(kube client.Client, kind client.Object, o controller.Options) controller.Options {
	o.NewQueue = func(name string, backoff workqueue.TypedRateLimiter[reconcile.Request]) requests {
		q := newQueue(p, name, backoff, kube, kind)
		q.workers = cmp.Or(o.MaxConcurrentReconciles, DefaultConcurrency)
		p.queues.Store(name, q)
		return q
	}
	return o
}

// Overdue returns the delay of the most overdue reconcile, by controller.
func (p *Limiter) Overdue() map[string]time.Duration {
	out := map[string]time.Duration{}
	for name, q := range p.queues.Range {
		out[name.(string)] = q.(*queue).overdue() //nolint:forcetypeassert // Only Options stores them.
	}
	return out
}
