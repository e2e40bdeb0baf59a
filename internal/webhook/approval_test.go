package webhook

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	authorizationv1 "k8s.io/api/authorization/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	kerrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// Who writes in these tests. Crossplane may do everything, and so may the administrator that the tests are.
const (
	tenant     = "tenant"
	approver   = "approver"
	crossplane = "crossplane"
)

// as is a client of a user with one of the roles that people are offered, in one namespace.
func as(t *testing.T, user, namespace string) client.Client {
	t.Helper()
	if user == crossplane {
		role := &rbacv1.ClusterRole{}
		if err := api.Get(t.Context(), client.ObjectKey{Name: "cluster-admin"}, role); err != nil {
			t.Fatal(err)
		}
		return bind(t, user, namespace, role)
	}
	return bind(t, user, namespace, shippedRole(t, user))
}

// shippedRole creates a ClusterRole from cluster/rbac.
func shippedRole(t *testing.T, name string) *rbacv1.ClusterRole {
	t.Helper()
	role := &rbacv1.ClusterRole{}
	raw, err := os.ReadFile(filepath.Join("..", "..", "cluster", "rbac", name+".yaml"))
	if err != nil {
		t.Fatal(err)
	}
	if err := yaml.UnmarshalStrict(raw, role); err != nil {
		t.Fatal(err)
	}
	if err := client.IgnoreAlreadyExists(api.Create(t.Context(), role)); err != nil {
		t.Fatal(err)
	}
	return role
}

