package spec

import (
	"fmt"
	"time"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/talos/machineconfig"
)

// NextWindow returns when the next rollout window opens. It returns now if a window is open or none is configured. Errors have the type
// *machineconfig.FieldError.
func NextWindow(windows []v1alpha1.RolloutWindow, now time.Time) (time.Time, error) {
	open, next := len(windows) == 0, time.Time{}
	for i, w := range windows {
		at := fmt.Sprintf("rollout.windows[%d]", i)
		starts, err := parseCron(w.Start, w.TimeZone)
		if err != nil {
			return now, &machineconfig.FieldError{Field: at, Value: w.Start, Problem: err.Error()}
		}
		lasts, err := time.ParseDuration(w.Duration)
		if err != nil {
			return now, &machineconfig.FieldError{Field: at, Value: w.Duration, Problem: err.Error()}
		}
		opens := starts.Next(now.Add(-lasts))
		if opens.IsZero() {
			return now, &machineconfig.FieldError{Field: at, Value: w.Start, Problem: "the schedule never matches any time"}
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
