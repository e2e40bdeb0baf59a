package controller

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// TestControllersWaitForEveryKind: a controller that is started before a kind that it watches exists fails with all others.
func TestControllersWaitForEveryKind(t *testing.T) {
	scheme, err := NewScheme()
	if err != nil {
		t.Fatalf("NewScheme(): %v", err)
	}
	own := reflect.TypeFor[v1alpha1.TalosMachine]().PkgPath() // And none of the kinds that every group has, as its options of a list.
	var want []string
	for name, of := range scheme.KnownTypes(v1alpha1.SchemeGroupVersion) {
		if of.PkgPath() == own && !strings.HasSuffix(name, "List") && name != v1alpha1.TalosMachineClassKind { // It has no controller.
			want = append(want, name)
		}
	}
	var got []string
	for _, kind := range slices.Concat(groups()[1].kinds, groups()[2].kinds) {
		got = append(got, kind.Kind)
	}
	slices.Sort(want)
	slices.Sort(got)
	got = slices.Compact(got)
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("kinds(): -want, +got:\n%s", diff)
	}
}
