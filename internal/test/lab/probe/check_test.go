package probe

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/maesh/provider-ichor/internal/test/lab"
)

func TestScenarioOutput(t *testing.T) {
	good := Check{Name: "it stands", Run: func(context.Context) error { return nil }}
	bad := Check{Name: "it flies", Run: func(context.Context) error { return errors.Join(errors.New("it fell"), errors.New("twice")) }}
	var out strings.Builder
	if err := RunChecks(
		t.Context(),
		"demo",
		[]Check{good, good},
		&out,
	); err != nil ||
		!strings.Contains(out.String(), "demo: 2 of 2 checks passed") {
		t.Errorf("error %v, output:\n%s", err, &out)
	}

	out.Reset()
	err := RunChecks(t.Context(), "demo", []Check{good, bad, good}, &out)
	if errorText(err) != "a check failed" {
		t.Errorf("error %v", err)
	}
	if text := out.String(); !strings.Contains(text, "FAIL  it flies: it fell; twice\n") ||
		!strings.Contains(text, "demo: 1 of 3 checks passed") ||
		strings.Count(text, "ok ") != 1 {
		t.Errorf("output:\n%s", text)
	}

	out.Reset()
	ctx, cancel := context.WithCancel(t.Context())
	interrupted := Check{Name: "it goes on", Run: func(context.Context) error { cancel(); return ctx.Err() }}
	if err := RunChecks(
		ctx,
		"demo",
		[]Check{good, interrupted, good},
		&out,
	); !errors.Is(err, context.Canceled) ||
		strings.Contains(out.String(), "FAIL") {
		t.Errorf("an interrupt is no failure of a check, and no success; error %v, output:\n%s", err, &out)
	}
}

func TestRemovalCallOrder(t *testing.T) {
	leave, lost := lab.RPC{Method: CallLeave, Done: true}, lab.RPC{Method: CallLeave, Done: true, Code: 14}
	reset, early, apply := lab.RPC{Method: CallReset, NotInEtcd: true}, lab.RPC{Method: CallReset}, lab.RPC{Method: CallApply}
	cases := map[string]struct {
		calls        []lab.RPC
		controlPlane bool
		want         string
	}{
		"ControlPlane":        {calls: []lab.RPC{apply, leave, reset}, controlPlane: true},
		"ResetTwice":          {calls: []lab.RPC{leave, reset, reset}, controlPlane: true},
		"LeaveAgain":          {calls: []lab.RPC{lost, leave, reset}, controlPlane: true},
		"LeaveLost":           {calls: []lab.RPC{lost, early}, controlPlane: true, want: "before it left"},
		"ResponseLost":        {calls: []lab.RPC{lost, reset}, controlPlane: true},
		"LeaveHadNoEffect":    {calls: []lab.RPC{leave, early}, controlPlane: true, want: "before it left"},
		"Worker":              {calls: []lab.RPC{early}},
		"NeverLeft":           {calls: []lab.RPC{reset}, controlPlane: true, want: "before it left"},
		"LeftAfterwards":      {calls: []lab.RPC{leave, reset, leave}, controlPlane: true, want: "after it was reset"},
		"LeftTwice":           {calls: []lab.RPC{leave, leave, reset}, controlPlane: true, want: "left etcd 2 times"},
		"WorkerLeft":          {calls: []lab.RPC{leave, reset}, want: "left etcd 1 times"},
		"NeverReset":          {calls: []lab.RPC{leave}, controlPlane: true, want: "reset 0 times"},
		"NothingWasEverAsked": {want: "reset 0 times"},
	}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			got := errorText(InOrder(tc.calls, tc.controlPlane))
			if (got == "") != (tc.want == "") || !strings.Contains(got, tc.want) {
				t.Errorf("error %q, want %q", got, tc.want)
			}
		})
	}
}

func errorText(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}
