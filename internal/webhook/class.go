package webhook

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"path"
	"slices"

	admissionv1 "k8s.io/api/admission/v1"
	apimeta "k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"
	ctrlwebhook "sigs.k8s.io/controller-runtime/pkg/webhook"
	"sigs.k8s.io/controller-runtime/pkg/webhook/admission"

	"github.com/maesh/provider-ichor/apis/reasons"
	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/machineclass"
)

// setupClasses registers the webhooks for classes and their resources. They read no class, so they work if the TalosMachineClass
// kind is not activated. The deny handlers only explain: the matchConditions in package/webhooks.yaml select the forbidden writes.
func setupClasses(s ctrlwebhook.Server, kinds apimeta.RESTMapper, reader client.Reader) {
	for at, handler := range map[string]admission.HandlerFunc{
		"/validate-class":               classValidator{kinds, reader}.validate,
		"/class-approval-without-right": denyClassApproval,
		"/class-approval-composed":      denyComposedClassApproval,
		"/class-resource-without-right": denyClassResourceWrite,
		"/class-resource-adopted":       denyAdoption,
	} {
		s.Register(at, &admission.Webhook{Handler: handler})
	}
}

type classValidator struct {
	kinds  apimeta.RESTMapper
	reader client.Reader
}

// validate rejects an invalid class, unless the stored class has the same problem.
func (v classValidator) validate(ctx context.Context, r admission.Request) admission.Response {
	now, before := &v1alpha1.TalosMachineClass{}, &v1alpha1.TalosMachineClass{}
	if err := json.Unmarshal(r.Object.Raw, now); err != nil {
		return toResponse(fmt.Errorf("cannot decode the TalosMachineClass: %w", err))
	}
	if json.Unmarshal(r.OldObject.Raw, before) != nil {
		before = nil
	}
	err := machineclass.Validate(now)
	if err == nil {
		return v.checkKinds(before, now).WithWarnings(classReplacements(ctx, v.reader, before, now)...)
	}
	if before != nil {
		if was := machineclass.Validate(before); was != nil && was.Error() == err.Error() {
			err = nil
		}
	}
	return toResponse(err)
}

// checkKinds checks that the kinds of the templates are installed and namespaced. Crossplane stops reconciling every topology that
// requires an unknown kind, so an approved class must not change to one. A new class may be applied before its provider is installed.
func (v classValidator) checkKinds(before, now *v1alpha1.TalosMachineClass) admission.Response {
	var warnings []string
	for _, kind := range machineclass.Kinds(now) {
		gvk, name := kind.GroupVersionKind(), fmt.Sprintf("%s (%s)", kind.Kind, kind.APIVersion)
		isNew := before == nil || !slices.Contains(machineclass.Kinds(before), kind)
		switch mapping, err := v.kinds.RESTMapping(gvk.GroupKind(), gvk.Version); {
		case apimeta.IsNoMatchError(err) && isNew && before != nil && before.Spec.Approved:
			return admission.Denied("The kind " + name + " is not installed. Correct the template, or install and activate its provider first")
		case apimeta.IsNoMatchError(err):
			warnings = append(warnings, "The kind "+name+" is not installed. Topologies that use this class are not reconciled until it is")
		case err == nil && isNew && mapping.Scope.Name() != apimeta.RESTScopeNameNamespace:
			return admission.Denied("The kind " + name + " is cluster-scoped. Use a namespaced kind, or a namespaced composite resource")
		}
	}
	return admission.Allowed("").WithWarnings(warnings...)
}

// wasApproved reports whether a request changes a class that is already approved.
func wasApproved(r admission.Request) bool {
	before := &v1alpha1.TalosMachineClass{}
	return json.Unmarshal(r.OldObject.Raw, before) == nil && before.Spec.Approved
}

func denyClassApproval(_ context.Context, r admission.Request) admission.Response {
	action, advice := "approve", "Omit approved, and have a user with that permission set it"
	if wasApproved(r) {
		action, advice = "change the approved", "Have a user with that permission make the change"
	}
	return denied(reasons.MayNotApprove, "This request would %s TalosMachineClass %q, whose VMs receive the keys of their clusters. That "+
		"requires the verb approve on talosmachineclasses.%s, and user %q does not have that permission. %s",
		action, r.Name, v1alpha1.Group, r.UserInfo.Username, advice)
}

func denyComposedClassApproval(_ context.Context, r admission.Request) admission.Response {
	if wasApproved(r) {
		return denied(reasons.ApprovalComposed, "A Composition would change the approved TalosMachineClass %q, but the change cannot be "+
			"attributed to a user. Have a user with permission to approve classes set approved: false, review the changed class and approve "+
			"it again", r.Name)
	}
	return denied(reasons.ApprovalComposed, "A Composition would approve TalosMachineClass %q, but the approval cannot be attributed to a "+
		"user. Omit approved from the Composition. Then have a user with permission to approve classes set it. Crossplane preserves the "+
		"field", r.Name)
}

// classOf returns the class label of the old object, or else of the new object.
func classOf(r admission.Request) string {
	var before, after metav1.PartialObjectMetadata
	// One of the objects can be absent, and the result is used only in messages.
	_, _ = json.Unmarshal(r.OldObject.Raw, &before), json.Unmarshal(r.Object.Raw, &after)
	return cmp.Or(before.Labels[topology.LabelClass], after.Labels[topology.LabelClass])
}

func denyClassResourceWrite(_ context.Context, r admission.Request) admission.Response {
	verb := map[admissionv1.Operation]string{admissionv1.Create: "create", admissionv1.Update: "update", admissionv1.Delete: "delete"}
	resource := path.Join(schema.GroupResource{Group: r.Resource.Group, Resource: r.Resource.Resource}.String(), r.SubResource)
	return admission.Denied(fmt.Sprintf("The label %s reserves this %s for TalosMachineClass %q, because a topology trusts the address "+
		"that it reports. User %q has neither permission to %s %s in all namespaces, nor the verb approve on talosmachines.%s in namespace "+
		"%q. To change or remove a VM, edit its topology. If the user is the provider of the VM, bind the ClusterRole ichor-vm-writer to it "+
		"in this namespace",
		topology.LabelClass, r.Kind.Kind, classOf(r), r.UserInfo.Username, verb[r.Operation], resource, v1alpha1.Group, r.Namespace))
}

func denyAdoption(_ context.Context, r admission.Request) admission.Response {
	return asInvalid(admission.Denied(fmt.Sprintf("%s %q already exists and was not created from TalosMachineClass %q, so the topology "+
		"cannot trust the address that it reports. If it is part of a running VM, add the label %s to it by hand. Otherwise, "+
		"delete the object, or use another name for the topology or the pool",
		r.Kind.Kind, r.Name, classOf(r), topology.LabelClass)))
}
