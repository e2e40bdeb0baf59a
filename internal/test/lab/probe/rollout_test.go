package probe

import (
	"strings"
	"testing"
	"time"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab"
)

// at is a time, in seconds since the change was declared.
func at(seconds int) time.Time { return time.Unix(int64(seconds), 0) }

func TestMachinesAreUnavailableOneAtATime(t *testing.T) {
	sent := func(machine string, seconds int) lab.RPC {
		return lab.RPC{Method: CallApply, Machine: machine, Time: at(seconds)}
	}
	// Each machine is sent a configuration to try, and the same one again once it works.
	calls := []lab.RPC{sent("a", 10), sent("a", 15), sent("b", 20), sent("b", 25), sent("c", 30), sent("c", 35)}
	passedOn := lab.RPC{Method: CallApply, Machine: "c", Time: at(21), Forwarded: []string{"b"}}
	another := lab.RPC{Method: CallReboot, Machine: "c", Time: at(21)}
	cases := map[string]struct {
		reason string
		calls  []lab.RPC
		away   []span
		want   string
	}{
		"NeverAway": {reason: "A machine that serves all the while needs no turn.", calls: calls},
		"InItsTurn": {
			reason: "It restarts when it is changed.",
			calls:  calls, away: []span{{at(21), at(21)}, {at(22), at(23)}, {at(26), at(27)}},
		},
		"AskedBefore": {
			reason: "What was asked before its turn and failed in it may have been cut off.",
			calls:  calls, away: []span{{at(19), at(20)}},
		},
		"AnsweredAfter": {
			reason: "What was asked in its turn may have failed late.",
			calls:  calls, away: []span{{at(29), at(31)}},
		},
		"AcrossTheTurn": {
			reason: "So may what was asked before it and failed after it.",
			calls:  calls, away: []span{{at(12), at(33)}},
		},
		"TooEarly": {
			reason: "Two control planes are never away at once.",
			calls:  calls, away: []span{{at(18), at(19)}}, want: "while a was being updated",
		},
		"NextTooSoon": {
			reason: "The next one waits until the one before serves.",
			calls:  calls, away: []span{{at(28), at(29)}, {at(30), at(31)}}, want: "while c was being updated",
		},
		"BeforeAll": {
			reason: "Nothing goes down before anything is sent.",
			calls:  calls, away: []span{{at(5), at(6)}}, want: "while no machine was being updated",
		},
		"NothingSent": {
			reason: "Nor when nothing ever is.",
			away:   []span{{at(5), at(6)}}, want: "while no machine was being updated",
		},
		"OtherCalls": {
			reason: "Only the call that begins turns does, where it arrives.",
			calls:  []lab.RPC{sent("b", 20), passedOn, another}, away: []span{{at(22), at(23)}},
		},
	}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			got := errorText(awayInTurn(tc.calls, CallApply, "b", tc.away))
			if (got == "") != (tc.want == "") || !strings.Contains(got, tc.want) {
				t.Errorf("\n%s\nerror %q, want %q", tc.reason, got, tc.want)
			}
		})
	}
}

func TestControlPlanesPrecedeWorkers(t *testing.T) {
	roles := map[string]v1alpha1.MachineRole{"a": v1alpha1.RoleControlPlane, "b": v1alpha1.RoleControlPlane, "w": v1alpha1.RoleWorker}
	for order, want := range map[string]string{
		"a b w": "", "b a w": "", "a b": "2 of 3 machines were changed", "a w b": "workers were changed before control planes",
	} {
		got := errorText(allInOrder(strings.Fields(order), roles))
		if (got == "") != (want == "") || !strings.Contains(got, want) {
			t.Errorf("%s: error %q, want %q", order, got, want)
		}
	}
}

func TestConfigIsTriedOnOneMachine(t *testing.T) {
	try, keep := lab.RPC{Method: CallApply, Machine: "a", Detail: "TRY"}, lab.RPC{Method: CallApply, Machine: "a", Detail: "NO_REBOOT"}
	other := lab.RPC{Method: CallApply, Machine: "b", Detail: "TRY"}
	cases := map[string]struct {
		calls []lab.RPC
		want  string
	}{
		"Once":     {calls: []lab.RPC{{Method: CallReboot, Machine: "b"}, try}},
		"Staged":   {calls: []lab.RPC{{Method: CallApply, Machine: "a", Detail: "STAGED"}, try}},
		"Never":    {want: "want one configuration in try mode"},
		"Again":    {calls: []lab.RPC{try, try}, want: `["a TRY" "a TRY"]`},
		"SentBack": {calls: []lab.RPC{try, keep}, want: `["a TRY" "a NO_REBOOT"]`},
		"Kept":     {calls: []lab.RPC{keep}, want: `["a NO_REBOOT"]`},
		"Another":  {calls: []lab.RPC{try, other}, want: `["a TRY" "b TRY"]`},
	}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			machine, err := triedOnce(tc.calls)
			got := errorText(err)
			if (got == "") != (tc.want == "") || !strings.Contains(got, tc.want) || (got == "") != (machine == "a") {
				t.Errorf("machine %q, error %q, want %q", machine, got, tc.want)
			}
		})
	}
}