// bind grants a role in a namespace or, if namespace is empty, in all namespaces. It waits for the role, and returns a client of the user.
func bind(t *testing.T, user, namespace string, role *rbacv1.ClusterRole) client.Client {
	t.Helper()
	name := metav1.ObjectMeta{Namespace: namespace, GenerateName: user + "-"}
	subjects := []rbacv1.Subject{{APIGroup: rbacv1.GroupName, Kind: rbacv1.UserKind, Name: user}}
	ref := rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: "ClusterRole", Name: role.Name}
	if namespace == "" {
		create(t, &rbacv1.ClusterRoleBinding{ObjectMeta: name, Subjects: subjects, RoleRef: ref})
	} else {
		create(t, &rbacv1.RoleBinding{ObjectMeta: name, Subjects: subjects, RoleRef: ref})
	}
	rule := role.Rules[0]
	err := wait.PollUntilContextTimeout(t.Context(), pollInterval, patience, true, func(ctx context.Context) (bool, error) {
		review := &authorizationv1.SubjectAccessReview{Spec: authorizationv1.SubjectAccessReviewSpec{
			User: user,
			ResourceAttributes: &authorizationv1.ResourceAttributes{
				Namespace: namespace, Group: rule.APIGroups[0], Resource: rule.Resources[0], Verb: rule.Verbs[0],
			},
		}}
		err := api.Create(ctx, review)
		return review.Status.Allowed, err
	})
	if err != nil {
		t.Fatalf("the role %s is not in effect for %s: %v", role.Name, user, err)
	}
	config := rest.CopyConfig(hook.config)
	config.Impersonate = rest.ImpersonationConfig{UserName: user}
	c, err := client.New(config, client.Options{Scheme: hook.scheme})
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// TestApprovalRequiresPermission: who may create and edit machines may not have them given the keys of a cluster.
func TestApprovalRequiresPermission(t *testing.T) {
	ns := newNamespace(t)
	can, cannot := as(t, approver, ns), as(t, tenant, ns)
	refused := []string{"MayNotApprove", "the verb approve on talosmachines.ichor.maesh.dev", ns, `"tenant"`}

	approved := newMachine(ns, "approved")
	expectRefusal(t, cannot.Create(t.Context(), approved.DeepCopy()), append(refused, "Omit approved")...)
	create(t, approved)
	waiting := newMachine(ns, "waiting", unapproved)
	expectAdmitted(t, cannot.Create(t.Context(), waiting))

	cases := []struct {
		name, patch string
		of          *v1alpha1.TalosMachine
		refused     bool
	}{
		{name: "Approve", of: waiting, patch: `{"spec":{"forProvider":{"approved":true}}}`, refused: true},
		{name: "MoveUnapproved", of: waiting, patch: `{"spec":{"forProvider":{"address":"192.0.2.99"}}}`},
		{name: "ApproveAndMove", of: waiting, patch: `{"spec":{"forProvider":{"approved":true,"address":"192.0.2.98"}}}`, refused: true},
		{name: "Move", of: approved, patch: `{"spec":{"forProvider":{"address":"192.0.2.97"}}}`, refused: true},
		{
			name:    "MovePort",
			of:      approved,
			patch:   fmt.Sprintf(`{"spec":{"forProvider":{"address":"%s:50001"}}}`, approved.Spec.ForProvider.Address),
			refused: true,
		},
		{name: "UUID", of: approved, patch: `{"spec":{"forProvider":{"uuid":"4c4c4544-0044-4a10-8030-b9c04f303799"}}}`, refused: true},
		{
			name:    "Fingerprint",
			of:      approved,
			patch:   `{"spec":{"forProvider":{"maintenanceFingerprint":"AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA="}}}`,
			refused: true,
		},
		{name: "MaintenanceAddress", of: approved, patch: `{"spec":{"forProvider":{"maintenanceAddress":"192.0.2.95"}}}`, refused: true},
		{name: "HardwareAddress", of: approved, patch: `{"spec":{"forProvider":{"hardwareAddress":"00:00:5e:00:53:01"}}}`, refused: true},
		{name: "MaintenanceAddressOfUnapproved", of: waiting, patch: `{"spec":{"forProvider":{"maintenanceAddress":"192.0.2.95"}}}`},
		{name: "Site", of: approved, patch: `{"spec":{"forProvider":{"site":"other"}}}`, refused: true},
		{name: "Label", of: approved, patch: `{"metadata":{"labels":{"a":"b"}}}`},
		{name: "NodeLabel", of: approved, patch: `{"spec":{"forProvider":{"node":{"labels":{"a":"b"}}}}}`},
	}
	for _, tc := range cases {
		t.Run(tc.name, func(t *testing.T) {
			err := cannot.Patch(t.Context(), tc.of.DeepCopy(), merge("%s", tc.patch), client.DryRunAll)
			if !tc.refused {
				expectAdmitted(t, err)
				return
			}
			expectRefusal(t, err, refused...)
			expectAdmitted(t, can.Patch(t.Context(), tc.of.DeepCopy(), merge("%s", tc.patch), client.DryRunAll))
		})
	}
	t.Run("Again", func(t *testing.T) { // Another object of the same name was not approved.
		o := newMachine(ns, "again", func(m *v1alpha1.TalosMachine) {
			m.Annotations = map[string]string{v1alpha1.AnnotationAllowDelete: "true"}
		})
		o.Spec.ForProvider.Role = v1alpha1.RoleWorker
		create(t, o)
		again := newMachine(ns, "again")
		expectAdmitted(t, cannot.Delete(t.Context(), o))
		expectRefusal(t, cannot.Create(t.Context(), again), refused...)
	})
	t.Run("StatusSubresource", func(t *testing.T) {
		admin := approved.DeepCopy()
		if err := api.SubResource("status").Patch(t.Context(), admin, merge(`{"spec":{"forProvider":{"address":"192.0.2.96"}}}`)); err != nil {
			t.Fatal(err)
		}
		if admin.Spec.ForProvider.Address != approved.Spec.ForProvider.Address {
			t.Errorf("the status leads to another address: %s", admin.Spec.ForProvider.Address)
		}
	})
}

