package planner

import (
	"cmp"
	"time"
)

// compareRemoval sorts outdated machines first, oldest first. The others follow, newest first. Within both, machines that have the
// allow-delete annotation, have not joined or are not ready come first, and protected machines last. The annotation keeps the choice
// stable once a removal is starting.
func compareRemoval(a, b *Instance) int {
	age := cmp.Or(a.created().Compare(b.created()), cmp.Compare(len(a.Name), len(b.Name)), byName(a, b))
	if !a.Outdated {
		age = -age
	}
	return cmp.Or(TrueFirst(a.Outdated, b.Outdated), TrueFirst(a.Machine == nil, b.Machine == nil), TrueFirst(a.isAllowed(), b.isAllowed()),
		TrueFirst(!a.isProtected(), !b.isProtected()), TrueFirst(!a.HasJoined(), !b.HasJoined()), TrueFirst(!a.isReady(), !b.isReady()), age)
}

func (m *Instance) created() time.Time {
	if m.Machine == nil {
		return time.Time{}
	}
	return m.Machine.Created
}
