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
	// unlimited is more requests than there ever are at a time.
	unlimited = 1 << 20
	// probeAfter is how long after a refusal one more request is let in at a time. From then on the limit grows with the cube of the time:
	// finding the server's limit costs a refusal, and one that is long past must cost nothing.
	probeAfter = 15 * time.Second
	// longestTurn is how long one request keeps the next from being sent. It may wait for a webhook, or be a list of thousands.
	longestTurn = time.Second
)

// Throttled returns a transport to the management API that sends fewer requests at a time after that has answered one with 429.
//
// client-go only has the refused request wait, for as long as the server says, and sends all others as before. A server that goes on
// refusing doubles that time, up to 32 s. Soon every pass sleeps, and the server is idle.
func Throttled(next http.RoundTripper, c clock.WithDelayedExecution) http.RoundTripper {
	return &throttled{next: next, clock: c, reads: newLine(), writes: newLine()}
}

type throttled struct {
	next  http.RoundTripper
	clock clock.WithDelayedExecution
	// Reads never wait behind writes: a write may wait for our own webhook, and that for a read which it shares with passes.
	reads, writes line

	mu       sync.Mutex
	inFlight int
	// refused is when the last refusal was, and accepted how many other requests were in flight then.
	refused  time.Time
	accepted int
}

// RoundTrip sends a request when it is its turn. Those for Leases never wait: a lock that is renewed late is lost. Nor do those of
// a webhook: a person waits for it, and the API server only for ten seconds. A read that it shares with passes does wait.
func (t *throttled) RoundTrip(r *http.Request) (*http.Response, error) {
	if _, err := admission.RequestFromContext(r.Context()); err == nil || strings.Contains(r.URL.Path, "/apis/coordination.k8s.io/") {
		return t.send(r)
	}
	l := t.writes
	if r.Method == http.MethodGet {
		l = t.reads
	}
	leave, err := l.enter(r.Context(), t.limit)
	if err != nil {
		if r.Body != nil {
			_ = r.Body.Close()
		}
		return nil, err
	}
	defer leave()
	defer t.clock.AfterFunc(longestTurn, leave).Stop()
	return t.send(r)
}

// WrappedRoundTripper lets client-go find the transport below, to close its connections.
func (t *throttled) WrappedRoundTripper() http.RoundTripper { return t.next }

// limit is how many reads, and how many writes, may be in flight.
func (t *throttled) limit() int64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	calm := float64(t.clock.Since(t.refused)) / float64(probeAfter)
	return int64(min(float64(max(t.accepted/2, 1))+calm*calm*calm, unlimited))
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
		t.refused, t.accepted = t.clock.Now(), t.inFlight
	}
	return resp, err
}

// A line is a semaphore whose limit changes: the lower that is, the more of the room each request takes.
type line struct{ front, room *semaphore.Weighted }

func newLine() line {
	return line{front: semaphore.NewWeighted(1), room: semaphore.NewWeighted(unlimited)}
}

// enter asks for the limit only at the front of the line. It may have fallen while the request waited.
func (l line) enter(ctx context.Context, limit func() int64) (leave func(), err error) {
	if err := l.front.Acquire(ctx, 1); err != nil {
		return nil, err
	}
	defer l.front.Release(1)
	weight := unlimited / limit()
	if err := l.room.Acquire(ctx, weight); err != nil {
		return nil, err
	}
	return sync.OnceFunc(func() { l.room.Release(weight) }), nil
}
