// Package schedule evaluates cron expressions and maintenance windows. The provider and the composition function share it, so it must
// never depend on Talos.
package schedule

import (
	"cmp"
	"fmt"
	"time"
	_ "time/tzdata" // The images have no time zone database.

	"github.com/robfig/cron/v3"
)

// ParseCron parses a cron expression in a time zone. An empty zone means UTC.
func ParseCron(expression, zone string) (cron.Schedule, error) {
	if _, err := time.LoadLocation(zone); err != nil {
		return nil, fmt.Errorf("unknown time zone %q. Use an IANA time zone name, such as Europe/Vienna", zone)
	}
	times, err := cron.ParseStandard(fmt.Sprintf("CRON_TZ=%s %s", cmp.Or(zone, "UTC"), expression))
	if err != nil {
		return nil, fmt.Errorf("%w. Specify minute, hour, day of month, month and day of week, such as 0 22 * * 5 for Fridays at 22:00", err)
	}
	const everyHour = 1<<24 - 1
	if spec, ok := times.(*cron.SpecSchedule); ok && spec.Hour&everyHour != everyHour {
		local := localSchedule{readings: *spec, zone: spec.Location}
		local.readings.Location = time.UTC
		return local, nil
	}
	return times, nil
}

// localSchedule activates once for each matching local time, also when daylight saving time starts or ends. The cron library ignores a
// skipped time and activates twice for a repeated time, which is only correct for schedules that match every hour.
type localSchedule struct {
	// readings generates wall clock readings. They are represented in UTC, which has no clock changes.
	readings cron.SpecSchedule
	zone     *time.Location
}

// Next returns the first activation after the given time, or the zero time if there is none.
func (s localSchedule) Next(after time.Time) time.Time {
	reading := after.UTC().Add(utcOffset(after.In(s.zone)))
	for {
		if reading = s.readings.Next(reading); reading.IsZero() {
			return reading
		}
		if at := firstInstant(reading, s.zone); at.After(after) {
			return at.In(after.Location())
		}
	}
}

// firstInstant returns when the clocks in a zone first show a reading. For a skipped reading it returns the time of the clock change.
func firstInstant(reading time.Time, zone *time.Location) time.Time {
	earlier := reading.Add(-24 * time.Hour).In(zone) // No zone is a full day ahead of UTC, so this precedes the result.
	_, change := earlier.ZoneBounds()
	if at := reading.Add(-utcOffset(earlier)); change.IsZero() || at.Before(change) {
		return at
	}
	if at := reading.Add(-utcOffset(change)); at.After(change) {
		return at
	}
	return change
}

func utcOffset(t time.Time) time.Duration {
	_, seconds := t.Zone()
	return time.Duration(seconds) * time.Second
}
