package e2e

import (
	"testing"
	"time"

	"github.com/maesh/provider-ichor/internal/test/lab"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
)

func TestJobTimes(t *testing.T) {
	start := time.Unix(0, 0)
	call := func(machine, method, detail string, second int) lab.RPC {
		at := start.Add(time.Duration(second)*time.Second + time.Millisecond)
		return lab.RPC{Machine: machine, Method: method, Detail: detail, Mutating: true, Time: at}
	}
	for name, tc := range map[string]struct {
		log jobLog
		// Machine a is not ready in the 20 seconds after bootsAt.
		bootsAt, seconds int
		// want holds the seconds of the machines, the waits and the product.
		want [3]float64
	}{
		"Reboot": {
			log:     jobLog{slots: 1, awaitsPods: true, calls: []lab.RPC{call("a", probe.CallReboot, "", 5)}},
			bootsAt: 5, seconds: 60, want: [3]float64{20, 30, 10},
		},
		"NotReadyWithoutACall": {log: jobLog{slots: 1}, bootsAt: 5, seconds: 60, want: [3]float64{0, 0, 60}},
		"ConfirmationIsNoNewTurn": {
			log:     jobLog{slots: 1, calls: []lab.RPC{call("a", probe.CallApply, "TRY", 0), call("a", probe.CallApply, "NO_REBOOT", 70)}},
			bootsAt: 100, seconds: 80, want: [3]float64{0, 60, 20},
		},
		"UnusedSlot": {
			log:     jobLog{slots: 2, calls: []lab.RPC{call("a", probe.CallApply, "TRY", 0), call("b", probe.CallApply, "TRY", 20)}},
			bootsAt: 100, seconds: 80, want: [3]float64{0, 70, 10},
		},
	} {
		for second := range tc.seconds + 1 {
			isReady := second <= tc.bootsAt || second > tc.bootsAt+20
			tc.log.samples = append(tc.log.samples, fleetSample{at: start.Add(time.Duration(second) * time.Second), machines: []lab.Machine{
				{Name: "a", Stage: "running", Ready: isReady}, {Name: "b", Stage: "running", Ready: true},
			}})
		}
		times := tc.log.split()
		if got := [3]float64{times.machines.Seconds(), times.waits.Seconds(), times.added.Seconds()}; got != tc.want {
			t.Errorf("%s: got %v, want %v", name, got, tc.want)
		}
	}
}
