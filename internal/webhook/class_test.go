package webhook

import (
	"context"
	"testing"

	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	kerrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

const compositionManager = "apiextensions.crossplane.io/composed/0123"

// newClass returns a valid, approved class for one namespace. The class is named after the namespace.
func newClass(namespace string, changes ...func(*v1alpha1.TalosMachineClassSpec)) *v1alpha1.TalosMachineClass {
	c := &v1alpha1.TalosMachineClass{Name: namespace, Spec: v1alpha1.TalosMachineClassSpec{
		Approved: true, Namespaces: []string{namespace}, MaxMachines: 10, Install: v1alpha1.MachineInstall{Disk: "/dev/vda"},
		VM: v1alpha1.ClassVM{
			Template:      runtime.RawExtension{Raw: []byte(`{"apiVersion":"example.org/v1","kind":"VM","spec":{"image":"talos"}}`)},
			VMExpressions: v1alpha1.VMExpressions{Address: "object.status.address"},
		},
	}}
	for _, change := range changes {
		change(&c.Spec)
	}
	return c
}

func unapprovedClass(s *v1alpha1.TalosMachineClassSpec) { s.Approved = false }

// withRule returns a client of a new user that has one RBAC rule, in a namespace or, if namespace is empty, in all namespaces.
func withRule(t *testing.T, namespace, group, resource string, verbs ...string) client.Client {
	t.Helper()
	role := &rbacv1.ClusterRole{
		GenerateName: "user-",
		Rules:        []rbacv1.PolicyRule{{APIGroups: []string{group}, Resources: []string{resource}, Verbs: verbs}},
	}
	create(t, role)
	return bind(t, role.Name, namespace, role)
}

// withoutProvider stops the webhook server until the test ends.
func withoutProvider(t *testing.T) {
	t.Helper()
	if err := hook.stop(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := hook.start(context.WithoutCancel(t.Context())); err != nil {
			t.Fatal(err)
		}
	})
}

func TestClassApprovalRequiresPermission(t *testing.T) {
	ns := newNamespace(t)
	editor := withRule(t, "", v1alpha1.Group, "talosmachineclasses", "create", "patch")
	admin := bind(t, ns+"-admin", "", shippedRole(t, "class-admin"))
	refused := []string{"MayNotApprove", "the verb approve on talosmachineclasses.ichor.maesh.dev", ns}
	approve := merge(`{"spec":{"approved":true}}`)

	expectRefusal(t, editor.Create(t.Context(), newClass(ns)), refused...)
	expectAdmitted(t, admin.Create(t.Context(), newClass(ns), client.DryRunAll))
	expectAdmitted(t, editor.Create(t.Context(), newClass(ns, unapprovedClass)))
	expectAdmitted(t, editor.Patch(t.Context(), newClass(ns), merge(`{"spec":{"maxMachines":5}}`)))
	expectRefusal(t, editor.Patch(t.Context(), newClass(ns), approve), refused...)
	expectAdmitted(t, admin.Patch(t.Context(), newClass(ns), approve))
	expectAdmitted(t, editor.Patch(t.Context(), newClass(ns), merge(`{"metadata":{"labels":{"a":"b"}}}`)))
	for name, patch := range map[string]string{
		"Namespaces":         `{"namespaces":["*"]}`,
		"Template":           `{"vm":{"template":{"spec":{"image":"other"}}}}`,
		"Address":            `{"vm":{"address":"'192.0.2.66'"}}`,
		"Unapprove":          `{"approved":false}`,
		"UnapproveAndChange": `{"approved":null,"maxMachines":6}`,
	} {
		t.Run(name, func(t *testing.T) {
			expectRefusal(t, editor.Patch(t.Context(), newClass(ns), merge(`{"spec":%s}`, patch), client.DryRunAll), refused...)
			expectAdmitted(t, admin.Patch(t.Context(), newClass(ns), merge(`{"spec":%s}`, patch), client.DryRunAll))
		})
	}
	t.Run("WithoutProvider", func(t *testing.T) {
		withoutProvider(t)
		change := merge(`{"spec":{"maxMachines":7}}`)
		expectRefusal(t, editor.Patch(t.Context(), newClass(ns), change), "approve.talosmachineclasses.ichor.maesh.dev")
		expectAdmitted(t, admin.Patch(t.Context(), newClass(ns), change))
	})
}

