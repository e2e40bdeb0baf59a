package act

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// TestFetchImages: a machine that cannot get one image does not count as ready for what needs it, and is asked again later.
func TestFetchImages(t *testing.T) {
	a, _ := newRecorded(t)
	l := &ledger{}
	m := newMachine(t, l, nil)
	m.state.PullFails = true
	images := Images{For: "Kubernetes v1.36.1", Pods: []string{"api"}, System: []string{"kubelet"}}
	fetch := func() (bool, error) {
		done, err := a.FetchImages(t.Context(), target, oneMachine{machine: m}, "", images)
		a.background.calls.Wait()
		return done, err
	}
	if done, err := fetch(); done || err != nil {
		t.Fatalf("begun: %t, %v", done, err)
	}
	if done, err := fetch(); done || err == nil || !strings.Contains(err.Error(), "Check that the registry has the image") {
		t.Fatalf("the registry has no such image: %t, %v", done, err)
	}
	m.state.PullFails, l.calls = false, nil
	if done, err := fetch(); done || err != nil {
		t.Fatalf("begun again: %t, %v", done, err)
	}
	other := images
	other.For = "Kubernetes v1.36.2"
	if done, err := a.FetchImages(
		t.Context(),
		Target{ID: target.ID, Name: target.Name, UUID: "another"},
		oneMachine{machine: m},
		"",
		other,
	); done ||
		err == nil {
		t.Errorf("another machine answers, and other images are wanted: %t, %v", done, err)
	}
	if done, err := fetch(); !done || err != nil {
		t.Fatalf("it has them all: %t, %v", done, err)
	}
	if got := sent(l); len(got) != 2 || !strings.Contains(cmp.Diff(nil, got), "PullImage kubelet") {
		t.Errorf("sent: %q", got)
	}
}
