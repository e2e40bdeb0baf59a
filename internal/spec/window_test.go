package spec

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

func TestNextWindow(t *testing.T) {
	window := func(start, zone string, hours int) v1alpha1.RolloutWindow {
		return v1alpha1.RolloutWindow{Start: start, TimeZone: zone, Duration: strconv.Itoa(hours) + "h"}
	}
	friday, monday := window("0 22 * * 5", "", 4), window("0 6 * * 1", "", 1)
	now := time.Date(2026, 3, 6, 22, 0, 0, 0, time.UTC) // A Friday.
	cases := map[string]struct {
		now     time.Time
		windows []v1alpha1.RolloutWindow
		want    time.Time
		wantErr string
	}{
		"None":          {now: now, want: now},
		"Begins":        {now: now, windows: []v1alpha1.RolloutWindow{friday}, want: now},
		"AfterMidnight": {now: now.Add(3 * time.Hour), windows: []v1alpha1.RolloutWindow{friday}, want: now.Add(3 * time.Hour)},
		"Over":          {now: now.Add(4 * time.Hour), windows: []v1alpha1.RolloutWindow{friday}, want: now.AddDate(0, 0, 7)},
		"NextOfTwo":     {now: now.Add(4 * time.Hour), windows: []v1alpha1.RolloutWindow{friday, monday}, want: now.Add(56 * time.Hour)},
		"SecondIsOpen":  {now: now, windows: []v1alpha1.RolloutWindow{monday, friday}, want: now},
		"TimeZone":      {now: now, windows: []v1alpha1.RolloutWindow{window("0 23 * * 5", "Europe/Vienna", 1)}, want: now},
		"NoSuchZone": {
			now:     now,
			windows: []v1alpha1.RolloutWindow{window("0 23 * * 5", "Europe/Atlantis", 1)},
			want:    now,
			wantErr: "Atlantis",
		},
		"NoSuchDay":    {now: now, windows: []v1alpha1.RolloutWindow{window("0 0 30 2 *", "", 1)}, want: now, wantErr: "never matches any time"},
		"NoSuchMinute": {now: now, windows: []v1alpha1.RolloutWindow{friday, window("99 * * * *", "", 1)}, want: now, wantErr: "windows[1]"},
	}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			got, err := NextWindow(tc.windows, tc.now)
			if (err != nil) != (tc.wantErr != "") || (err != nil && !strings.Contains(err.Error(), tc.wantErr)) {
				t.Fatalf("Opens(...): %v, want %q", err, tc.wantErr)
			}
			if !got.Equal(tc.want) {
				t.Errorf("Opens(...) = %s, want %s", got, tc.want)
			}
		})
	}
}
