package act

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	kerrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/talos"
)

const image = "factory.example.org/metal-installer/1:v1.14.1"

// TestInstallTalos: the installer runs once, and what is written down of it decides whether the machine reboots, and whether it ever gets
// the same again.
func TestInstallTalos(t *testing.T) {
	wanted := v1alpha1.ChangeRecord{Change: image, Talos: "Talos v1.14.1"}
	with := func(change func(r *v1alpha1.ChangeRecord)) v1alpha1.ChangeRecord { r := wanted; change(&r); return r }
	installed := with(func(r *v1alpha1.ChangeRecord) { r.Prepared, r.BootID = true, target.BootID })
	before := v1alpha1.ChangeRecord{Change: "c0", Outcome: v1alpha1.ChangeKept}
	cases := map[string]struct {
		reason    string
		before    v1alpha1.ChangeRecord
		atReboot  bool
		pullFails bool
		err       error
		want      v1alpha1.ChangeRecord
		sent      []string
		fails     string
	}{
		"Installed": {
			reason: "Any reboot boots it.", before: before, want: installed,
			sent: []string{"PullImage " + image, "InstallTalos " + image},
		},
		"WithReboot": {
			reason: "It only has the image, so that a reboot for something else boots what it ran.", before: before, atReboot: true,
			want: with(func(r *v1alpha1.ChangeRecord) { r.Prepared = true }), sent: []string{"PullImage " + image},
		},
		"NoImage": {
			reason: "The registry may have it later.", before: before, pullFails: true,
			want: before, sent: []string{"PullImage " + image, "PullImage " + image}, fails: "cannot pull image " + image,
		},
		"Refused": {
			reason: "The installer would refuse it again.", before: before, err: &talos.Error{Class: talos.Rejected, Err: errBoom},
			want: with(func(r *v1alpha1.ChangeRecord) {
				r.Outcome, r.Why = v1alpha1.ChangeReverted, "boom"
			}),
			sent: []string{"PullImage " + image, "InstallTalos " + image},
		},
		"Cut": {
			reason: "It may be installed, and a second time would leave nothing to go back to.", before: before,
			err:  &talos.Error{Class: talos.Ambiguous, Err: errBoom},
			want: with(func(r *v1alpha1.ChangeRecord) { r.BootID = target.BootID }),
			sent: []string{"PullImage " + image, "InstallTalos " + image},
		},
		"NotBegun": {
			reason: "The machine was busy, and can be asked again.", before: before, err: &talos.Error{Class: talos.NotReady, Err: errBoom},
			want: wanted, sent: []string{"PullImage " + image, "InstallTalos " + image}, fails: "cannot install",
		},
		"CutInAnEarlierBoot": {
			reason: "If it comes back as it was once more, it does not work with it.",
			before: with(func(r *v1alpha1.ChangeRecord) { r.BootID = "boot-0" }),
			want: with(func(r *v1alpha1.ChangeRecord) {
				r.Prepared, r.BootID, r.Again = true, target.BootID, true
			}),
			sent: []string{"PullImage " + image, "InstallTalos " + image},
		},
		"Postponed": {
			reason: "It is installed already, and gets its time for a drain again.",
			before: with(func(r *v1alpha1.ChangeRecord) {
				r.Prepared, r.BootID, r.Outcome = true, target.BootID, v1alpha1.ChangePostponed
			}),
			want: installed,
		},
	}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			a, c := newRecorded(t)
			j, l := newJob(t, nil)
			j.Object = stored(t, c)
			j.Change = Change{Talos: Upgrade{Image: image, WithReboot: tc.atReboot}, Record: wanted}
			if err := a.recordChange(t.Context(), j.Object, tc.before); err != nil {
				t.Fatal(err)
			}
			m := newMachine(t, l, tc.err)
			m.state.PullFails = tc.pullFails
			var failed error
			for range 3 { // The image, the installation, and how it ended.
				failed = errors.Join(failed, a.installTalos(t.Context(), j, grant(step.InstallTalos), target, m))
				a.background.calls.Wait()
			}
			if (failed != nil) != (tc.fails != "") || (failed != nil && !strings.Contains(failed.Error(), tc.fails)) {
				t.Errorf("\n%s\nerror: %v, want %q", tc.reason, failed, tc.fails)
			}
			got, err := stored(t, c).ChangeRecord()
			if diff := cmp.Diff(tc.want, got, cmpopts.IgnoreFields(got, "At")); diff != "" || err != nil {
				t.Errorf("\n%s\nrecord: %v, -want, +got:\n%s", tc.reason, err, diff)
			}
			if diff := cmp.Diff(tc.sent, sent(l)); diff != "" {
				t.Errorf("\n%s\nsent: -want, +got:\n%s", tc.reason, diff)
			}
		})
	}
}

