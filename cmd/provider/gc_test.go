package main

import "testing"

// TestGCPercent: a provider that has much to do takes more memory for a while, and not half of its CPU to save it.
func TestGCPercent(t *testing.T) {
	for name, tc := range map[string]struct {
		allocated, live uint64
		want            int
	}{
		"Rest":  {allocated: 30 << 20, live: 500 << 20, want: gcPercentIdle},
		"Small": {allocated: 1 << 20, live: 20 << 20, want: 40},
		"More":  {allocated: 200 << 20, live: 500 << 20, want: 40},
		"Busy":  {allocated: 700 << 20, live: 500 << 20, want: gcPercentBusy},
		"Start": {allocated: 10 << 20, live: 0, want: gcPercentBusy},
	} {
		if got := gcPercent(tc.allocated, tc.live, gcStartup); got != tc.want {
			t.Errorf("%s: %d %%, want %d %%", name, got, tc.want)
		}
	}
	if got := gcPercent(700<<20, 500<<20, 0); got != gcPercentStart {
		t.Errorf("at startup: %d %%, want %d %%", got, gcPercentStart)
	}
}