func TestCompositionCannotApproveClass(t *testing.T) {
	ns := newNamespace(t)
	compose := func(changes ...func(*v1alpha1.TalosMachineClassSpec)) error {
		object, err := runtime.DefaultUnstructuredConverter.ToUnstructured(newClass(ns, changes...))
		if err != nil {
			t.Fatal(err)
		}
		u := &unstructured.Unstructured{Object: object}
		u.SetGroupVersionKind(v1alpha1.TalosMachineClassGroupVersionKind)
		return apply(t, api, compositionManager, u)
	}
	expectRefusal(t, compose(), "ApprovalComposed", "Omit approved")
	expectAdmitted(t, compose(unapprovedClass))
	expectRefusal(t, compose(), "ApprovalComposed")
	expectAdmitted(t, api.Patch(t.Context(), newClass(ns), merge(`{"spec":{"approved":true}}`)))
	expectAdmitted(t, compose(unapprovedClass))
	expectRefusal(
		t,
		compose(unapprovedClass, func(s *v1alpha1.TalosMachineClassSpec) { s.MaxMachines++ }),
		"ApprovalComposed",
		"approved: false",
	)
}

func TestClassValidation(t *testing.T) {
	ns := newNamespace(t)
	invalid := func(s *v1alpha1.TalosMachineClassSpec) { s.VM.Address = "object.status.(" }
	expectRefusal(t, api.Create(t.Context(), newClass(ns, invalid)), "spec.vm.address", "not a valid CEL expression")
	t.Run("WithoutProvider", func(t *testing.T) {
		withoutProvider(t)
		create(t, newClass(ns, invalid))
	})
	// A stored class with an error stays editable, for example to withdraw its approval.
	expectAdmitted(t, api.Patch(t.Context(), newClass(ns), merge(`{"spec":{"approved":false}}`)))
	expectRefusal(t, api.Patch(t.Context(), newClass(ns), merge(`{"spec":{"vm":{"template":{"status":{}}}}}`)), "spec.vm.template")
	expectAdmitted(t, api.Patch(t.Context(), newClass(ns), merge(`{"spec":{"vm":{"address":"object.status.ip"}}}`)))
}

func TestClassKindsAreChecked(t *testing.T) {
	ns := newNamespace(t)
	kind := func(name string) client.Patch {
		return merge(`{"spec":{"vm":{"template":{"apiVersion":"v1","kind":%q}}}}`, name)
	}
	create(t, newClass(ns)) // Its kind is not installed yet.
	expectAdmitted(t, api.Patch(t.Context(), newClass(ns), merge(`{"spec":{"maxMachines":1}}`)))
	expectRefusal(t, api.Patch(t.Context(), newClass(ns), kind("Typo")), "Typo (v1) is not installed")
	expectRefusal(t, api.Patch(t.Context(), newClass(ns), kind("Node")), "Node (v1) is cluster-scoped")
	expectAdmitted(t, api.Patch(t.Context(), newClass(ns), kind("Service")))
}

// newVM returns a resource as a topology composes it from a class. A Service stands in for the VM, because it has a status subresource.
func newVM(namespace, name string) *unstructured.Unstructured {
	u := &unstructured.Unstructured{Object: map[string]any{"spec": map[string]any{"type": "ExternalName", "externalName": "example.org"}}}
	u.SetGroupVersionKind(schema.GroupVersionKind{Version: "v1", Kind: "Service"})
	u.SetNamespace(namespace)
	u.SetName(name)
	u.SetLabels(map[string]string{topology.LabelClass: "small"})
	u.SetAnnotations(map[string]string{"crossplane.io/composition-resource-name": name})
	return u
}

// inherited returns an object that another controller created with a copy of the labels of a VM.
func inherited(namespace, name string) *unstructured.Unstructured {
	u := newVM(namespace, name)
	u.SetAnnotations(nil)
	u.SetOwnerReferences(
		[]metav1.OwnerReference{{APIVersion: "example.org/v1", Kind: "VM", Name: "vm", UID: "a-uid", Controller: new(true)}},
	)
	return u
}

