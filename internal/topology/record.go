package topology

import (
	"encoding/json"
	"fmt"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	protection "github.com/crossplane/crossplane/apis/v2/protection/v1beta1"
	"google.golang.org/protobuf/types/known/structpb"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/utils/ptr"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/planner"
	"github.com/maesh/provider-ichor/internal/machineclass"
)

// A Record is the content of AnnotationRecord. It holds everything that is needed to keep a resource unchanged without its class. Later
// releases must be able to read it.
type Record struct {
	Class string `json:"class"`
	// Object is the rendered template.
	Object map[string]any `json:"object"`

	// The remaining fields are set only for a VM, and some of them for its reservation.
	planner.History       `json:",inline"`
	planner.Placement     `json:",inline"`
	machineclass.Settings `json:",inline"`

	Role              planner.Role           `json:"role,omitempty"`
	Pool              string                 `json:"pool,omitempty"`
	Expressions       v1alpha1.VMExpressions `json:"expressions,omitzero"`
	ReplacesOnUpgrade bool                   `json:"replacesOnUpgrade,omitempty"`
}

// kind returns the kind of the recorded object.
func (r Record) kind() schema.GroupKind { return kindOf(r.Object) }

func kindOf(object map[string]any) schema.GroupKind {
	return (&unstructured.Unstructured{Object: object}).GroupVersionKind().GroupKind()
}

func (r Record) revision() string { return machineclass.Revision(r.Class, r.Object) }

// size estimates the size of a VM and its Usage in the response. Protobuf needs up to twice the bytes of JSON for the object, and the
// annotation adds one copy.
func (r Record) size() int {
	const metadata, reservation = 1600, 900
	data, _ := json.Marshal(r) // A record consists of JSON values.
	if r.AssignedAddress != "" {
		return metadata + reservation + 3*len(data)
	}
	return metadata + 3*len(data)
}

// A Resource is an existing VM, reservation or endpoint resource. Its name is that within the topology.
type Resource struct {
	planner.VM

	// Record is the stored record, and Updated has the corrections from the class.
	Record, Updated Record
	// Problem is set if the class cannot render this VM.
	Problem *machineclass.Problem
	// Object is the observed object.
	Object map[string]any
}

// labelInUse is the label with which Crossplane selects the objects that its Usage webhook protects.
const labelInUse = "crossplane.io/in-use"

// resourceOf reads a VM or an endpoint resource. A tenant can add any object to the references of a topology, but cannot write one with
// LabelClass. An object without that label is therefore an error: its address cannot be trusted, and dropping it could delete a live VM.
func (in *Input) resourceOf(name string, s *structpb.Struct) (*Resource, error) {
	u, r := &unstructured.Unstructured{Object: s.AsMap()}, Record{}
	err := json.Unmarshal([]byte(u.GetAnnotations()[topology.AnnotationRecord]), &r)
	if err != nil || r.Class == "" || r.Class != u.GetLabels()[topology.LabelClass] ||
		r.kind() != kindOf(u.Object) || u.GetLabels()[topology.LabelTopology] != in.Owner.Base() {
		return nil, untrustedError(u)
	}
	return &Resource{Record: r, Updated: r, Object: u.Object,
		Name: name, Class: r.Class, Pool: r.Pool, Role: r.Role, History: r.History, Created: u.GetCreationTimestamp().Time,
		Deleting: meta.WasDeleted(u), InUse: u.GetLabels()[labelInUse] == "true", Controlled: controlledBy(u, in.Owner.UID),
		Placement: r.Placement, Deleted: ptr.Deref(u.GetDeletionTimestamp(), metav1.Time{}).Time, IsOrphaned: isOrphaned(u.Object)}, nil
}

func untrustedError(u *unstructured.Unstructured) error {
	return fmt.Errorf("%s %q was not created by this topology, or its labels or its annotation %s were changed. Restore them. "+
		"Delete the object only if it is not part of a running cluster", u.GetKind(), u.GetName(), topology.AnnotationRecord)
}

