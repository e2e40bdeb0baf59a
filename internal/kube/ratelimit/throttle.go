package ratelimit

import (
	"context"
	"net/http"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"
	"k8s.io/utils/clock"
	"sigs.k8s.io/controller-runtime/pkg/webhook/admission"
)

const (
	// unlimited exceeds any realistic number of concurrent requests.
	unlimited = 1 << 20
	// probeAfter is the time after a 429 response at which the limit has grown by one request. The limit grows with the cube of the elapsed
	// time, so that it probes the server slowly at first and an old 429 has no effect.
	probeAfter = 15 * time.Second
	// maxSlotTime is the longest time that one request counts against the limit. A request can be slow because of a webhook or a large list.
	maxSlotTime = time.Second
)

// Throttled returns a transport that reduces its concurrency after the management API server responds with status 429.
//
// client-go delays only the rejected request, by the Retry-After time, and keeps sending all others. A server that stays overloaded
// doubles that time up to 32 s. Eventually, all reconciles sleep while the server is idle.
func Throttled(next http.RoundTripper, c clock.WithDelayedExecution) http.RoundTripper {
	return &throttled{next: next, clock: c, reads: newDynamicSemaphore(), writes: newDynamicSemaphore()}
}

type throttled struct {
	next  http.RoundTripper
	clock clock.WithDelayedExecution
	// Reads never queue behind writes. A write may wait for the provider's webhook, which may wait for a read that it shares with
	// reconciles.
	reads, writes dynamicSemaphore

	mu       sync.Mutex
	inFlight int
	// rejectedAt is the time of the last 429 response. accepted is the number of other requests that were in flight at that time.
	rejectedAt time.Time
	accepted   int
}

// RoundTrip sends a request when the concurrency limit allows it. Lease requests bypass the limit, because a late renewal loses the lock.
// Webhook requests also bypass it, because a user is waiting and the API server times out after ten seconds. A read that a webhook shares
// with reconciles is limited.
func (t *throttled) RoundTrip(r *http.Request) (*http.Response, error) {
	if _, err := admission.RequestFromContext(r.Context()); err == nil || strings.Contains(r.URL.Path, "/apis/coordination.k8s.io/") {
		return t.send(r)
	}
	l := t.writes
	if r.Method == http.MethodGet {
		l = t.reads
	}
	release, err := l.acquire(r.Context(), t.limit)
	if err != nil {
		if r.Body != nil {
			_ = r.Body.Close()
		}
		return nil, err
	}
	defer release()
	defer t.clock.AfterFunc(maxSlotTime, release).Stop()
	return t.send(r)
}

// WrappedRoundTripper returns the underlying transport, so that client-go can close its connections.
func (t *throttled) WrappedRoundTripper() http.RoundTripper { return t.next }

// limit returns the concurrency limit, which applies separately to reads and writes.
func (t *throttled) limit() int64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	elapsed := float64(t.clock.Since(t.rejectedAt)) / float64(probeAfter)
	return int64(min(float64(max(t.accepted/2, 1))+elapsed*elapsed*elapsed, unlimited))
}

func (t *throttled) send(r *http.Request) (*http.Response, error) {
	t.mu.Lock()
	t.inFlight++
	t.mu.Unlock()

	resp, err := t.next.RoundTrip(r)

	t.mu.Lock()
	defer t.mu.Unlock()
	t.inFlight--
	if err == nil && resp.StatusCode == http.StatusTooManyRequests {
		t.rejectedAt, t.accepted = t.clock.Now(), t.inFlight
	}
	return resp, err
}

// A dynamicSemaphore is a semaphore with a variable limit. The lower the limit, the more weight each request acquires.
type dynamicSemaphore struct{ front, capacity *semaphore.Weighted }

func newDynamicSemaphore() dynamicSemaphore {
	return dynamicSemaphore{front: semaphore.NewWeighted(1), capacity: semaphore.NewWeighted(unlimited)}
}

// acquire waits for a slot. It reads the limit only at the front of the queue, because the limit may drop while the request waits.
func (l dynamicSemaphore) acquire(ctx context.Context, limit func() int64) (release func(), err error) {
	if err := l.front.Acquire(ctx, 1); err != nil {
		return nil, err
	}
	defer l.front.Release(1)
	weight := unlimited / limit()
	if err := l.capacity.Acquire(ctx, weight); err != nil {
		return nil, err
	}
	return sync.OnceFunc(func() { l.capacity.Release(weight) }), nil
}
