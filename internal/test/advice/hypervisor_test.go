package advice

import (
	"fmt"
	"slices"
	"strings"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	fnv1 "github.com/crossplane/function-sdk-go/proto/v1"
	"google.golang.org/protobuf/types/known/structpb"
	admissionv1 "k8s.io/api/admission/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	topologyv1 "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

const vmKind = "VM"

// A vm is a composed VM and the machine that it runs.
type vm struct {
	object *unstructured.Unstructured
	box    *box
	// address, uuid and failure are the values in its status.
	address, uuid, failure string
	// isUsageStalled is true while the Usage of the VM has no effect, and hasOtherUsage while another Usage refers to the VM.
	isUsageStalled, hasOtherUsage bool
}

// vm returns the VM of a machine, or nil.
func (w *world) vm(machine string) *vm { return w.vms["vm-"+machine] }

// observeClasses adds the classes, the VMs and the TalosMachines of those VMs to a request, as Crossplane does.
func (w *world) observeClasses(req *fnv1.RunFunctionRequest) {
	required, all := req.GetRequiredResources(), &fnv1.Resources{}
	for name, v := range w.vms {
		u := v.object.DeepCopy()
		u.Object["status"] = map[string]any{"address": v.address, "uuid": v.uuid, "failure": v.failure}
		if v.hasOtherUsage || (w.usages["usage-"+name] != nil && !v.isUsageStalled) {
			meta.AddLabels(u, map[string]string{"crossplane.io/in-use": "true"})
		}
		all.Items = append(all.Items, w.resource(u))
		if slices.Contains(w.composed, name) {
			req.Observed.Resources[name] = w.resource(u)
		}
		found := &fnv1.Resources{}
		if m := w.machine(u.GetName()); m != nil {
			found.Items = append(found.Items, w.resource(m))
		}
		required["machine-"+strings.TrimPrefix(name, "vm-")] = found
	}
	required["reservations"] = &fnv1.Resources{}
	for name, s := range w.usages {
		if strings.HasPrefix(name, "reservation-") {
			required["reservations"].Items = append(required["reservations"].Items, &fnv1.Resource{Resource: s})
		}
	}
	if w.syncError != "" {
		status, err := structpb.NewValue(map[string]any{
			"conditions": []any{map[string]any{"type": "Synced", "status": "False", "message": w.syncError}},
		})
		w.must(err)
		req.Observed.Composite.Resource.Fields["status"], w.syncError = status, ""
	}
	classes := &v1alpha1.TalosMachineClassList{}
	w.must(w.List(w.t.Context(), classes))
	for i := range classes.Items {
		c := &classes.Items[i]
		required["class-"+c.GetName()] = &fnv1.Resources{Items: []*fnv1.Resource{w.resource(c)}}
		required["vms-"+c.GetName()], required["own-vms-"+c.GetName()], required["assigned-"+c.GetName()] = all, all, all
	}
}

// applyVM creates or updates a VM. A new VM starts a machine in maintenance mode.
func (w *world) applyVM(name string, u *unstructured.Unstructured) {
	u.SetOwnerReferences([]metav1.OwnerReference{{Kind: topologyv1.KindTopology, UID: w.topology.GetUID(), Controller: new(true)}})
	if u.GetName() == w.foreignVM {
		w.submit("/class-resource-adopted", admissionv1.Update, u, nil)
		w.syncError = "Unsynced resources: " + name
		return
	}
	if w.exceedsQuota && w.vms[name] == nil {
		w.syncError = fmt.Sprintf("cannot apply composed resource %q: exceeded quota", name)
		return
	}
	if v := w.vms[name]; v != nil {
		u.SetCreationTimestamp(v.object.GetCreationTimestamp())
		v.object = u
		return
	}
	u.SetCreationTimestamp(metav1.NewTime(w.clock.Now()))
	v := &vm{object: u, box: w.AddUnconfigured(fmt.Sprintf("vm-%d", len(w.Machines)))}
	if !w.stallsVMs {
		v.report()
	}
	if w.vms == nil {
		w.vms = map[string]*vm{}
	}
	w.vms[name] = v
}

// report makes the status of a VM match its machine.
func (v *vm) report() { v.address, v.uuid, v.failure = v.box.Address, v.box.UUID, "" }

// deleteVMs deletes the composed VMs that are no longer desired.
func (w *world) deleteVMs(desired map[string]*fnv1.Resource) {
	for name, v := range w.vms {
		if slices.Contains(w.composed, name) && desired[name] == nil {
			v.box.Down = "no route to host"
			delete(w.vms, name)
		}
	}
}