// TestInstallResultSurvivesWriteConflict: how an installation ended is not forgotten if somebody else wrote the object before it could be written down.
func TestInstallResultSurvivesWriteConflict(t *testing.T) {
	a, c := newRecorded(t)
	j, l := newJob(t, nil)
	j.Object = stored(t, c)
	j.Change = Change{Talos: Upgrade{Image: image}, Record: v1alpha1.ChangeRecord{Change: image}}
	m := newMachine(t, l, nil)
	install := func() error {
		defer a.background.calls.Wait()
		return a.installTalos(t.Context(), j, grant(step.InstallTalos), target, m)
	}
	if err := errors.Join(install(), install()); err != nil { // The image, and the installation.
		t.Fatal(err)
	}
	other := stored(t, c)
	other.SetLabels(map[string]string{"team": "storage"})
	if err := c.Update(t.Context(), other); err != nil {
		t.Fatal(err)
	}
	if err := install(); !kerrors.IsConflict(err) {
		t.Fatalf("it is written over what somebody else wrote: %v", err)
	}
	j.Object = stored(t, c)
	if err := install(); err != nil {
		t.Fatal(err)
	}
	if r, err := stored(t, c).ChangeRecord(); err != nil || !r.Prepared {
		t.Errorf("it is not known to be installed: %+v, %v", r, err)
	}
	if diff := cmp.Diff([]string{"PullImage " + image, "InstallTalos " + image}, sent(l)); diff != "" {
		t.Errorf("sent: -want, +got:\n%s", diff)
	}
}

// TestUpgradeWithReboot: that the machine was told to boot another version is written down before it is told.
func TestUpgradeWithReboot(t *testing.T) {
	ready := v1alpha1.ChangeRecord{Change: image, Talos: "Talos v1.13.9", Prepared: true}
	told := ready
	told.BootID = target.BootID
	cases := map[string]struct {
		reason string
		err    error
		boots  int
		want   v1alpha1.ChangeRecord
		sent   []string
	}{
		"Told": {reason: "Another boot than this one shows how it went.", want: told, sent: []string{"UpgradeTalos " + image}},
		"Refused": {
			reason: "It boots what it ran.",
			err:    &talos.Error{Class: talos.Other, Err: errBoom},
			want:   ready,
			sent:   []string{"UpgradeTalos " + image},
		},
		"Ambiguous": {
			reason: "It may be on its way.",
			err:    &talos.Error{Class: talos.Ambiguous, Err: errBoom},
			want:   told,
			sent:   []string{"UpgradeTalos " + image},
		},
		"Rebooted": {reason: "It is decided anew what it needs.", boots: 1, want: told},
	}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			a, c := newRecorded(t)
			j, l := newJob(t, nil)
			j.Object = stored(t, c)
			j.Change = Change{Talos: Upgrade{Image: image, WithReboot: true}}
			if err := a.recordChange(t.Context(), j.Object, ready); err != nil {
				t.Fatal(err)
			}
			reconcile, end := context.WithCancel(t.Context())
			m := outlastingMachine{newMachine(t, l, tc.err), end}
			m.state.Boots = tc.boots
			err := a.upgradeTalos(reconcile, j, grant(step.UpgradeTalos), target, m)
			a.background.calls.Wait()
			if end(); tc.err != nil { // The next reconcile reports the failure.
				err = a.upgradeTalos(t.Context(), j, grant(step.UpgradeTalos), target, m)
			}
			if (err != nil) != (name != "Told") {
				t.Errorf("%s: %v", tc.reason, err)
			}
			got, err := stored(t, c).ChangeRecord()
			if diff := cmp.Diff(tc.want, got); diff != "" || err != nil {
				t.Errorf("\n%s\nrecord: %v, -want, +got:\n%s", tc.reason, err, diff)
			}
			if diff := cmp.Diff(tc.sent, sent(l)); diff != "" {
				t.Errorf("\n%s\nsent: -want, +got:\n%s", tc.reason, diff)
			}
		})
	}
}

// TestNoRecordWithoutCapacity checks that an installation that cannot start is not taken for one that was interrupted.
func TestNoRecordWithoutCapacity(t *testing.T) {
	a, c := newRecorded(t)
	j, l := newJob(t, nil)
	j.Object = stored(t, c)
	j.Change = Change{Talos: Upgrade{Image: image}, Record: v1alpha1.ChangeRecord{Change: image}}
	m := newMachine(t, l, nil)
	if err := a.installTalos(t.Context(), j, grant(step.InstallTalos), target, m); err != nil { // The pull.
		t.Fatal(err)
	}
	a.background.calls.Wait()
	for key := "other"; a.background.reserve(Owner{}, key); {
		key += "x"
	}
	err := a.installTalos(t.Context(), j, grant(step.InstallTalos), target, m)
	if r, _ := stored(t, c).ChangeRecord(); !errors.As(err, new(Blocked)) || r.BootID != "" {
		t.Errorf("got the error %v and the record %+v, want a wait without a record", err, r)
	}
}
