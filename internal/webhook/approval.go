package webhook

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	ctrlwebhook "sigs.k8s.io/controller-runtime/pkg/webhook"
	"sigs.k8s.io/controller-runtime/pkg/webhook/admission"

	"github.com/maesh/provider-ichor/apis/reasons"
	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/approval"
	"github.com/maesh/provider-ichor/internal/identify"
	"github.com/maesh/provider-ichor/internal/topology/roster"
)

// The matchConditions in package/webhooks.yaml use the API server's authorizer to check whether a writer may approve machines, because
// the provider has no permission to check that. They route unauthorized writers to one path and Crossplane compositions to the other. All
// other writes skip this webhook, so they do not depend on the availability of the provider.
const (
	pathUnauthorized = "/approval-without-right"
	pathComposed     = "/approval-composed"
)

// Field managers that Crossplane uses. The permissions of Crossplane do not reflect those of the user who caused the write.
const (
	managerCore     = "apiextensions.crossplane.io/"
	managerComposed = managerCore + "composed/"
	managerClaim    = managerCore + "claim"
)

func setupApprovals(s ctrlwebhook.Server) {
	s.Register(pathUnauthorized, &admission.Webhook{Handler: approvalHandler{}})
	s.Register(pathComposed, &admission.Webhook{Handler: approvalHandler{authorized: true}})
}

// approvalHandler validates writes that approve machines, for every kind that defines machines.
type approvalHandler struct {
	// authorized is true if the writer has permission to approve machines.
	authorized bool
}

// Handle admits or denies one write.
func (a approvalHandler) Handle(_ context.Context, req admission.Request) admission.Response {
	var before, after document
	var options struct {
		FieldManager string `json:"fieldManager"`
	}
	for _, part := range []struct {
		raw  []byte
		into any
	}{{req.OldObject.Raw, &before}, {req.Object.Raw, &after}, {req.Options.Raw, &options}} {
		if len(part.raw) == 0 {
			continue
		}
		if err := json.Unmarshal(part.raw, part.into); err != nil {
			return admission.Errored(http.StatusBadRequest, fmt.Errorf("cannot determine which machines the request approves: %w", err))
		}
	}
	w := approval.Write{
		Before:     before.approvedMachines(),
		After:      after.approvedMachines(),
		Authorized: a.authorized,
		Origin:     after.origin(options.FieldManager),
		IsApplied:  func(m approval.Machine, field string) bool { return after.isAppliedBy(options.FieldManager, m, field) },
	}
	if field := after.extendedField(&before); field != "" && !w.MayExtend() {
		return denied(reasons.MayNotApprove, "This request would change %s, which selects the machines that the provider contacts. That "+
			"requires the verb approve on talosmachines.%s in namespace %q, and a Composition cannot do it. Have a user with that permission "+
			"make the change", field, v1alpha1.Group, after.namespace())
	}
	return respond(w, &after, req.UserInfo.Username)
}

// respond returns the verdict on the approvals of a write.
func respond(w approval.Write, after *document, user string) admission.Response {
	verdict, m := approval.Evaluate(w)
	subject := fmt.Sprintf("machine %q at %s", m.Name, m.Address)
	switch verdict {
	case approval.Admitted:
		return admission.Allowed("")
	case approval.Unauthorized:
		advice := "Omit approved, and have a user with that permission set it"
		if slices.ContainsFunc(w.Before, func(b approval.Machine) bool { return b.Name == m.Name }) {
			advice = "The existing approval only covers the old values. Keep its site, addresses, uuid, maintenanceFingerprint and role " +
				"unchanged, or have a user with that permission change them"
		}
		return denied(reasons.MayNotApprove, "This request would approve %s, which gives the machine the keys of its cluster. Approval "+
			"requires the verb approve on talosmachines.%s in namespace %q, and user %q does not have that permission. %s",
			subject, v1alpha1.Group, after.namespace(), user, advice)
	case approval.NotInTopology:
		return denied(reasons.ApprovalNotDeclared, "This request would approve %s, but the topology does not approve it. The existing "+
			"approval was set outside the topology and only covers the old values. Set approved: true for the machine in the topology, "+
			"which requires permission to approve machines, or undo the change", subject)
	case approval.ForeignMaintenanceAddress, approval.ForeignSite:
		field, value := "maintenanceAddress", m.MaintenanceAddress
		if verdict == approval.ForeignSite {
			field, value = "site", m.Site
		}
		return asInvalid(denied(reasons.ApprovalNotDeclared, "This request would approve %s, but its %s %s was set outside the topology, "+
			"and the configuration would be sent there. Remove %[2]s from %[4]s %[5]q", subject, field, value, after.Kind, after.Metadata.Name))
	case approval.Composed:
	}
	return denied(reasons.ApprovalComposed, "A Composition would approve %s, but the approval cannot be attributed to a user. Omit "+
		"approved from the Composition. Then have a user with permission to approve machines set it on %s %q. Crossplane preserves the "+
		"field", subject, after.Kind, after.Metadata.Name)
}

func denied(reason xpv2.ConditionReason, format string, args ...any) admission.Response {
	return admission.Denied(fmt.Sprintf("%s: %s", reason, fmt.Sprintf(format, args...)))
}

