package requeue

import (
	"sync"
	"time"

	"github.com/crossplane/crossplane-runtime/v2/pkg/event"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/clock"
)

// RepeatAfter is how long a duplicate event is suppressed. It equals the default event TTL of the API server, so that a persistent state
// is always visible in the events of its object.
const RepeatAfter = time.Hour

// A Recorder suppresses an event if the previous event with the same object and reason had the same message. A wait of one hour then
// produces one event instead of 240.
type Recorder struct {
	inner   event.Recorder
	history *eventHistory
}

var _ event.Recorder = &Recorder{}

// NewRecorder returns a Recorder that forwards new events to inner.
func NewRecorder(inner event.Recorder, clk clock.PassiveClock) *Recorder {
	return &Recorder{inner: inner, history: &eventHistory{clock: clk, last: map[eventKey]lastEvent{}}}
}

// Event records an event unless it is a duplicate.
func (r *Recorder) Event(obj runtime.Object, e event.Event) {
	if r.history.isNew(obj, e) {
		r.inner.Event(obj, e)
	}
}

// WithAnnotations returns a recorder that annotates its events and shares the event history of r.
func (r *Recorder) WithAnnotations(keysAndValues ...string) event.Recorder {
	return &Recorder{inner: r.inner.WithAnnotations(keysAndValues...), history: r.history}
}

// An eventKey identifies the events of one object with one reason.
type eventKey struct {
	uid    types.UID
	name   types.NamespacedName
	reason event.Reason
}

// A lastEvent holds the message and time of the latest recorded event for a key.
type lastEvent struct {
	message string
	at      time.Time
}

// eventHistory holds the latest recorded event for each key.
type eventHistory struct {
	clock clock.PassiveClock

	mu    sync.Mutex
	last  map[eventKey]lastEvent
	swept time.Time
}

// isNew reports whether an event is not a duplicate, and if so adds it to the history.
func (s *eventHistory) isNew(obj runtime.Object, e event.Event) bool {
	o, err := meta.Accessor(obj)
	if err != nil {
		return true // An object without metadata has no key. A duplicate is better than a lost event.
	}
	t := eventKey{uid: o.GetUID(), name: types.NamespacedName{Namespace: o.GetNamespace(), Name: o.GetName()}, reason: e.Reason}

	s.mu.Lock()
	defer s.mu.Unlock()
	now := s.clock.Now()
	s.sweep(now)
	if l, ok := s.last[t]; ok && l.message == e.Message && now.Sub(l.at) < RepeatAfter {
		return false
	}
	s.last[t] = lastEvent{message: e.Message, at: now}
	return true
}

// sweep removes expired entries, so that deleted objects do not leak memory.
func (s *eventHistory) sweep(now time.Time) {
	if now.Sub(s.swept) < RepeatAfter {
		return
	}
	s.swept = now
	for t, l := range s.last {
		if now.Sub(l.at) >= RepeatAfter {
			delete(s.last, t)
		}
	}
}
