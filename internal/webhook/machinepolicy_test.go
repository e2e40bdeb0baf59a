package webhook

import (
	"fmt"
	"strings"
	"testing"

	kerrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

func merge(format string, args ...any) client.Patch {
	return client.RawPatch(types.MergePatchType, fmt.Appendf(nil, format, args...))
}

// TestMachinePolicy: a site says which machines there may be, and tenants do not.
func TestMachinePolicy(t *testing.T) {
	ns := newNamespace(t)
	before := newMachine(ns, "before", unapproved)
	create(t, before)
	site := &v1alpha1.ClusterProviderConfig{Name: "site"}
	site.Spec.Credentials.Source = "None"
	site.Spec.MachinePolicy = &v1alpha1.MachinePolicy{Addresses: []string{"198.51.100.0/24"}, Ports: []int32{50000}}
	create(t, site)
	known(t, site)
	defer func() {
		if err := api.Delete(t.Context(), site); err != nil {
			t.Error(err)
		}
	}()
	at := func(address string) func(*v1alpha1.TalosMachine) {
		return func(m *v1alpha1.TalosMachine) { m.Spec.ForProvider.Address = address }
	}
	expectAdmitted(t, api.Create(t.Context(), newMachine(ns, "within", at("198.51.100.11"))))
	expectRefusal(
		t,
		api.Create(t.Context(), newMachine(ns, "outside", at("203.0.113.66"))),
		"MachineNotAllowed",
		"203.0.113.66",
		"198.51.100.0/24",
		`ClusterProviderConfig "site"`,
	)
	expectRefusal(t, api.Create(t.Context(), newMachine(ns, "name", at("cp-1.example.org"))), "MachineNotAllowed", "is not an IP address")
	expectAdmitted(t, api.Patch(t.Context(), before.DeepCopy(), merge(`{"spec":{"forProvider":{"node":{"labels":{"a":"b"}}}}}`)))
	move := merge(`{"spec":{"forProvider":{"address":"203.0.113.67"}}}`)

	// Crossplane applies the other resources of a topology, and its status, only after the reason Invalid.
	for manager, wantInvalid := range map[string]bool{compositionManager: true, "kubectl": false} {
		created := api.Create(t.Context(), newMachine(ns, "composed", unapproved, at("203.0.113.68")), client.FieldOwner(manager))
		patched := api.Patch(t.Context(), before.DeepCopy(), move, client.FieldOwner(manager))
		for _, err := range []error{created, patched} {
			if expectRefusal(t, err, "MachineNotAllowed"); kerrors.IsInvalid(err) != wantInvalid {
				t.Errorf("the field manager %s gets the reason %q", manager, kerrors.ReasonForError(err))
			}
		}
	}

	broken := site.DeepCopy()
	broken.Spec.MachinePolicy.Addresses = []string{"198.51.100.0"}
	if err := api.Update(t.Context(), broken); err == nil || !strings.Contains(err.Error(), "cidr") {
		t.Errorf("a range that is none was admitted: %v", err)
	}
}
