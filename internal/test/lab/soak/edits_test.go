package soak

import (
	"testing"
	"time"
)

func TestCheckDeletion(t *testing.T) {
	start := time.Unix(1000, 0)
	a, b := Member{Name: "a", Group: Listed, IsReady: true}, Member{Name: "b", Group: Listed}
	replacement := Member{Name: "c", Group: Listed, Created: start.Add(4 * time.Second)}
	for name, tc := range map[string]struct {
		edit    Spec
		before  []Member
		after   time.Duration
		isValid bool
	}{
		"Named":                 {Spec{Listed: 2, Removal: "a"}, []Member{a, b}, 5 * time.Second, true},
		"Surplus":               {Spec{Listed: 1}, []Member{a, b}, 5 * time.Second, true},
		"BeforeTheEdit":         {Spec{Listed: 1}, []Member{a, b}, time.Second, false},
		"RightAfterTheRevert":   {Spec{Listed: 1}, []Member{a, b}, 11 * time.Second, true},
		"AfterTheRevert":        {Spec{Listed: 1}, []Member{a, b}, 14 * time.Second, false},
		"ReplacedAndReverted":   {Spec{Listed: 2, Removal: "a"}, []Member{a, b, replacement}, 14 * time.Second, false},
		"AnotherMachineIsNamed": {Spec{Listed: 1, Removal: "b"}, []Member{a, b}, 5 * time.Second, false},
		"AnotherMachineIsGoing": {Spec{Listed: 1}, []Member{a, {Name: "b", Group: Listed, IsDeleted: true}}, 5 * time.Second, false},
		"SurplusInAnotherGroup": {Spec{Listed: 1}, []Member{a, {Name: "b", Group: VMs}}, 5 * time.Second, false},
	} {
		h := &History{}
		h.Commit(FirstSpec, start)
		h.Commit(tc.edit, start.Add(2*time.Second))
		h.Commit(h.Next(Edit{Kind: Revert}, nil), start.Add(10*time.Second))
		if err := h.CheckDeletion(a, tc.before, start.Add(tc.after)); (err == nil) != tc.isValid {
			t.Errorf("%s: got the error %v", name, err)
		}
	}
}
