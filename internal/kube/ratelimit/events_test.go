package ratelimit

import (
	"testing"

	"sigs.k8s.io/controller-runtime/pkg/event"
)

// TestSkipInitialList: who is there at the start wakes nobody up, and whatever happens then does.
func TestSkipInitialList(t *testing.T) {
	p := SkipInitialList()
	if p.Create(event.CreateEvent{IsInInitialList: true}) {
		t.Error("what was there at the start wakes others up")
	}
	if !p.Create(event.CreateEvent{}) || !p.Update(event.UpdateEvent{}) || !p.Delete(event.DeleteEvent{}) {
		t.Error("what happens after the start wakes nobody up")
	}
}
