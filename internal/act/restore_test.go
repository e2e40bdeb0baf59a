package act

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/step"
)

// TestRecover: the machine is told to begin etcd after it has all of the snapshot and that was written down, and never before.
func TestRecover(t *testing.T) {
	cases := map[string]struct {
		reason         string
		broken, untold error
		passes         int
		want           []string
		fails          string
	}{
		"Sent": {reason: "It is sent first.", passes: 1, want: []string{"SendSnapshot"}},
		"Told": {reason: "Then it is told.", passes: 2, want: []string{"SendSnapshot", "note", "Recover"}},
		"Damaged": {
			reason: "It would begin with nothing.",
			broken: errBoom,
			passes: 2,
			fails:  "cannot send snapshot",
		},
		"NotWrittenDown": {
			reason: "Told once more in this boot it would lose what it has.", untold: errBoom, passes: 2, want: []string{"SendSnapshot", "note"},
			fails: "boom",
		},
	}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			a := newTestActor(t)
			j, l := newJob(t, nil)
			reconcile, end := context.WithCancel(t.Context()) // It ends just before the call, which must not cancel the call.
			defer end()
			m := outlastingMachine{newMachine(t, l, nil), end}
			m.state.Fault = func(string) (bool, error) { return false, nil } // The snapshot is empty, so etcd must not start.
			j.Snapshot = Snapshot{Name: "nightly", Send: func(_ context.Context, upload func(func(io.Writer) error) error) error {
				return upload(func(io.Writer) error { return tc.broken })
			}}
			j.Recorder = recorderFunc(func() error { l.addf("note"); end(); return tc.untold })
			var failed error
			for range tc.passes {
				failed = errors.Join(failed, a.recoverEtcd(reconcile, j, grant(step.Recover), target, m))
				a.background.calls.Wait()
			}
			if (failed != nil) != (tc.fails != "") || (failed != nil && !strings.Contains(failed.Error(), tc.fails)) {
				t.Errorf("\n%s\nerror: %v, want %q", tc.reason, failed, tc.fails)
			}
			if diff := cmp.Diff(tc.want, sent(l)); diff != "" {
				t.Errorf("\n%s\nsent: -want, +got:\n%s", tc.reason, diff)
			}
		})
	}
}

type recorderFunc func() error

func (r recorderFunc) Record(context.Context, step.Act, facts.Cluster) error { return r() }
