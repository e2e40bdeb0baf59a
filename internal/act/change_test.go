package act

import (
	"errors"
	"testing"

	"github.com/google/go-cmp/cmp"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/talos"
)

// TestChangeRecord: what is written down of a change decides whether the machine ever gets it again, and whether others do.
func TestChangeRecord(t *testing.T) {
	before := v1alpha1.ChangeRecord{Change: "c0", Outcome: v1alpha1.ChangeKept}
	given := v1alpha1.ChangeRecord{Change: "c1", Retry: "today", Digest: digest([]byte("config")), At: metav1.NewTime(now.Local())}
	tried := given
	tried.Tried = true
	ended := func(o v1alpha1.ChangeOutcome) v1alpha1.ChangeRecord { r := tried; r.Outcome = o; return r }
	fails := func(c talos.Class) error { return &talos.Error{Class: c, Err: errBoom} }
	cases := map[string]struct {
		reason string
		before v1alpha1.ChangeRecord
		step   step.Step
		change v1alpha1.ChangeRecord
		err    error
		want   v1alpha1.ChangeRecord
	}{
		"Tried":  {reason: "The machine may go back at any moment.", before: before, step: step.Try, change: given, want: tried},
		"Staged": {reason: "The next boot brings it.", before: before, step: step.Stage, change: given, want: given},
		"Rejected": {
			reason: "It never had it, and may be given it when Talos takes it.",
			before: before, step: step.Try, change: given, err: fails(talos.Rejected), want: before,
		},
		"Unreachable": {
			reason: "The call never left.", before: before, step: step.Try, change: given, err: fails(talos.Unreachable), want: before,
		},
		"Ambiguous": {
			reason: "It may have cut the machine off, which is why there is no answer.",
			before: before, step: step.Try, change: given, err: fails(talos.Ambiguous), want: tried,
		},
		"LockLost": {
			reason: "Who has the lock now may be about to send the same, and relies on this.",
			before: before, step: step.Try, change: given, err: errBoom, want: tried,
		},
		"Works": {
			reason: "Others may follow.", before: tried, step: step.Confirm,
			want: ended(v1alpha1.ChangeKept),
		},
		"TakenBack": {
			reason: "The machine never showed whether it works with what it tried.",
			before: tried, step: step.Revert, change: v1alpha1.ChangeRecord{Change: "c2"}, want: v1alpha1.ChangeRecord{At: given.At},
		},
		"NotKept": {
			reason: "A machine that did not take it for good may lose it.",
			before: tried,
			step:   step.Confirm,
			err:    fails(talos.Unreachable),
			want:   tried,
		},
		"WentBack": {
			reason: "Nobody gives it that again unasked.", before: tried, step: step.RecordFailure,
			want: ended(v1alpha1.ChangeReverted),
		},
	}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			a, c := newRecorded(t)
			j, l := newJob(t, nil)
			j.Object = stored(t, c)
			j.Object.Spec.ForProvider.Address = "192.0.2.1"
			j.Clients = fakeClients{t: t, ledger: l, err: tc.err}
			j.Change.Record = tc.change
			if err := a.recordChange(t.Context(), j.Object, tc.before); err != nil {
				t.Fatal(err)
			}
			if err := a.Do(t.Context(), j, grant(tc.step)); !errors.Is(err, tc.err) {
				t.Errorf("Do(...): %v, want %v", err, tc.err)
			}
			got, err := stored(t, c).ChangeRecord()
			if diff := cmp.Diff(tc.want, got); diff != "" || err != nil {
				t.Errorf("\n%s\nrecord: %v, -want, +got:\n%s", tc.reason, err, diff)
			}
		})
	}
}

// TestConfirmRequiresActiveConfig: a machine that has gone back since it was compared works as well, but not with what would be confirmed.
func TestConfirmRequiresActiveConfig(t *testing.T) {
	a, c := newRecorded(t)
	j, l := newJob(t, nil)
	j.Object = stored(t, c)
	j.Object.Spec.ForProvider.Address = "192.0.2.1"
	j.Change.Runs = []byte("what it tried")
	err := a.Do(t.Context(), j, grant(step.Confirm))
	if diff := cmp.Diff([]string{"open 192.0.2.1"}, sent(l)); diff != "" || err == nil {
		t.Errorf("%v, -want, +got:\n%s", err, diff)
	}
	if got, err := stored(t, c).ChangeRecord(); err != nil || got.Outcome != "" {
		t.Errorf("it is written down that it works: %+v, %v", got, err)
	}
}

// oneMachine returns the same machine for every address.
type oneMachine struct {
	Clients
	machine testMachine
}

func (c oneMachine) Session(string) Session { return c.machine }

// TestConfirmIsVerified checks that a change is recorded as kept only if the machine runs it and it was read back from disk.
func TestConfirmIsVerified(t *testing.T) {
	config := []byte("declared")
	open := v1alpha1.ChangeRecord{Change: "c1", Tried: true, Digest: digest(config)}
	with := func(edit func(*v1alpha1.ChangeRecord)) v1alpha1.ChangeRecord { r := open; edit(&r); return r }
	reverted := with(func(r *v1alpha1.ChangeRecord) { r.Outcome = v1alpha1.ChangeReverted })
	upgraded := v1alpha1.ChangeRecord{Change: "image", Talos: "Talos v1.13.9", Outcome: v1alpha1.ChangeKept}
	for name, tc := range map[string]struct {
		before, want v1alpha1.ChangeRecord
		losesConfig  bool
	}{
		"Saved":            {before: open, want: with(func(r *v1alpha1.ChangeRecord) { r.Outcome = v1alpha1.ChangeKept })},
		"AcceptedNotSaved": {before: open, want: open, losesConfig: true},
		"SpecReverted":     {before: with(func(r *v1alpha1.ChangeRecord) { r.Digest = digest([]byte("failed")) })},
		"FailureStays":     {before: reverted, want: reverted},
		"AfterAnUpgrade":   {before: upgraded, want: upgraded},
	} {
		t.Run(name, func(t *testing.T) {
			a, c := newRecorded(t)
			j, l := newJob(t, nil)
			m := newMachine(t, l, nil)
			m.state.Active, m.state.Persistent = config, nil
			m.state.Fault = func(string) (bool, error) { return !tc.losesConfig, nil }
			m.state.HideDiskConfig()
			j.Object, j.Clients, j.Change = stored(t, c), oneMachine{j.Clients, m}, Change{Config: config, Runs: config}
			if err := a.recordChange(t.Context(), j.Object, tc.before); err != nil {
				t.Fatal(err)
			}
			if err := a.Do(t.Context(), j, grant(step.Confirm)); (err != nil) != tc.losesConfig || (m.state.Persistent == nil) != tc.losesConfig {
				t.Errorf("error %v, saved %q", err, m.state.Persistent)
			}
			got, err := stored(t, c).ChangeRecord()
			if diff := cmp.Diff(tc.want, got); diff != "" || err != nil {
				t.Errorf("record: %v, -want, +got:\n%s", err, diff)
			}
		})
	}
}
