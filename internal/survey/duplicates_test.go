package survey

import (
	"testing"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	"github.com/google/go-cmp/cmp"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

func TestBlockingDuplicateClaims(t *testing.T) {
	type changes = []func(*v1alpha1.TalosMachine)
	elsewhere := inNamespace("elsewhere")
	sameAddress := func(m *v1alpha1.TalosMachine) { m.Spec.ForProvider.Address = "addr-cp-1" }
	sameUUID := func(m *v1alpha1.TalosMachine) { m.Spec.ForProvider.UUID = "uuid-cp-1" }
	observed := func(m *v1alpha1.TalosMachine) { m.Status.AtProvider.UUID = "uuid-cp-1" }
	annotated := func(m *v1alpha1.TalosMachine) {
		m.Spec.ForProvider.UUID = ""
		meta.SetExternalName(m, "uuid-cp-1")
	}
	deleting := func(m *v1alpha1.TalosMachine) {
		m.SetFinalizers([]string{"example.org/keep"})
		m.SetDeletionTimestamp(ptr.To(metav1.Unix(1, 0)))
	}
	for name, tc := range map[string]struct {
		mine, other changes
		want        bool
	}{
		"ApprovedElsewhere":           {other: changes{elsewhere, sameAddress}, want: true},
		"ApprovedUUIDElsewhere":       {other: changes{elsewhere, sameUUID}, want: true},
		"ObservedUUIDElsewhere":       {other: changes{elsewhere, annotated, observed}, want: true},
		"ExternalName":                {other: changes{annotated}, want: true},
		"ExternalNameElsewhere":       {other: changes{elsewhere, annotated}},
		"Unapproved":                  {other: changes{unapproved, sameUUID}},
		"UnapprovedElsewhere":         {other: changes{elsewhere, unapproved, sameAddress}},
		"UnapprovedAndDeleting":       {other: changes{elsewhere, unapproved, sameAddress, deleting}},
		"BothUnapproved":              {mine: changes{unapproved}, other: changes{unapproved, sameAddress}, want: true},
		"BothUnapprovedElsewhere":     {mine: changes{unapproved}, other: changes{elsewhere, unapproved, sameAddress}},
		"ApprovedBlocksTheUnapproved": {mine: changes{unapproved}, other: changes{elsewhere, sameAddress}, want: true},
	} {
		t.Run(name, func(t *testing.T) {
			mine, other := machineObject("cp-1", tc.mine...), machineObject("other", tc.other...)
			s, _ := surveyor(t, closed{}, cluster(), mine, other)
			f, err := s.Objects(t.Context(), home)
			if err != nil {
				t.Fatal(err)
			}
			m, _ := f.Machine("uid-cp-1")
			twins, err := indexed(t, other).CachedDuplicates(t.Context(), mine)
			if err != nil {
				t.Fatal(err)
			}
			if diff := cmp.Diff([]bool{tc.want, tc.want}, []bool{len(m.SameMachine) > 0, len(twins) > 0}); diff != "" {
				t.Errorf("blocked in a survey and at admission: -want, +got:\n%s", diff)
			}
		})
	}
}