func TestClassResourcesAreProtected(t *testing.T) {
	ns := newNamespace(t)
	ctx, dry := t.Context(), client.DryRunAll
	vm, plain := func() *unstructured.Unstructured { return newVM(ns, "vm") }, newVM(ns, "plain")
	plain.SetLabels(nil)
	create(t, vm(), plain)
	edit, status := merge(`{"spec":{"externalName":"example.com"}}`), merge(`{"status":{"conditions":[]}}`)
	writes := map[string]struct {
		resource, verb string
		do             func(client.Client) error
	}{
		"Create": {"services", "create", func(c client.Client) error { return c.Create(ctx, newVM(ns, "new"), dry) }},
		"Patch":  {"services", "patch", func(c client.Client) error { return c.Patch(ctx, vm(), edit, dry) }},
		"Update": {"services", "update", func(c client.Client) error { return c.Update(ctx, vm(), dry) }},
		"Status": {"services/status", "patch", func(c client.Client) error { return c.Status().Patch(ctx, vm(), status, dry) }},
		"Delete": {"services", "delete", func(c client.Client) error { return c.Delete(ctx, vm(), dry) }},
		"DeleteCollection": {"services", "deletecollection", func(c client.Client) error {
			return c.DeleteAllOf(ctx, vm(), client.InNamespace(ns), dry)
		}},
		"RemoveLabel": {
			"services",
			"patch",
			func(c client.Client) error { return c.Patch(ctx, vm(), merge(`{"metadata":{"labels":null}}`), dry) },
		},
		"AddLabel": {"services", "patch", func(c client.Client) error {
			return c.Patch(ctx, plain.DeepCopy(), merge(`{"metadata":{"labels":{%q:"small"}}}`, topology.LabelClass), dry)
		}},
	}
	local := withRule(t, ns, "", "*", "*")
	for name, w := range writes {
		t.Run(name, func(t *testing.T) {
			expectRefusal(t, w.do(local), `TalosMachineClass "small"`, w.resource+" in all namespaces", "ichor-vm-writer")
		})
	}
	expectAdmitted(t, local.Patch(ctx, plain.DeepCopy(), edit))

	t.Run("WithoutProvider", func(t *testing.T) {
		withoutProvider(t)
		role := &rbacv1.ClusterRole{
			GenerateName: "user-",
			Rules:        []rbacv1.PolicyRule{{APIGroups: []string{""}, Resources: []string{"*"}, Verbs: []string{"*"}}},
		}
		create(t, role)
		bind(t, role.Name, ns, role)
		namespacedProvider := bind(t, role.Name, ns, shippedRole(t, "vm-writer"))
		for name, w := range writes {
			t.Run(name, func(t *testing.T) {
				expectRefusal(t, w.do(local), "protect.classresources.ichor.maesh.dev")
				expectAdmitted(t, w.do(withRule(t, "", "", w.resource, w.verb)))
				expectAdmitted(t, w.do(namespacedProvider))
			})
		}
	})
	t.Run("InheritedLabel", func(t *testing.T) {
		child := func() *unstructured.Unstructured { return inherited(ns, "child") }
		expectAdmitted(t, local.Create(ctx, child()))
		expectAdmitted(t, local.Status().Patch(ctx, child(), status))
		// Crossplane would pass an object with this annotation to the composition function.
		expectRefusal(
			t,
			local.Patch(ctx, child(), merge(`{"metadata":{"annotations":{"crossplane.io/composition-resource-name":"vm"}}}`)),
			"small",
		)
		// The function also finds VMs by their label, and trusts those with a record.
		recorded := inherited(ns, "recorded")
		recorded.SetAnnotations(map[string]string{topology.AnnotationRecord: "{}"})
		expectRefusal(t, local.Create(ctx, recorded), "small")
		expectAdmitted(t, local.Delete(ctx, child()))

		disguise := `{"metadata":{"annotations":null,
			"ownerReferences":[{"apiVersion":"v1","kind":"Pod","name":"a","uid":"a","controller":true}]}}`
		expectRefusal(t, local.Patch(ctx, vm(), merge("%s", disguise)), "small")
	})
	t.Run("ClusterScoped", func(t *testing.T) {
		o := &corev1.Namespace{GenerateName: "test-", Labels: vm().GetLabels()}
		expectAdmitted(t, withRule(t, "", "", "namespaces", "create").Create(ctx, o, dry))
	})
}

func TestCompositionCannotAdoptExistingVM(t *testing.T) {
	ns := newNamespace(t)
	local := withRule(t, ns, "", "*", "*")
	unlabeled := newVM(ns, "unlabeled")
	unlabeled.SetLabels(nil)
	for _, o := range []*unstructured.Unstructured{unlabeled, inherited(ns, "inherited")} {
		expectAdmitted(t, local.Create(t.Context(), o))
		err := apply(t, api, compositionManager, newVM(ns, o.GetName()))
		expectRefusal(t, err, o.GetName(), "already exists", "add the label", "delete the object")
		if !kerrors.IsInvalid(err) {
			t.Errorf("the reason is %q, want Invalid so that Crossplane applies the other resources", kerrors.ReasonForError(err))
		}
	}
	withoutProvider(t)
	expectRefusal(t, apply(t, api, compositionManager, newVM(ns, "unlabeled")), "adopt.classresources.ichor.maesh.dev")
	vm := newVM(ns, "vm")
	expectAdmitted(t, apply(t, api, compositionManager, vm))
	vm.Object["spec"] = map[string]any{"type": "ExternalName", "externalName": "example.com"}
	expectAdmitted(t, apply(t, api, compositionManager, vm))
}