func TestOnlyApproversSelectWhatIsScanned(t *testing.T) {
	ns := newNamespace(t)
	editor := &rbacv1.ClusterRole{Name: ns, Rules: []rbacv1.PolicyRule{
		{APIGroups: []string{v1alpha1.Group}, Resources: []string{"talosinventories"}, Verbs: []string{"create", "patch"}},
	}}
	create(t, editor)
	can, cannot := as(t, approver, ns), bind(t, tenant, ns, editor)
	o := &v1alpha1.TalosInventory{Namespace: ns, Name: "rack", Spec: v1alpha1.TalosInventorySpec{Ranges: []string{"192.0.2.0/25"}}}
	expectRefusal(t, cannot.Create(t.Context(), o.DeepCopy()), "MayNotApprove", "spec.ranges")
	expectAdmitted(t, can.Create(t.Context(), o))
	patch := func(c client.Client, spec string) error {
		return c.Patch(t.Context(), o.DeepCopy(), merge(`{"spec":%s}`, spec), client.DryRunAll)
	}
	expectRefusal(t, patch(cannot, `{"ranges":["192.0.2.0/24"]}`), "MayNotApprove", "spec.ranges")
	expectRefusal(t, patch(cannot, `{"site":"other"}`), "MayNotApprove", "spec.site")
	expectAdmitted(t, patch(cannot, `{"ranges":null}`))
	expectAdmitted(t, patch(can, `{"ranges":["192.0.2.0/23","2001:db8::/119"]}`))
	expectRefusal(t, patch(can, `{"ranges":["2001:db8::/64"]}`), "at most 1,024 addresses")
	expectRefusal(t, patch(can, `{"ranges":["192.0.2.1-192.0.2.9"]}`), "must be a CIDR")
}

// TestResolvedReferenceNeedsNoApproval: the provider writes the cluster that a selector found, and may not approve.
func TestResolvedReferenceNeedsNoApproval(t *testing.T) {
	ns := newNamespace(t)
	m := newMachine(ns, "selecting", func(m *v1alpha1.TalosMachine) {
		m.Spec.ForProvider.ClusterRef, m.Spec.ForProvider.ClusterSelector = nil, &xpv2.Selector{MatchLabels: map[string]string{"a": "b"}}
	})
	create(t, m)
	expectAdmitted(t, as(t, tenant, ns).Patch(t.Context(), m, merge(`{"spec":{"forProvider":{"clusterRef":{"name":"prod"}}}}`)))
}

// newTopology is a topology of one machine, or a claim.
func newTopology(t *testing.T, kind, namespace, name string, m map[string]any) *unstructured.Unstructured {
	t.Helper()
	spec := map[string]any{
		"endpoint": "https://192.0.2.10:6443",
		"versions": map[string]any{"talos": "v1.13.9", "kubernetes": "v1.35.4"},
		"controlPlanes": map[string]any{
			"count": int64(1), "install": map[string]any{"disk": "/dev/sda"}, "machines": []any{m},
		},
	}
	u := &unstructured.Unstructured{Object: map[string]any{"spec": spec}}
	u.SetGroupVersionKind(topology.SchemeGroupVersion.WithKind(kind))
	u.SetName(name)
	if kind == topology.KindLegacyTopology {
		spec["claimRef"] = map[string]any{
			"apiVersion": topology.SchemeGroupVersion.String(),
			"kind":       topology.KindClaim,
			"namespace":  namespace,
			"name":       name,
		}
	} else {
		u.SetNamespace(namespace)
	}
	return u
}

func listed(name, address string, approved bool) map[string]any {
	m := map[string]any{"name": name, "address": address}
	if approved {
		m["approved"] = true
	}
	return m
}

