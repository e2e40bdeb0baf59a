// Package ratelimit controls when a reconcile starts, which object it handles, and the concurrency of management API requests. It must
// never depend on the work of a reconcile.
//
// A limit inside a reconcile could only delay it. At startup, thousands of idle objects would then run before a removal in progress.
// This package therefore waits for the limit first, and then selects the most urgent object.
package ratelimit

import (
	"sync"
	"time"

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

	// minRate is the lower bound of the automatic rate, in reconciles per second.
	minRate = 40
	// startupPeriod is the time over which the first reconciles of all objects are spread. They open connections, and the handshakes cost
	// more than the reconciles.
	startupPeriod = 100 * time.Second
	// headroom is the ratio of the allowed reconcile rate to the rate that polling requires.
	headroom = 2
)

// A Limiter limits the combined reconcile rate of all controllers in a provider. It is safe for concurrent use.
type Limiter struct {
	clock     clock.Clock
	poll      time.Duration
	fixedRate int
	limit     *rate.Limiter

	mu sync.Mutex
	// started is the time of the first reconcile.
	started time.Time
	// due holds the time of the next reconcile of each object, by controller. An idle object is absent only while it is being reconciled.
	due map[string]map[reconcile.Request]time.Time
}

// New returns a Limiter for objects with the given poll interval. If fixedRate is positive, it is the maximum number of reconciles per
// second. Otherwise, the rate scales with the number of objects.
func New(clk clock.Clock, poll time.Duration, fixedRate int) *Limiter {
	p := &Limiter{clock: clk, poll: poll, fixedRate: max(fixedRate, 0), due: map[string]map[reconcile.Request]time.Time{}}
	burst := minRate
	if p.fixedRate > 0 {
		burst = p.fixedRate
	}
	p.limit = rate.NewLimiter(rate.Limit(burst), burst)
	return p
}

// Options returns controller options with a queue that uses the Limiter.
func (p *Limiter) Options(kube client.Client, kind client.Object, o controller.Options) controller.Options {
	o.NewQueue = func(
		name string, backoff workqueue.TypedRateLimiter[reconcile.Request],
	) workqueue.TypedRateLimitingInterface[reconcile.Request] {
		return newQueue(p, name, backoff, kube, kind, o.MaxConcurrentReconciles)
	}
	return o
}

// Overdue returns the delay of the most overdue reconcile, by controller.
func (p *Limiter) Overdue() map[string]time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	out, now := map[string]time.Duration{}, p.clock.Now()
	for name, requests := range p.due {
		out[name] = 0
		for _, at := range requests {
			out[name] = max(out[name], now.Sub(at))
		}
	}
	return out
}

// reserve reserves the next reconcile and returns how long it must wait.
func (p *Limiter) reserve() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := p.clock.Now()
	if p.started.IsZero() {
		p.started = now
	}
	if p.fixedRate == 0 {
		p.limit.SetLimitAt(now, perSecond(p.countObjects(), p.poll, now.Sub(p.started)))
	}
	return p.limit.ReserveN(now, 1).DelayFrom(now)
}

// countObjects returns the number of queued objects of all kinds. The caller must hold the mutex.
func (p *Limiter) countObjects() int {
	n := 0
	for _, due := range p.due {
		n += len(due)
	}
	return n
}

// perSecond returns the automatic reconcile rate at the given time after the first reconcile.
func perSecond(objects int, poll, after time.Duration) rate.Limit {
	round := poll / headroom
	if after < startupPeriod || round <= 0 {
		round = startupPeriod
	}
	return max(minRate, rate.Limit(float64(objects)/round.Seconds()))
}

// recordDue records when an object is due, unless it is already due earlier.
func (p *Limiter) recordDue(name string, r reconcile.Request, after time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	at := p.clock.Now().Add(after)
	if before, ok := p.due[name][r]; !ok || at.Before(before) {
		p.due[name][r] = at
	}
}

// recordStart records that the reconcile of an object has started.
func (p *Limiter) recordStart(name string, r reconcile.Request) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.due[name], r)
}
