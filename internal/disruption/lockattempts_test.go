package disruption

import (
	"context"
	"testing"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/internal/decide/step"
)

// TestLockAttemptsAreLimited: all others are told to wait before they read anything, and may come when those have given up.
func TestLockAttemptsAreLimited(t *testing.T) {
	w := newWorld(t)
	w.join(theirs)
	w.work.MaxConcurrent = 2
	for range 2 {
		underway, last := 0, step.Outcome{}
		w.admit = func(ctx context.Context) (int, error) { // While one is on its way, the next one comes.
			if underway++; underway < 20 {
				if o, err := w.runner.Run(ctx, w.work, full{says{then: done}, w}); err == nil {
					last = o
				}
			}
			return 0, errBoom
		}
		_, _ = w.runner.Run(t.Context(), w.work, full{says{then: done}, w})
		if underway != 1+spareAttempts || last.Reason != reasons.WaitingForTurn {
			t.Errorf("%d went for one place, want %d; the next one was told %+v", underway, 1+spareAttempts, last)
		}
	}
}
