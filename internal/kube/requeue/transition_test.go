package requeue

import (
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/types"
)

func TestShorten(t *testing.T) {
	for name, tc := range map[string]struct{ hint, age, want time.Duration }{
		"Early":        {Interval, time.Minute, 2 * time.Second},
		"Late":         {Interval, 5 * time.Minute, 5 * time.Second},
		"Stuck":        {Interval, 10 * time.Minute, Interval},
		"FarFuture":    {Interval, -time.Hour, Interval},
		"NeverExtends": {Soon, 0, Soon},
	} {
		h := NewHints(0)
		h.setDelay(types.NamespacedName{}, tc.hint)
		h.Shorten(types.NamespacedName{}, tc.age)
		if got, _ := h.take(types.NamespacedName{}); got != tc.want {
			t.Errorf("%s: the delay is %s, want %s", name, got, tc.want)
		}
	}
}

func TestShortenIsRateLimited(t *testing.T) {
	const objects = 5000
	h, shortened := NewHints(0), 0
	for range objects {
		h.Shorten(types.NamespacedName{}, 0)
		if _, ok := h.take(types.NamespacedName{}); ok {
			shortened++
		}
	}
	if shortened < transitionBurst || shortened > objects/2 {
		t.Errorf("%d of %d delays were shortened, want about %d", shortened, objects, transitionBurst)
	}
}