// TestApprovalInTopologies: it needs the same right where machines are listed.
func TestApprovalInTopologies(t *testing.T) {
	for _, kind := range []string{topology.KindTopology, topology.KindClaim} {
		t.Run(kind, func(t *testing.T) {
			ns := newNamespace(t)
			can, cannot := as(t, approver, ns), as(t, tenant, ns)
			refused := []string{"MayNotApprove", "the verb approve on talosmachines.ichor.maesh.dev", ns, `"tenant"`}
			expectRefusal(
				t,
				cannot.Create(t.Context(), newTopology(t, kind, ns, "mine", listed("cp-1", "192.0.2.11", true))),
				append(refused, "Omit approved")...)
			o := newTopology(t, kind, ns, "mine", listed("cp-1", "192.0.2.11", false))
			expectAdmitted(t, cannot.Create(t.Context(), o))
			expectRefusal(t, cannot.Patch(t.Context(), o.DeepCopy(), merge(`{"spec":{"site":"other"}}`)), "MayNotApprove", "spec.site")
			machines := func(m ...map[string]any) client.Patch {
				raw, err := json.Marshal(m)
				if err != nil {
					t.Fatal(err)
				}
				return merge(`{"spec":{"controlPlanes":{"machines":%s}}}`, raw)
			}
			expectRefusal(t, cannot.Patch(t.Context(), o.DeepCopy(), machines(listed("cp-1", "192.0.2.11", true))), refused...)
			expectAdmitted(t, can.Patch(t.Context(), o.DeepCopy(), machines(listed("cp-1", "192.0.2.11", true))))
			expectRefusal(
				t,
				cannot.Patch(t.Context(), o.DeepCopy(), machines(listed("cp-1", "192.0.2.66", true))),
				append(refused, "The existing approval only covers the old values")...)
			expectRefusal(
				t,
				cannot.Patch(t.Context(), o.DeepCopy(), machines(listed("cp-1", "192.0.2.11", true), listed("cp-2", "192.0.2.66", true))),
				refused...)
			expectAdmitted(
				t,
				cannot.Patch(t.Context(), o.DeepCopy(), machines(listed("cp-1", "192.0.2.11", true), listed("cp-2", "192.0.2.66", false))),
			)
			for field, value := range map[string]string{"maintenanceAddress": "192.0.2.95", "hardwareAddress": "00:00:5e:00:53:01"} {
				m := listed("cp-1", "192.0.2.11", true)
				m[field] = value
				expectRefusal(t, cannot.Patch(t.Context(), o.DeepCopy(), machines(m)), refused...)
				expectAdmitted(t, can.Patch(t.Context(), o.DeepCopy(), machines(m), client.DryRunAll))
			}
			expectAdmitted(t, cannot.Patch(t.Context(), o.DeepCopy(), merge(`{"spec":{"versions":{"kubernetes":"v1.35.5"}}}`)))
			pool := `{"spec":{"pools":[{"name":"a","install":{"disk":"/dev/sda"},"machines":[{"name":"w-1","address":"192.0.2.12"%s}]}]}}`
			expectAdmitted(t, cannot.Patch(t.Context(), o.DeepCopy(), merge(pool, "")))
			expectRefusal(t, cannot.Patch(t.Context(), o.DeepCopy(), merge(pool, `,"approved":true`)), refused...)
		})
	}
}

// apply as Crossplane does, under its name.
func apply(t *testing.T, c client.Client, manager string, o *unstructured.Unstructured) error {
	t.Helper()
	u := o.DeepCopy()
	u.SetManagedFields(nil)
	u.SetResourceVersion("")
	u.SetUID("")
	return c.Patch(t.Context(), u, client.Apply, client.ForceOwnership, client.FieldOwner(manager)) //nolint:staticcheck // As Crossplane does.
}

// composedMachine is what a composition makes, controlled by an object of the given kind.
func composedMachine(ns, name, address string, approved bool, apiVersion, kind string) *unstructured.Unstructured {
	p := map[string]any{
		"clusterRef": map[string]any{"name": "prod"},
		"role":       "worker",
		"address":    address,
		"install":    map[string]any{"disk": "/dev/sda"},
	}
	if approved {
		p["approved"] = true
	}
	u := &unstructured.Unstructured{Object: map[string]any{"spec": map[string]any{"forProvider": p}}}
	u.SetGroupVersionKind(v1alpha1.TalosMachineGroupVersionKind)
	u.SetNamespace(ns)
	u.SetName(name)
	yes := true
	u.SetOwnerReferences([]metav1.OwnerReference{{APIVersion: apiVersion, Kind: kind, Name: "prod", UID: "a-uid", Controller: &yes}})
	return u
}

