package requeue

import (
	"time"

	"k8s.io/apimachinery/pkg/types"
)

// An object in transition, such as a booting machine, is polled more often than the interval, because no event reports its progress. The
// delay grows with the age of the transition, so that a stuck object returns to the interval or to its backoff.
const (
	earlyDelay, earlyPeriod = 2 * time.Second, 3 * time.Minute
	lateDelay, latePeriod   = 5 * time.Second, 10 * time.Minute

	// maxSkew is how far the start of a transition may be in the future, because the API server sets some timestamps.
	maxSkew = time.Minute

	// transitionRate limits the shortened delays per second and controller, and transitionBurst is the burst of that limit. Thousands of
	// machines can be installed at once, and polling all of them would delay their steps.
	transitionRate, transitionBurst = 10, 50
)

// IsRecent reports whether a transition of this age is still polled more often than the interval.
func IsRecent(age time.Duration) bool { return age > -maxSkew && age < latePeriod }

// Delay returns the requeue delay of a transition with the given age. It is the interval if too many objects are in transition.
func (h *Hints) Delay(age time.Duration) time.Duration {
	if !IsRecent(age) || !h.transitions.Allow() {
		return h.interval
	}
	return min(delayAt(age), h.interval)
}

func delayAt(age time.Duration) time.Duration {
	if age < earlyPeriod {
		return earlyDelay
	}
	return lateDelay
}

// Shorten requests an earlier requeue of an object whose transition has the given age. It never extends a hint, and has no effect if the
// transition is not recent or too many objects are in transition.
func (h *Hints) Shorten(nn types.NamespacedName, age time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if hint, ok := h.delays[nn]; IsRecent(age) && (!ok || delayAt(age) < hint) && h.transitions.Allow() {
		h.delays[nn] = min(delayAt(age), h.interval)
	}
}
