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
	// AtOnce is how many passes of one kind may run at the same time unless somebody says otherwise. A machine that does not answer
	// keeps one for ten seconds, and a rack of them must not keep all.
	AtOnce = 100

	// least is how many passes may begin each second however few objects there are.
	least = 40
	// firstRound is how long the first look at all objects takes. Each opens connections, whose handshakes cost more than the look.
	firstRound = 100 * time.Second
	// spare is how much faster passes may follow each other than polls need.
	spare = 2

	// syncTimeout is how long the objects of a kind may take to be listed. The provider ends if they take longer, and the next one
	// would only ask a slow API server for all of them again.
	syncTimeout = 15 * time.Minute
)

// A Pace is kept by all controllers of a provider together. It is safe for concurrent use.
type Pace struct {
	clock clock.Clock
	poll  time.Duration
	given int
	limit *rate.Limiter

	mu sync.Mutex
	// begun is when the first pass was.
	begun time.Time
	// due is when the next pass over each object is, by controller. An object at rest is always in here, but during a pass.
	due map[string]map[reconcile.Request]time.Time
}

// New returns a pace for objects that are looked at once in a poll. It follows from their number, unless it is given how many passes may
// begin each second.
func New(clk clock.Clock, poll time.Duration, given int) *Pace {
	p := &Pace{clock: clk, poll: poll, given: max(given, 0), due: map[string]map[reconcile.Request]time.Time{}}
	burst := least
	if p.given > 0 {
		burst = p.given
	}
	p.limit = rate.NewLimiter(rate.Limit(burst), burst)
	return p
}

// Options has the controller of a kind keep the pace.
func (p *Pace) Options(kube client.Client, kind client.Object, o controller.Options) controller.Options {
	o.CacheSyncTimeout = syncTimeout
	o.NewQueue = func(
		name string, backoff workqueue.TypedRateLimiter[reconcile.Request],
	) workqueue.TypedRateLimitingInterface[reconcile.Request] {
		return newQueue(p, name, backoff, kube, kind)
	}
	return o
}

// Overdue is for how long the pass has been due that waits the longest, by controller.
func (p *Pace) Overdue() map[string]time.Duration {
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

// reserve the next pass, and tell how long it has to wait.
func (p *Pace) reserve() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := p.clock.Now()
	if p.begun.IsZero() {
		p.begun = now
	}
	if p.given == 0 {
		p.limit.SetLimitAt(now, perSecond(p.objects(), p.poll, now.Sub(p.begun)))
	}
	return p.limit.ReserveN(now, 1).DelayFrom(now)
}

// objects is how many there are of all kinds. The caller holds the lock.
func (p *Pace) objects() int {
	n := 0
	for _, due := range p.due {
		n += len(due)
	}
	return n
}

// perSecond is how many passes may begin each second, so long after the first one.
func perSecond(objects int, poll, after time.Duration) rate.Limit {
	round := poll / spare
	if after < firstRound || round <= 0 {
		round = firstRound
	}
	return max(least, rate.Limit(float64(objects)/round.Seconds()))
}

// expect the next pass over an object, if none is due before.
func (p *Pace) expect(name string, r reconcile.Request, after time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	at := p.clock.Now().Add(after)
	if before, ok := p.due[name][r]; !ok || at.Before(before) {
		p.due[name][r] = at
	}
}

// begin a pass.
func (p *Pace) begin(name string, r reconcile.Request) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.due[name], r)
}