// TestComposedApprovals: Crossplane may do everything, so an approval that it carries out has to come from a topology.
func TestComposedApprovals(t *testing.T) {
	const manager = "apiextensions.crossplane.io/composed/0123"
	ns := newNamespace(t)
	core, cannot := as(t, crossplane, ns), as(t, tenant, ns)
	ours := func(name, address string, approved bool) *unstructured.Unstructured {
		return composedMachine(ns, name, address, approved, topology.SchemeGroupVersion.String(), topology.KindTopology)
	}
	theirs := func(name, address string, approved bool) *unstructured.Unstructured {
		return composedMachine(ns, name, address, approved, "example.org/v1", "Cluster")
	}
	t.Run("Topology", func(t *testing.T) {
		expectAdmitted(t, apply(t, core, manager, ours("a", "192.0.2.21", true)))
		expectAdmitted(t, apply(t, core, manager, ours("a", "192.0.2.22", true)))
	})
	t.Run("ForgedByTenant", func(t *testing.T) {
		expectRefusal(t, apply(t, cannot, manager, ours("forged", "192.0.2.23", true)), "MayNotApprove")
	})
	t.Run("ApprovedElsewhere", func(t *testing.T) { // An administrator approves the machine, then the topology names another address.
		expectAdmitted(t, apply(t, core, manager, ours("b", "192.0.2.24", false)))
		expectAdmitted(t, api.Patch(t.Context(), ours("b", "", false), merge(`{"spec":{"forProvider":{"approved":true}}}`)))
		expectAdmitted(t, apply(t, core, manager, ours("b", "192.0.2.24", false)))
		expectRefusal(t, apply(t, core, manager, ours("b", "192.0.2.66", false)), "ApprovalNotDeclared", "192.0.2.66", "Set approved: true "+
			"for the machine in the topology")
	})
	t.Run("OtherComposition", func(t *testing.T) {
		expectRefusal(
			t,
			apply(t, core, manager, theirs("c", "192.0.2.25", true)),
			"ApprovalComposed",
			"Omit approved from the Composition",
			`TalosMachine "c"`,
		)
		expectAdmitted(t, apply(t, core, manager, theirs("c", "192.0.2.25", false)))
		expectAdmitted(t, api.Patch(t.Context(), theirs("c", "", false), merge(`{"spec":{"forProvider":{"approved":true}}}`)))
		expectAdmitted(t, apply(t, core, manager, theirs("c", "192.0.2.25", false)))
		m := &v1alpha1.TalosMachine{}
		if err := api.Get(t.Context(), client.ObjectKey{Namespace: ns, Name: "c"}, m); err != nil || !m.Spec.ForProvider.Approved {
			t.Errorf("Crossplane did not keep the approval: %v", err)
		}
		expectRefusal(t, apply(t, core, manager, theirs("c", "192.0.2.66", false)), "ApprovalComposed")
	})
	t.Run("ComposedTopology", func(t *testing.T) {
		for _, kind := range []string{topology.KindTopology, topology.KindClaim} {
			expectRefusal(
				t,
				apply(t, core, manager, newTopology(t, kind, ns, "composed", listed("cp-1", "192.0.2.31", true))),
				"ApprovalComposed",
				kind,
			)
		}
	})
}

// TestClaimedApprovals: what Crossplane writes into an XTalosTopology was judged in the claim, and nothing is mixed into it.
func TestClaimedApprovals(t *testing.T) {
	const manager = "apiextensions.crossplane.io/claim"
	ns := newNamespace(t)
	x := func(address string, approved bool) *unstructured.Unstructured {
		return newTopology(t, topology.KindLegacyTopology, ns, ns, listed("cp-1", address, approved))
	}
	expectAdmitted(t, apply(t, api, manager, x("192.0.2.41", true)))
	expectAdmitted(t, apply(t, api, manager, x("192.0.2.42", true)))
	expectAdmitted(t, apply(t, api, manager, x("192.0.2.42", false)))
	expectAdmitted(t, apply(t, api, "somebody", x("192.0.2.42", true)))
	expectRefusal(t, apply(t, api, manager, x("192.0.2.66", false)), "ApprovalNotDeclared", "192.0.2.66")
	expectRefusal(t, apply(t, api, "apiextensions.crossplane.io/composed/0123", x("192.0.2.67", true)), "ApprovalComposed")
}

