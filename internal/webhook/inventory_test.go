package webhook

import (
	"testing"

	rbacv1 "k8s.io/api/rbac/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

func newInventory(ns string, machines ...v1alpha1.InventoryMachine) *v1alpha1.TalosInventory {
	return &v1alpha1.TalosInventory{
		APIVersion: v1alpha1.SchemeGroupVersion.String(), Kind: v1alpha1.TalosInventoryKind,
		Namespace: ns, Name: "rack", Spec: v1alpha1.TalosInventorySpec{Machines: machines},
	}
}

// mayStock lets a user write inventories, which the role of tenants does not.
func mayStock(t *testing.T, user, ns string) {
	t.Helper()
	role := &rbacv1.ClusterRole{
		GenerateName: "stock-",
		Rules:        []rbacv1.PolicyRule{{APIGroups: []string{v1alpha1.Group}, Resources: []string{"talosinventories"}, Verbs: []string{"*"}}},
	}
	create(t, role)
	bind(t, user, ns, role)
}

// TestApprovalInInventories: a pool takes what is approved there, so it takes the right to approve machines, and no right to write
// inventories is enough.
func TestApprovalInInventories(t *testing.T) {
	ns := newNamespace(t)
	can, cannot := as(t, approver, ns), as(t, tenant, ns)
	mayStock(t, tenant, ns)
	refused := []string{"MayNotApprove", "the verb approve on talosmachines.ichor.maesh.dev", ns, `"tenant"`}
	waiting := v1alpha1.InventoryMachine{Name: "m-1", Address: "192.0.2.51"}
	approved := v1alpha1.InventoryMachine{Name: "m-2", Address: "192.0.2.52", Approved: true}

	expectRefusal(t, cannot.Create(t.Context(), newInventory(ns, waiting, approved)), append(refused, "m-2")...)
	expectAdmitted(t, cannot.Create(t.Context(), newInventory(ns, waiting)))
	expectAdmitted(
		t,
		can.Patch(
			t.Context(),
			newInventory(ns),
			merge(`{"spec":{"machines":[{"name":"m-1","address":"192.0.2.51"},{"name":"m-2","address":"192.0.2.52","approved":true}]}}`),
		),
	)
	cases := []struct {
		name, machines string
		refused        bool
	}{
		{
			name:     "Approve",
			machines: `{"name":"m-1","address":"192.0.2.51","approved":true},{"name":"m-2","address":"192.0.2.52","approved":true}`,
			refused:  true,
		},
		{name: "Move", machines: `{"name":"m-2","address":"192.0.2.66","approved":true}`, refused: true},
		{
			name:     "Pin",
			machines: `{"name":"m-2","address":"192.0.2.52","approved":true,"uuid":"4c4c4544-0044-4a10-8030-b9c04f303799"}`,
			refused:  true,
		},
		{name: "Rename", machines: `{"name":"m-3","address":"192.0.2.52","approved":true}`, refused: true},
		{name: "Label", machines: `{"name":"m-2","address":"192.0.2.52","approved":true,"labels":{"a":"b"}}`},
		{name: "MoveUnapproved", machines: `{"name":"m-1","address":"192.0.2.66"},{"name":"m-2","address":"192.0.2.52","approved":true}`},
		{name: "TakeBackAndMove", machines: `{"name":"m-2","address":"192.0.2.66"}`},
	}
	for _, tc := range cases {
		t.Run(tc.name, func(t *testing.T) {
			patch := merge(`{"spec":{"machines":[%s]}}`, tc.machines)
			err := cannot.Patch(t.Context(), newInventory(ns), patch, client.DryRunAll)
			if !tc.refused {
				expectAdmitted(t, err)
				return
			}
			expectRefusal(t, err, refused...)
			expectAdmitted(t, can.Patch(t.Context(), newInventory(ns), patch, client.DryRunAll))
		})
	}
	t.Run("Composed", func(t *testing.T) { // A tenant's own Composition is carried out by Crossplane, which may do everything.
		u := newTopology(t, topology.KindTopology, ns, "composed", nil)
		u.SetGroupVersionKind(v1alpha1.TalosInventoryGroupVersionKind)
		u.Object["spec"] = map[string]any{"machines": []any{listed("m-9", "192.0.2.59", true)}}
		expectRefusal(t, apply(t, as(t, crossplane, ns), "apiextensions.crossplane.io/composed/0123", u), "ApprovalComposed")
	})
}

// TestTenantScales: who may approve nothing raises the number of a pool, and has a machine of the inventory that way and no other one.
func TestTenantScales(t *testing.T) {
	const manager = "apiextensions.crossplane.io/composed/0123"
	ns := newNamespace(t)
	core, cannot := as(t, crossplane, ns), as(t, tenant, ns)
	o := newTopology(t, topology.KindTopology, ns, "scaled", listed("cp-1", "192.0.2.11", false))
	pool := map[string]any{
		"name":     "a",
		"replicas": int64(0),
		"install":  map[string]any{"disk": "/dev/sda"},
		"from":     map[string]any{"inventory": "rack"},
	}
	if err := unstructured.SetNestedSlice(o.Object, []any{pool}, "spec", "pools"); err != nil {
		t.Fatal(err)
	}
	expectAdmitted(t, cannot.Create(t.Context(), o.DeepCopy()))
	expectAdmitted(
		t,
		cannot.Patch(
			t.Context(),
			o.DeepCopy(),
			merge(`{"spec":{"pools":[{"name":"a","replicas":1,"install":{"disk":"/dev/sda"},"from":{"inventory":"rack"}}]}}`),
		),
	)

	taken := composedMachine(ns, "scaled-a-m-2", "192.0.2.71", true, topology.SchemeGroupVersion.String(), topology.KindTopology)
	expectAdmitted(t, apply(t, core, manager, taken))
	known(t, newMachine(ns, "scaled-a-m-2"))
	expectRefusal(t, cannot.Patch(t.Context(), taken.DeepCopy(), merge(`{"spec":{"forProvider":{"address":"192.0.2.66"}}}`)), "MayNotApprove")
	second := composedMachine(ns, "other-a-m-2", "192.0.2.71", true, topology.SchemeGroupVersion.String(), topology.KindTopology)
	expectRefusal(t, apply(t, core, manager, second), "is already used by TalosMachine "+ns+"/scaled-a-m-2")
}
