package e2e

import (
	"io"
	"strings"
	"testing"
	"time"
)

func TestWaitLimit(t *testing.T) {
	at := func(seconds int) time.Time { return time.Unix(int64(1000+seconds), 0) }
	slow := []event{{at: at(10), milestone: machineGone, subject: "a"}, {at: at(21), milestone: vmDeleted, subject: "a"}}
	for name, tc := range map[string]struct {
		more    []event
		outage  *outage
		stalls  []stall
		exceeds bool
	}{
		"Slow":          {exceeds: true},
		"OtherMachine":  {more: []event{{at: at(20), milestone: machineGone, subject: "b"}}, exceeds: true},
		"DuringKill":    {outage: &outage{from: at(5), to: at(11)}},
		"AfterRecovery": {outage: &outage{from: at(5), to: at(9)}, exceeds: true},
		"BeforeKill":    {outage: &outage{from: at(22)}, exceeds: true},
		"EtcdStalls":    {stalls: []stall{{at(4), at(12)}}},
		"EarlierStall":  {stalls: []stall{{at(1), at(9)}}, exceeds: true},
		"Teardown":      {more: []event{{at: at(1), milestone: deleteAccepted}}},
		"AfterTeardown": {more: []event{{at: at(1), milestone: deleteAccepted}, {at: at(2), milestone: edited}}, exceeds: true},
	} {
		t.Run(name, func(t *testing.T) {
			line := &timeline{events: append(tc.more, slow...), stalls: tc.stalls}
			if tc.outage != nil {
				line.outages = []*outage{tc.outage}
			}
			err := line.report(io.Discard)
			complains(t, err, `no wait for "VM created" was measured`)
			if got := strings.Contains(err.Error(), "VM deletion (a): 11s exceeds 10s"); got != tc.exceeds {
				t.Errorf("report() = %v, want exceeded: %t", err, tc.exceeds)
			}
		})
	}
}
