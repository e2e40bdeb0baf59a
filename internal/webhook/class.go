package webhook

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"path"

	admissionv1 "k8s.io/api/admission/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	ctrlwebhook "sigs.k8s.io/controller-runtime/pkg/webhook"
	"sigs.k8s.io/controller-runtime/pkg/webhook/admission"

	"github.com/maesh/provider-ichor/apis/reasons"
	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/machineclass"
)

// setupClasses registers the webhooks for classes and their resources. They read only the request, so they work if the TalosMachineClass
// kind is not activated. The deny handlers only explain: the matchConditions in package/webhooks.yaml select the forbidden writes.
func setupClasses(s ctrlwebhook.Server) {
	for at, handler := range map[string]admission.HandlerFunc{
		"/validate-class":               validateClass,
		"/class-approval-without-right": denyClassApproval,
		"/class-approval-composed":      denyComposedClassApproval,
		"/class-resource-without-right": denyClassResourceWrite,
		"/class-resource-adopted":       denyAdoption,
	} {
		s.Register(at, &admission.Webhook{Handler: handler})
	}
}

// validateClass rejects an invalid class, unless the stored class has the same problem.
func validateClass(_ context.Context, r admission.Request) admission.Response {
	now, before := &v1alpha1.TalosMachineClass{}, &v1alpha1.TalosMachineClass{}
	if err := json.Unmarshal(r.Object.Raw, now); err != nil {
		return toResponse(fmt.Errorf("cannot decode the TalosMachineClass: %w", err))
	}
	err := machineclass.Validate(now)
	if err != nil && json.Unmarshal(r.OldObject.Raw, before) == nil {
		if was := machineclass.Validate(before); was != nil && was.Error() == err.Error() {
			err = nil
		}
	}
	return toResponse(err)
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
		"cannot trust the address that it reports. Delete the object, or use another name for the topology or the pool",
		r.Kind.Kind, r.Name, classOf(r))))
}

// asInvalid gives a denial the status reason Invalid. After any other error, Crossplane does not apply the remaining composed resources.
func asInvalid(r admission.Response) admission.Response {
	r.Result.Code, r.Result.Reason = http.StatusUnprocessableEntity, metav1.StatusReasonInvalid
	return r
}