// A document holds the relevant fields of a TalosMachine, a TalosInventory, a topology or a claim.
type document struct {
	metav1.TypeMeta `json:",inline"`
	Metadata        metav1.ObjectMeta `json:"metadata"`
	Spec            struct {
		ForProvider   *v1alpha1.TalosMachineParameters `json:"forProvider"`
		Ranges        []string                         `json:"ranges"`
		Site          v1alpha1.SiteName                `json:"site"`
		ControlPlanes topology.ControlPlanes           `json:"controlPlanes"`
		Pools         []topology.Pool                  `json:"pools"`
		Machines      []v1alpha1.InventoryMachine      `json:"machines"`
		ClaimRef      struct {
			Namespace string `json:"namespace"`
			Name      string `json:"name"`
		} `json:"claimRef"`
	} `json:"spec"`
}

// namespace returns the namespace in which the machines exist or will be created.
func (d *document) namespace() string {
	if d.Kind == topology.KindLegacyTopology {
		return d.Spec.ClaimRef.Namespace
	}
	return d.Metadata.Namespace
}

// extendedField returns a field whose change points the provider at other addresses, or an empty string. before is empty for a new object.
func (d *document) extendedField(before *document) string {
	switch {
	case before.Kind != "" && before.Spec.Site != d.Spec.Site:
		return "spec.site"
	case slices.ContainsFunc(d.Spec.Ranges, func(r string) bool { return !slices.Contains(before.Spec.Ranges, r) }):
		return "spec.ranges"
	}
	return ""
}

// approvedMachines returns the machines that the document approves.
func (d *document) approvedMachines() []approval.Machine {
	var out []approval.Machine
	if p := d.Spec.ForProvider; p != nil && p.Approved {
		m := approval.Machine{Name: d.Metadata.Name, Role: string(p.Role), Site: string(p.Site), Identity: identify.Of(*p)}
		if p.ClusterRef != nil {
			m.Cluster = p.ClusterRef.Name
		}
		out = append(out, m)
	}
	for _, m := range d.Spec.Machines {
		if m.Approved {
			out = append(out, approval.Machine{Name: m.Name, Identity: identify.Of(roster.FromInventory(topology.Pool{}, m).Parameters)})
		}
	}
	for _, m := range roster.List(topology.TalosTopologySpec{ControlPlanes: d.Spec.ControlPlanes, Pools: d.Spec.Pools}) {
		if m.Parameters.Approved {
			cluster := d.Spec.ClaimRef.Namespace + "/" + d.Spec.ClaimRef.Name
			out = append(out, approval.Machine{Name: m.Name, Cluster: cluster, Role: string(m.Role), Identity: identify.Of(m.Parameters)})
		}
	}
	return out
}

// listKey returns the managedFields key of a list element with the given name.
func listKey(name string) string { return fmt.Sprintf(`k:{"name":%q}`, name) }

// origin classifies a write by its field manager. A writer that uses a Crossplane manager name without permission is still denied.
func (d *document) origin(manager string) approval.Origin {
	controller := metav1.GetControllerOfNoCopy(&d.Metadata)
	switch {
	case !strings.HasPrefix(manager, managerCore):
		return approval.Direct
	case d.Kind == topology.KindLegacyTopology && manager == managerClaim:
		return approval.Topology
	case d.Kind == v1alpha1.TalosMachineKind && strings.HasPrefix(manager, managerComposed) &&
		controller != nil && strings.HasPrefix(controller.APIVersion, topology.Group+"/"):
		return approval.Topology
	}
	return approval.Composition
}

// isAppliedBy reports whether a field manager applied a field of a machine itself, according to managedFields. It is false if the field
// only exists because of an earlier write by another manager. Any writer can add entries to managedFields, so only the entry that the API
// server has just replaced is reliable: the one with this manager, the Apply operation and no subresource.
func (d *document) isAppliedBy(manager string, m approval.Machine, field string) bool {
	for _, entry := range d.Metadata.ManagedFields {
		if entry.Manager != manager || entry.Operation != metav1.ManagedFieldsOperationApply || entry.Subresource != "" || entry.FieldsV1 == nil {
			continue
		}
		var fields map[string]any
		err := json.Unmarshal(entry.FieldsV1.GetRawBytes(), &fields)
		if _, found, _ := unstructured.NestedMap(fields, d.fieldPath(m, field)...); found && err == nil {
			return true
		}
	}
	return false
}

// fieldPath returns the managedFields path of a field of a machine.
func (d *document) fieldPath(m approval.Machine, field string) []string {
	isNamed := func(t topology.Machine) bool { return t.Name == m.Name }
	if m.Role == string(v1alpha1.RoleControlPlane) && slices.ContainsFunc(d.Spec.ControlPlanes.Machines, isNamed) {
		return []string{"f:spec", "f:controlPlanes", "f:machines", listKey(m.Name), "f:" + field}
	}
	for _, p := range d.Spec.Pools {
		if m.Role == string(v1alpha1.RoleWorker) && slices.ContainsFunc(p.Machines, isNamed) {
			return []string{"f:spec", "f:pools", listKey(p.Name), "f:machines", listKey(m.Name), "f:" + field}
		}
	}
	return []string{"f:spec", "f:forProvider", "f:" + field}
}
