package spec

import (
	"time"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/schedule"
	"github.com/maesh/provider-ichor/internal/talos/machineconfig"
)

// NextWindow returns when the next rollout window opens. It returns now if a window is open or none is configured. Errors have the type
// *machineconfig.FieldError.
func NextWindow(windows []v1alpha1.RolloutWindow, now time.Time) (time.Time, error) {
	opens, err := schedule.NextWindow(windows, now)
	if err != nil {
		return now, &machineconfig.FieldError{Field: err.Field, Value: err.Value, Problem: err.Problem}
	}
	return opens, nil
}

// NextSnapshot returns when the next snapshot is due after the one taken at last. Errors have the type *machineconfig.FieldError.
func NextSnapshot(s v1alpha1.SnapshotSchedule, last time.Time) (time.Time, error) {
	wrong := func(problem string) error {
		return &machineconfig.FieldError{Field: "snapshots.schedule", Value: s.Schedule, Problem: problem}
	}
	times, err := schedule.ParseCron(s.Schedule, s.TimeZone)
	if err != nil {
		return time.Time{}, wrong(err.Error())
	}
	next := times.Next(last)
	if next.IsZero() {
		return next, wrong("the schedule never matches any time")
	}
	return next, nil
}
