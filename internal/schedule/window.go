package schedule

import (
	"fmt"
	"time"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// A WindowError reports an invalid maintenance window.
type WindowError struct {
	// Field is the path of the window, and Value is its invalid value.
	Field, Value string
	// Problem describes the error in a sentence without a final period.
	Problem string
}

func (e *WindowError) Error() string {
	return fmt.Sprintf("cannot use %s %q: %s", e.Field, e.Value, e.Problem)
}

// NextWindow returns when the next rollout window opens. It returns now if a window is open or none is configured.
func NextWindow(windows []v1alpha1.RolloutWindow, now time.Time) (time.Time, *WindowError) {
	open, next := len(windows) == 0, time.Time{}
	for i, w := range windows {
		at := fmt.Sprintf("rollout.windows[%d]", i)
		starts, err := ParseCron(w.Start, w.TimeZone)
		if err != nil {
			return now, &WindowError{Field: at, Value: w.Start, Problem: err.Error()}
		}
		lasts, err := time.ParseDuration(w.Duration)
		if err != nil {
			return now, &WindowError{Field: at, Value: w.Duration, Problem: err.Error()}
		}
		opens := starts.Next(now.Add(-lasts))
		if opens.IsZero() {
			return now, &WindowError{Field: at, Value: w.Start, Problem: "the schedule never matches any time"}
		}
		open = open || !opens.After(now)
		if next.IsZero() || opens.Before(next) {
			next = opens
		}
	}
	if open {
		return now, nil
	}
	return next, nil
}