// TestApprovalsWithoutProvider: while the provider is down nobody without the right approves, and nobody else waits for it.
func TestApprovalsWithoutProvider(t *testing.T) {
	ns := newNamespace(t)
	can, cannot := as(t, approver, ns), as(t, tenant, ns)
	approved, waiting := newMachine(ns, "approved"), newMachine(ns, "waiting", unapproved)
	create(t, approved, waiting)
	o := newTopology(t, topology.KindTopology, ns, "mine", listed("cp-1", "192.0.2.11", true))
	create(t, o)
	withoutProvider(t)
	expectRefusal(
		t,
		cannot.Patch(t.Context(), waiting.DeepCopy(), merge(`{"spec":{"forProvider":{"approved":true}}}`)),
		"approve.talosmachines.ichor.maesh.dev",
	)
	expectRefusal(
		t,
		cannot.Patch(t.Context(), approved.DeepCopy(), merge(`{"spec":{"forProvider":{"address":"192.0.2.66"}}}`)),
		"approve.talosmachines.ichor.maesh.dev",
	)
	expectAdmitted(
		t,
		cannot.Patch(t.Context(), approved.DeepCopy(), merge(`{"metadata":{"annotations":{"a":"b"},"finalizers":["example.org/a"]}}`)),
	)
	expectAdmitted(
		t,
		cannot.Patch(
			t.Context(),
			approved.DeepCopy(),
			merge(`{"metadata":{"finalizers":null},"spec":{"forProvider":{"node":{"labels":{"a":"b"}}}}}`),
		),
	)
	expectAdmitted(t, cannot.Patch(t.Context(), o.DeepCopy(), merge(`{"spec":{"versions":{"kubernetes":"v1.35.5"}}}`)))
	expectAdmitted(t, can.Patch(t.Context(), waiting.DeepCopy(), merge(`{"spec":{"forProvider":{"approved":true}}}`)))
}

// TestLargeTopology: the API server evaluates conditions only up to a cost, and refuses what costs more.
func TestLargeTopology(t *testing.T) {
	ns := newNamespace(t)
	o := newTopology(t, topology.KindTopology, ns, "large", listed("cp-1", "192.0.2.11", false))
	var pools []any
	for p := range 8 {
		var machines []any
		for m := range 512 {
			machines = append(machines, listed(fmt.Sprintf("w-%d-%d", p, m), fmt.Sprintf("10.%d.%d.%d", p, m/256, m%256), m > 500))
		}
		pools = append(
			pools,
			map[string]any{"name": fmt.Sprintf("pool-%d", p), "install": map[string]any{"disk": "/dev/sda"}, "machines": machines},
		)
	}
	if err := unstructured.SetNestedSlice(o.Object, pools, "spec", "pools"); err != nil {
		t.Fatal(err)
	}
	cannot := as(t, tenant, ns)
	expectRefusal(t, cannot.Create(t.Context(), o.DeepCopy()), "MayNotApprove", "w-0-501")
	expectAdmitted(t, api.Create(t.Context(), o))
	expectAdmitted(
		t,
		cannot.Patch(t.Context(), o.DeepCopy(), merge(`{"spec":{"controlPlanes":{"machines":[{"name":"cp-1","address":"192.0.2.12"}]}}}`)),
	)
}

// TestTopologyWithoutListedControlPlanes checks that the match conditions accept the absence of controlPlanes.machines.
func TestTopologyWithoutListedControlPlanes(t *testing.T) {
	for _, kind := range []string{topology.KindTopology, topology.KindClaim, topology.KindLegacyTopology} {
		t.Run(kind, func(t *testing.T) {
			ns := newNamespace(t)
			o := newTopology(t, kind, ns, ns, nil)
			controlPlanes := map[string]any{"count": int64(3), "from": map[string]any{"class": "small"}}
			if err := unstructured.SetNestedMap(o.Object, controlPlanes, "spec", "controlPlanes"); err != nil {
				t.Fatal(err)
			}
			withoutProvider(t)
			if kind == topology.KindLegacyTopology {
				expectAdmitted(t, apply(t, api, "apiextensions.crossplane.io/claim", o))
				return
			}
			expectAdmitted(t, as(t, tenant, ns).Create(t.Context(), o.DeepCopy(), client.DryRunAll))
			expectAdmitted(t, apply(t, api, compositionManager, o))
		})
	}
}

// forgeOwnership returns a patch after which managedFields shows that the composition applied a field. The API server keeps the entry
// across later applies, because it is for a subresource.
func forgeOwnership(field string) client.Patch {
	return client.RawPatch(types.JSONPatchType, fmt.Appendf(nil, `[{"op":"add","path":"/metadata/managedFields/-","value":{
		"manager":%q,"operation":"Apply","subresource":"status","apiVersion":%q,"fieldsType":"FieldsV1",
		"fieldsV1":{"f:spec":{"f:forProvider":{"f:%s":{}}}}}}]`, compositionManager, v1alpha1.SchemeGroupVersion.String(), field))
}

