package planner

import (
	"cmp"
	"slices"
	"time"
)

// sortForRemoval sorts the machines of a group so that removing the first ones leaves the others spread over their failure domains.
func sortForRemoval(all []*Instance) {
	crowding, kept := map[*Instance]int{}, map[string]int{}
	compare := func(a, b *Instance) int { return cmp.Or(compareState(a, b), crowding[b]-crowding[a], compareAge(a, b)) }
	slices.SortFunc(all, compare)
	for _, m := range slices.Backward(all) {
		crowding[m] = kept[m.FailureDomain]
		if m.FailureDomain != "" {
			kept[m.FailureDomain]++
		}
	}
	slices.SortFunc(all, compare)
}

// compareState sorts outdated machines first. Within those and the others, machines that have the allow-delete annotation, have not
// joined or are not ready come first, and protected machines last. The annotation keeps the choice stable once a removal is starting,
// unless the provider finds local data. The next machine is then checked, until one has none or all are known.
func compareState(a, b *Instance) int {
	return cmp.Or(TrueFirst(a.Outdated, b.Outdated), TrueFirst(a.Machine == nil, b.Machine == nil),
		TrueFirst(!a.isProtected() || a.isAllowed(), !b.isProtected() || b.isAllowed()), cmp.Compare(a.dataRank(), b.dataRank()),
		TrueFirst(a.isAllowed(), b.isAllowed()), TrueFirst(!a.HasJoined(), !b.HasJoined()), TrueFirst(!a.isReady(), !b.isReady()))
}

// dataRank ignores the expendable data of an outdated machine, because each of them is removed eventually.
func (m *Instance) dataRank() LocalData {
	if rank := m.Machine.dataRank(); rank != ExpendableData || !m.Outdated {
		return rank
	}
	return NoData
}

// compareAge sorts the oldest of the outdated machines first, and the newest of the others.
func compareAge(a, b *Instance) int {
	age := cmp.Or(a.created().Compare(b.created()), cmp.Compare(len(a.Name), len(b.Name)), byName(a, b))
	if a.Outdated {
		return age
	}
	return -age
}

// created prefers the time of the VM, because a TalosMachine is created again after a canceled removal.
func (m *Instance) created() time.Time {
	if m.VM == nil {
		return m.Machine.Created
	}
	return m.VM.Created
}