// renderRecorded returns the object of a record, with the record itself as an annotation.
func renderRecorded(in *Input, name string, r Record, extraLabels map[string]string) (*unstructured.Unstructured, error) {
	data, err := json.Marshal(r)
	if err != nil {
		return nil, fmt.Errorf("cannot encode the record of %q: %w", name, err)
	}

	u := &unstructured.Unstructured{Object: runtime.DeepCopyJSON(r.Object)}
	u.SetName(name)
	u.SetNamespace(in.Owner.Namespace)
	meta.AddLabels(u, classLabels(in, r))
	meta.AddLabels(u, extraLabels)
	meta.AddAnnotations(u, map[string]string{topology.AnnotationRecord: string(data)})

	return u, nil
}

func classLabels(in *Input, r Record) map[string]string {
	l := labels(in, r.Pool)
	l[topology.LabelClass] = r.Class

	return l
}

// renderDependency returns a Usage that keeps a recorded object until an object of the provider is gone. No function runs while a
// topology is being deleted, so these Usages alone keep the order then. Replaying the deletion avoids the garbage collector's backoff.
func renderDependency(in *Input, name string, of *unstructured.Unstructured, r Record, byKind, byName string) *protection.Usage {
	return &protection.Usage{
		APIVersion: protection.SchemeGroupVersion.String(), Kind: protection.UsageKind,
		Name: name, Namespace: in.Owner.Namespace, Labels: classLabels(in, r),
		Spec: protection.UsageSpec{
			Of: protection.NamespacedResource{
				APIVersion: of.GetAPIVersion(), Kind: of.GetKind(), ResourceRef: &protection.NamespacedResourceRef{Name: of.GetName()},
			},
			By: &protection.Resource{
				APIVersion: v1alpha1.SchemeGroupVersion.String(), Kind: byKind, ResourceRef: &protection.ResourceRef{Name: byName},
			},
			ReplayDeletion: new(true),
		},
	}
}

// renderKeptUsage returns an observed Usage with the fields that the function owns.
func renderKeptUsage(in *Input, seen *protection.Usage) *protection.Usage {
	r := Record{Class: seen.GetLabels()[topology.LabelClass], Pool: seen.GetLabels()[topology.LabelPool]}

	return &protection.Usage{
		TypeMeta: seen.TypeMeta,
		Name:     seen.GetName(), Namespace: in.Owner.Namespace, Labels: classLabels(in, r),
		Spec: seen.Spec,
	}
}

// renderVMs adds the VMs and the Usages that keep each of them until its TalosMachine is gone.
func renderVMs(in *Input, p Plan, objects map[string]object) error {
	for _, v := range p.VMs {
		record, name, usage := v.Record, machineName(in, v.Name), in.Usages[prefixVMUsage+v.Name]
		if !v.KeepVM {
			if v.KeepUsage {
				objects[prefixVMUsage+v.Name] = object{renderKeptUsage(in, usage), true}
			}
			continue
		}
		record.History = v.Next
		own := map[string]string{topology.LabelMachine: v.Name}
		if v.AssignedAddress != "" {
			own[topology.LabelReservation] = "true"
		}
		u, err := renderRecorded(in, name, record, own)
		if err == nil && v.OrphanVM {
			err = orphan(u, in.VMs[v.Name].Object)
		}
		if err != nil {
			return err
		}
		if objects[prefixVM+v.Name] = (object{u, v.VM != nil && v.Report.Waiting == ""}); v.KeepUsage {
			isProtected := v.VM != nil && v.VM.InUse && isEffective(usage)
			objects[prefixVMUsage+v.Name] = object{renderDependency(in, name+"-vm", u, record, v1alpha1.TalosMachineKind, name), isProtected}
		}
	}
	return nil
}

// resource identifies the VM as <kind>/<name>.
func (v PlannedVM) resource(in *Input) string {
	if v.VM == nil && !v.New {
		return in.Machines[v.Name].VM
	}
	return v.Record.kind().Kind + "/" + machineName(in, v.Name)
}
