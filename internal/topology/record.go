package topology

import (
	"encoding/json"
	"fmt"
	"time"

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
)

// A Phase is the relation between a VM and its TalosMachine. It is stored on the VM, because a VM without a TalosMachine may be new or
// may have left the cluster.
type Phase string

// Phases of a VM.
const (
	// Pending means that the machine has never been approved, so the VM can be deleted at any time.
	Pending Phase = "Pending"
	// Attached means that the machine may be a cluster member. If its TalosMachine disappears, it is composed again.
	Attached Phase = "Attached"
	// Retiring means that the VM is deleted as soon as it has no TalosMachine.
	Retiring Phase = "Retiring"
)

// A Record is the content of AnnotationRecord. It holds everything that is needed to keep a resource unchanged without its class. Later
// releases must be able to read it.
type Record struct {
	Class string `json:"class"`
	// Object is the rendered template.
	Object map[string]any `json:"object"`

	// The remaining fields are set only for a VM.
	History `json:",inline"`

	Role         v1alpha1.MachineRole    `json:"role,omitempty"`
	Pool         string                  `json:"pool,omitempty"`
	Expressions  v1alpha1.VMExpressions  `json:"expressions,omitzero"`
	Install      v1alpha1.MachineInstall `json:"install,omitzero"`
	DestroysDisk bool                    `json:"destroysDisk,omitempty"`
}

// History is the part of a record that describes what has happened to the machine of a VM.
type History struct {
	Phase Phase `json:"phase,omitempty"`
	// WasAttached is true once the VM has been in phase Attached, and WasReady is true once its machine has been ready.
	WasAttached bool `json:"wasAttached,omitempty"`
	WasReady    bool `json:"wasReady,omitempty"`
}

// kind returns the kind of the recorded object.
func (r Record) kind() schema.GroupKind { return kindOf(r.Object) }

func kindOf(object map[string]any) schema.GroupKind {
	return (&unstructured.Unstructured{Object: object}).GroupVersionKind().GroupKind()
}

// A Resource is an existing VM or endpoint resource.
type Resource struct {
	// Name is the name of the machine or the endpoint resource within the topology.
	Name   string
	Record Record
	// Object is the observed object.
	Object  map[string]any
	Created time.Time
	// Referenced is true while the topology has a resource reference to the object.
	Referenced, Deleting bool
	// Controlled is false if the object has lost its owner reference, as in a restore. Crossplane deletes only objects that it controls.
	Controlled bool
	// InUse is true while Crossplane refuses to delete the object because of a Usage.
	InUse bool
}

// labelInUse is the label with which Crossplane selects the objects that its Usage webhook protects.
const labelInUse = "crossplane.io/in-use"

// resourceOf reads a VM or an endpoint resource. A tenant can add any object to the references of a topology, but cannot write one with
// LabelClass. An object without that label is therefore an error: its address cannot be trusted, and dropping it could delete a live VM.
func (f *Facts) resourceOf(name string, s *structpb.Struct) (Resource, error) {
	u := &unstructured.Unstructured{Object: s.AsMap()}
	r := Resource{
		Name: name, Object: u.Object, Created: u.GetCreationTimestamp().Time,
		Deleting: u.GetDeletionTimestamp() != nil, InUse: u.GetLabels()[labelInUse] == "true", Controlled: controlledBy(u, f.Owner.UID),
	}

	err := json.Unmarshal([]byte(u.GetAnnotations()[topology.AnnotationRecord]), &r.Record)
	if err != nil || r.Record.Class == "" || r.Record.Class != u.GetLabels()[topology.LabelClass] ||
		r.Record.kind() != kindOf(u.Object) || u.GetLabels()[topology.LabelTopology] != f.Owner.Base() {
		return r, untrustedError(u)
	}

	return r, nil
}

func untrustedError(u *unstructured.Unstructured) error {
	return fmt.Errorf("%s %q was not created by this topology, or its labels or its annotation %s were changed. Restore them. "+
		"Delete the object only if it is not part of a running cluster", u.GetKind(), u.GetName(), topology.AnnotationRecord)
}

