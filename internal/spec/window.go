package spec

import (
	"fmt"
	"time"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/talos/machineconfig"
)

// Opens is when the next of some windows opens, or now if one is open or there are none. Errors are of type *machineconfig.FieldError.
func Opens(windows []v1alpha1.RolloutWindow, now time.Time) (time.Time, error) {
	open, next := len(windows) == 0, time.Time{}
	for i, w := range windows {
		at := fmt.Sprintf("rollout.windows[%d]", i)
		starts, err := cronTime(w.Start, w.TimeZone)
		if err != nil {
			return now, &machineconfig.FieldError{Field: at, Value: w.Start, Problem: err.Error()}
		}
		lasts, err := time.ParseDuration(w.Duration)
		if err != nil {
			return now, &machineconfig.FieldError{Field: at, Value: w.Duration, Problem: err.Error()}
		}
		opens := starts.Next(now.Add(-lasts))
		if opens.IsZero() {
			return now, &machineconfig.FieldError{Field: at, Value: w.Start, Problem: "there is no such time"}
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