// TestTopologyApprovesOnlyItsOwnAddresses checks that server-side apply cannot merge an approval with an address from another writer.
func TestTopologyApprovesOnlyItsOwnAddresses(t *testing.T) {
	ns := newNamespace(t)
	core, cannot := as(t, crossplane, ns), as(t, tenant, ns)
	machine := func(name, address string, approved bool) *unstructured.Unstructured {
		return composedMachine(ns, name, address, approved, topology.SchemeGroupVersion.String(), topology.KindTopology)
	}
	redirect := merge(`{"spec":{"forProvider":{"maintenanceAddress":"192.0.2.166"}}}`)
	refused := []string{"ApprovalNotDeclared", "maintenanceAddress 192.0.2.166", "Remove"}

	t.Run("MaintenanceAddress", func(t *testing.T) {
		expectAdmitted(t, apply(t, core, compositionManager, machine("a", "192.0.2.151", false)))
		expectAdmitted(t, cannot.Patch(t.Context(), machine("a", "", false), redirect))
		err := apply(t, core, compositionManager, machine("a", "192.0.2.151", true))
		expectRefusal(t, err, refused...)
		if !kerrors.IsInvalid(err) {
			t.Errorf("the reason is %q, want Invalid so that Crossplane applies the other resources", kerrors.ReasonForError(err))
		}
		expectAdmitted(t, cannot.Patch(t.Context(), machine("a", "", false), merge(`{"spec":{"forProvider":{"maintenanceAddress":null}}}`)))
		expectAdmitted(t, apply(t, core, compositionManager, machine("a", "192.0.2.151", true)))
	})
	t.Run("CreatedInAdvance", func(t *testing.T) {
		expectAdmitted(t, cannot.Create(t.Context(), machine("b", "192.0.2.152", false)))
		expectAdmitted(t, cannot.Patch(t.Context(), machine("b", "", false), redirect))
		expectRefusal(t, apply(t, core, compositionManager, machine("b", "192.0.2.152", true)), refused...)
	})
	t.Run("SetByTopology", func(t *testing.T) {
		m := machine("c", "192.0.2.153", true)
		if err := unstructured.SetNestedField(m.Object, "192.0.2.154", "spec", "forProvider", "maintenanceAddress"); err != nil {
			t.Fatal(err)
		}
		expectAdmitted(t, apply(t, core, compositionManager, m))
	})
	t.Run("ForgedOwnerOfMaintenanceAddress", func(t *testing.T) {
		expectAdmitted(t, apply(t, core, compositionManager, machine("d", "192.0.2.155", false)))
		expectAdmitted(t, cannot.Patch(t.Context(), machine("d", "", false), redirect))
		expectAdmitted(t, cannot.Patch(t.Context(), machine("d", "", false), forgeOwnership("maintenanceAddress")))
		expectRefusal(t, apply(t, core, compositionManager, machine("d", "192.0.2.155", true)), refused...)
	})
	t.Run("ForgedOwnerOfApproval", func(t *testing.T) {
		expectAdmitted(t, apply(t, core, compositionManager, machine("e", "192.0.2.156", false)))
		expectAdmitted(t, api.Patch(t.Context(), machine("e", "", false), merge(`{"spec":{"forProvider":{"approved":true}}}`)))
		expectAdmitted(t, cannot.Patch(t.Context(), machine("e", "", false), forgeOwnership("approved")))
		expectRefusal(t, apply(t, core, compositionManager, machine("e", "192.0.2.167", false)), "ApprovalNotDeclared", "192.0.2.167")
	})
	t.Run("Claim", func(t *testing.T) {
		const manager = "apiextensions.crossplane.io/claim"
		x := func(approved bool, maintenanceAddress string) *unstructured.Unstructured {
			m := listed("cp-1", "192.0.2.157", approved)
			if maintenanceAddress != "" {
				m["maintenanceAddress"] = maintenanceAddress
			}
			return newTopology(t, topology.KindLegacyTopology, ns, ns, m)
		}
		expectAdmitted(t, apply(t, api, "another", x(false, "192.0.2.166")))
		expectRefusal(t, apply(t, api, manager, x(true, "")), refused...)
		expectAdmitted(t, apply(t, api, manager, x(true, "192.0.2.158")))
	})
}
