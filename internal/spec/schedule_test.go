package spec

import (
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

func TestNextSnapshot(t *testing.T) {
	last := time.Date(2026, 3, 6, 22, 30, 0, 0, time.UTC)
	for expression, want := range map[string]string{
		"0 */6 * * *":   "2026-03-07T00:00:00Z",
		"30 22 * * *":   "2026-03-07T22:30:00Z",
		"0 0 30 2 *":    "never matches any time",
		"every morning": "expected exactly 5 fields",
	} {
		got, err := NextSnapshot(v1alpha1.SnapshotSchedule{Schedule: expression}, last)
		if err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", expression, err, want)
		}
		if err == nil && got.Format(time.RFC3339) != want {
			t.Errorf("%q: %s, want %s", expression, got, want)
		}
	}
	at, err := NextSnapshot(v1alpha1.SnapshotSchedule{Schedule: "0 0 * * *", TimeZone: "Europe/Vienna"}, last)
	if err != nil || !at.Equal(last.Add(30*time.Minute)) {
		t.Errorf("midnight in Vienna: %s, %v", at, err)
	}
}

// TestScheduleAcrossClockChanges lists consecutive times of a schedule. In Vienna, clocks change from 02:00 to 03:00 on 2026-03-29, and
// from 03:00 to 02:00 on 2026-10-25.
func TestScheduleAcrossClockChanges(t *testing.T) {
	const vienna = "Europe/Vienna"
	cases := map[string]struct {
		schedule, zone, after string
		want                  []string
	}{
		"SkippedTimeRunsAtTheChange": {
			"30 2 * * 0", vienna, "2026-03-23T00:00:00+01:00",
			[]string{"2026-03-29T03:00:00+02:00", "2026-04-05T02:30:00+02:00"},
		},
		"SkippedTimesRunOnce": {
			"0,30 2,3 * * *", vienna, "2026-03-29T00:00:00+01:00",
			[]string{"2026-03-29T03:00:00+02:00", "2026-03-29T03:30:00+02:00"},
		},
		"RepeatedTimeRunsOnce": {
			"30 2 * * *", vienna, "2026-10-25T00:00:00+02:00",
			[]string{"2026-10-25T02:30:00+02:00", "2026-10-26T02:30:00+01:00"},
		},
		"DuringTheRepeatedHour": {
			"30 2 * * *", vienna, "2026-10-25T02:10:00+01:00",
			[]string{"2026-10-26T02:30:00+01:00"},
		},
		"AfterTheChange": {
			"0 3 * * *", vienna, "2026-10-25T00:00:00+02:00",
			[]string{"2026-10-25T03:00:00+01:00"},
		},
		"HourlyKeepsItsInterval": {
			"0 * * * *", vienna, "2026-10-25T01:30:00+02:00",
			[]string{"2026-10-25T02:00:00+02:00", "2026-10-25T02:00:00+01:00", "2026-10-25T03:00:00+01:00"},
		},
		"SkippedMidnight": {
			"0 0 * * *", "America/Santiago", "2026-09-05T12:00:00-04:00",
			[]string{"2026-09-06T01:00:00-03:00", "2026-09-07T00:00:00-03:00"},
		},
	}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			zone, err := time.LoadLocation(tc.zone)
			if err != nil {
				t.Fatal(err)
			}
			at, err := time.Parse(time.RFC3339, tc.after)
			if err != nil {
				t.Fatal(err)
			}
			got := make([]string, 0, len(tc.want))
			for range tc.want {
				if at, err = NextSnapshot(v1alpha1.SnapshotSchedule{Schedule: tc.schedule, TimeZone: tc.zone}, at); err != nil {
					t.Fatal(err)
				}
				got = append(got, at.In(zone).Format(time.RFC3339))
			}
			if diff := cmp.Diff(tc.want, got); diff != "" {
				t.Errorf("-want, +got:\n%s", diff)
			}
		})
	}
}