// renderRecorded returns the object of a record, with the record itself as an annotation.
func renderRecorded(f Facts, name string, r Record, extraLabels map[string]string) (*unstructured.Unstructured, error) {
	data, err := json.Marshal(r)
	if err != nil {
		return nil, fmt.Errorf("cannot encode the record of %q: %w", name, err)
	}

	u := &unstructured.Unstructured{Object: runtime.DeepCopyJSON(r.Object)}
	u.SetName(name)
	u.SetNamespace(f.Owner.Namespace)
	meta.AddLabels(u, classLabels(f, r))
	meta.AddLabels(u, extraLabels)
	meta.AddAnnotations(u, map[string]string{topology.AnnotationRecord: string(data)})

	return u, nil
}

func classLabels(f Facts, r Record) map[string]string {
	l := labels(f, r.Pool)
	l[topology.LabelClass] = r.Class

	return l
}

// renderDependency returns a Usage that keeps a recorded object until an object of the provider is gone. No function runs while a
// topology is being deleted, so these Usages alone keep the order then. Replaying the deletion avoids the garbage collector's backoff.
func renderDependency(f Facts, name string, of *unstructured.Unstructured, r Record, byKind, byName string) *protection.Usage {
	return &protection.Usage{
		TypeMeta:   metav1.TypeMeta{APIVersion: protection.SchemeGroupVersion.String(), Kind: protection.UsageKind},
		ObjectMeta: metav1.ObjectMeta{Name: name, Namespace: f.Owner.Namespace, Labels: classLabels(f, r)},
		Spec: protection.UsageSpec{
			Of: protection.NamespacedResource{
				APIVersion: of.GetAPIVersion(), Kind: of.GetKind(), ResourceRef: &protection.NamespacedResourceRef{Name: of.GetName()},
			},
			By: &protection.Resource{
				APIVersion: v1alpha1.SchemeGroupVersion.String(), Kind: byKind, ResourceRef: &protection.ResourceRef{Name: byName},
			},
			ReplayDeletion: ptr.To(true),
		},
	}
}

// renderKeptUsage returns an observed Usage with the fields that the function owns.
func renderKeptUsage(f Facts, seen *protection.Usage) *protection.Usage {
	r := Record{Class: seen.GetLabels()[topology.LabelClass], Pool: seen.GetLabels()[topology.LabelPool]}

	return &protection.Usage{
		TypeMeta:   seen.TypeMeta,
		ObjectMeta: metav1.ObjectMeta{Name: seen.GetName(), Namespace: f.Owner.Namespace, Labels: classLabels(f, r)},
		Spec:       seen.Spec,
	}
}

// renderVMs adds the VMs and the Usages that keep each of them until its TalosMachine is gone.
func renderVMs(f Facts, p Plan, objects map[string]object) error {
	for _, v := range p.VMs {
		if !v.KeepVM {
			if v.KeepUsage {
				objects[prefixVMUsage+v.Name] = object{renderKeptUsage(f, f.Usages[prefixVMUsage+v.Name]), true}
			}

			continue
		}

		record, name := v.Record, machineName(f, v.Name)
		record.History = History{Phase: v.Phase, WasAttached: record.WasAttached || v.Phase == Attached, WasReady: v.wasReady()}

		u, err := renderRecorded(f, name, record, map[string]string{topology.LabelMachine: v.Name})
		if err != nil {
			return err
		}

		objects[prefixVM+v.Name] = object{u, v.VM != nil && v.Report.Waiting == ""}

		if v.KeepUsage {
			usage := renderDependency(f, name+"-vm", u, record, v1alpha1.TalosMachineKind, name)
			objects[prefixVMUsage+v.Name] = object{usage, f.isVMProtected(v.Member)}
		}
	}

	return nil
}

// resource identifies the VM as <kind>/<name>.
func (m *Member) resource(f Facts) string {
	if m.VM == nil && !m.New {
		return m.Machine.VM
	}

	return m.Record.kind().Kind + "/" + machineName(f, m.Name)
}
