package advice

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/crossplane/crossplane-runtime/v2/pkg/logging"
	fnv1 "github.com/crossplane/function-sdk-go/proto/v1"
	"google.golang.org/protobuf/types/known/structpb"
	admissionv1 "k8s.io/api/admission/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	topologyv1 "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/topology"
)

const composedAs = "crossplane.io/composition-resource-name"

// compose is what Crossplane does with the topology in a pass: it asks the function, deletes what that drops, and applies the
// rest.
func (w *world) compose() {
	w.t.Helper()
	found := &fnv1.Resources{}
	req := &fnv1.RunFunctionRequest{
		Observed:          &fnv1.State{Composite: w.resource(w.topology), Resources: map[string]*fnv1.Resource{}},
		RequiredResources: map[string]*fnv1.Resources{"machines": found, "cluster": {}},
	}
	w.stocked(req.RequiredResources)
	w.observeClasses(req)
	if w.claim != nil {
		req.RequiredResources["claim"] = &fnv1.Resources{Items: []*fnv1.Resource{w.resource(w.claim)}}
	}
	machines := &v1alpha1.TalosMachineList{}
	w.must(w.List(w.t.Context(), machines))
	objects := []client.Object{}
	if c := w.cluster(); c != nil {
		objects = append(objects, c)
		req.RequiredResources["cluster"].Items = []*fnv1.Resource{w.resource(c)}
	}
	for i := range machines.Items {
		objects = append(objects, &machines.Items[i])
	}
	for _, o := range objects {
		name := o.GetAnnotations()[composedAs]
		if slices.Contains(w.composed, name) {
			req.Observed.Resources[name] = w.resource(o)
		}
		if strings.HasPrefix(name, "machine-") {
			found.Items = append(found.Items, w.resource(o))
		}
	}
	for _, name := range w.composed {
		if u := w.usages[name]; u != nil {
			req.Observed.Resources[name] = &fnv1.Resource{Resource: u}
		}
	}
	rsp, err := topology.NewFunction(logging.NewNopLogger(), w.clock).RunFunction(w.t.Context(), req)
	w.must(err)
	w.told = rsp
	if w.meanwhile != nil {
		w.meanwhile()
		w.meanwhile = nil
	}
	if slices.ContainsFunc(rsp.GetResults(), func(r *fnv1.Result) bool { return r.GetSeverity() == fnv1.Severity_SEVERITY_FATAL }) {
		return
	}
	desired := rsp.GetDesired().GetResources()
	for _, o := range objects {
		if name := o.GetAnnotations()[composedAs]; slices.Contains(w.composed, name) && desired[name] == nil {
			w.kubectlDelete(o)
		}
	}
	w.deleteVMs(desired)
	w.composed, w.usages = nil, map[string]*structpb.Struct{}
	for name, r := range desired {
		w.composed = append(w.composed, name)
		w.apply(name, r.GetResource())
	}
}

func (w *world) resource(o any) *fnv1.Resource {
	w.t.Helper()
	if object, ok := o.(client.Object); ok && object.GetObjectKind().GroupVersionKind().Empty() {
		gvk, err := w.GroupVersionKindFor(object)
		w.must(err)
		object.GetObjectKind().SetGroupVersionKind(gvk)
	}
	raw, err := json.Marshal(o)
	w.must(err)
	s := &structpb.Struct{}
	w.must(s.UnmarshalJSON(raw))
	return &fnv1.Resource{Resource: s}
}

// apply one object that the function desires. Its Usages exist on paper only.
func (w *world) apply(name string, s *structpb.Struct) {
	w.t.Helper()
	u := &unstructured.Unstructured{Object: s.AsMap()}
	var want, now client.Object
	switch u.GetKind() {
	case v1alpha1.TalosClusterKind:
		want, now = &v1alpha1.TalosCluster{}, &v1alpha1.TalosCluster{}
	case v1alpha1.TalosMachineKind:
		want, now = &v1alpha1.TalosMachine{}, &v1alpha1.TalosMachine{}
	case vmKind:
		w.applyVM(name, u)
		return
	default: // Crossplane says at once that a Usage is in place.
		status, err := structpb.NewValue(map[string]any{"conditions": []any{map[string]any{"type": "Ready", "status": "True"}}})
		w.must(err)
		s.Fields["status"] = status
		w.usages[name] = s
		return
	}
	raw, err := u.MarshalJSON()
	w.must(err)
	w.must(json.Unmarshal(raw, want))
	there := w.get(now, u.GetName())
	before := now.DeepCopyObject().(client.Object)
	annotations := now.GetAnnotations()
	if annotations == nil {
		annotations = map[string]string{}
	}
	for _, owned := range []string{
		v1alpha1.AnnotationAllowDelete, v1alpha1.AnnotationPrepareRemoval, topologyv1.AnnotationCheckVolumes, topologyv1.AnnotationReplaces,
		topologyv1.AnnotationNamedInRemovals,
	} {
		delete(annotations, owned)
	}
	maps.Copy(annotations, want.GetAnnotations())
	annotations[composedAs] = name
	switch want := want.(type) {
	case *v1alpha1.TalosCluster:
		want.Spec.ManagedResourceSpec = managed()
		c := now.(*v1alpha1.TalosCluster)
		if !equality.Semantic.DeepEqual(c.Spec, want.Spec) {
			c.Generation++ // As a real API server counts.
		}
		c.Spec = want.Spec
	case *v1alpha1.TalosMachine:
		want.Spec.ManagedResourceSpec = managed()
		m := now.(*v1alpha1.TalosMachine)
		m.SetManagedFields(nil)
		if applied := saysApproved; want.Spec.ForProvider.Approved {
			if want.Spec.ForProvider.Site != "" {
				applied = saysApprovedAtSite
			}
			m.SetManagedFields([]metav1.ManagedFieldsEntry{{
				Manager: asTopology, Operation: metav1.ManagedFieldsOperationApply, FieldsV1: metav1.NewFieldsV1(applied),
			}})
		}
		want.Spec.ForProvider.Site = cmp.Or(want.Spec.ForProvider.Site, m.Spec.ForProvider.Site)
		want.Spec.ForProvider.Approved = want.Spec.ForProvider.Approved || m.Spec.ForProvider.Approved // What others have set stays.
		want.Spec.ForProvider.MaintenanceAddress = cmp.Or(want.Spec.ForProvider.MaintenanceAddress, m.Spec.ForProvider.MaintenanceAddress)
		if there {
			want.SetManagementPolicies(m.GetManagementPolicies())
		}
		m.Spec = want.Spec
	}
	now.SetAnnotations(annotations)
	now.SetLabels(want.GetLabels())
	if there {
		if w.carriesOut(admissionv1.Update, now, before) {
			w.must(w.Update(w.t.Context(), now))
		}
		return
	}
	now.SetNamespace(namespace)
	now.SetName(u.GetName())
	now.SetUID(types.UID("uid-of-" + u.GetName()))
	now.SetOwnerReferences([]metav1.OwnerReference{
		{
			APIVersion: topologyv1.SchemeGroupVersion.String(),
			Kind:       topologyv1.KindTopology,
			Name:       cluster,
			UID:        w.topology.GetUID(),
			Controller: new(true),
		},
	})
	if w.carriesOut(admissionv1.Create, now, nil) {
		w.must(w.Create(w.t.Context(), now))
	}
}

// What the API server notes down of Crossplane when that applies a machine which its topology approves.
const (
	asTopology         = "apiextensions.crossplane.io/composed/topology"
	saysApproved       = `{"f:spec":{"f:forProvider":{"f:approved":{}}}}`
	saysApprovedAtSite = `{"f:spec":{"f:forProvider":{"f:approved":{},"f:site":{}}}}`
)

// carriesOut reports whether Crossplane may write what it composes for the topology. A refusal is an event of the topology.
func (w *world) carriesOut(op admissionv1.Operation, o, old client.Object) bool {
	w.t.Helper()
	w.manager = asTopology
	err := w.admit(op, o, old)
	w.manager = ""
	o.SetManagedFields(nil)
	if err != nil {
		w.refused = err.Error()
	}
	return err == nil
}

// saysOf is what a condition of the topology says.
func saysOf(condition string) func(w *world) string {
	return func(w *world) string {
		for _, c := range w.told.GetConditions() {
			if c.GetType() == condition {
				return c.GetMessage()
			}
		}
		return ""
	}
}

// composing is a cluster that came up from a topology with so many control planes and one worker; then its declaration is changed.
func composing(count int, change func(s *topologyv1.TalosTopologySpec), names ...string) func(w *world) {
	return func(w *world) {
		w.t.Helper()
		w.declareTopology(count, names...)
		w.from(fmt.Sprint("topology", count, names), func() { w.composeAll(names) })
		change(&w.topology.Spec)
		w.turn()
	}
}

// declareTopology declares the named control planes and one worker.
func (w *world) declareTopology(count int, names ...string) {
	w.topology = &topologyv1.TalosTopology{
		APIVersion: topologyv1.SchemeGroupVersion.String(), Kind: topologyv1.KindTopology,
		Namespace: namespace, Name: cluster, UID: "topology",
		Spec: topologyv1.TalosTopologySpec{
			Endpoint: "https://192.0.2.100:6443", Versions: v1alpha1.ClusterVersions{Talos: talosVersion, Kubernetes: kubernetesVersion},
			ControlPlanes: topologyv1.ControlPlanes{Count: count, Settings: settings()},
		},
	}
	s := &w.topology.Spec
	for _, name := range names {
		s.ControlPlanes.Machines = append(s.ControlPlanes.Machines, w.listed(name))
	}
	s.Pools = []topologyv1.Pool{{Name: "pool", Settings: settings(), Machines: []topologyv1.Machine{w.listed("w-1")}}}
}

// composeAll has the cluster of the topology come up. Its PKI is there.
func (w *world) composeAll(names []string) {
	w.t.Helper()
	w.createPKI(map[string]string{v1alpha1.AnnotationClusterUID: "uid-of-" + cluster, v1alpha1.AnnotationEndpoints: w.topology.Spec.Endpoint})
	all := []string{cluster + "-w-1"}
	for _, name := range names {
		all = append(all, cluster+"-"+name)
	}
	w.await("the topology is up", ready(all...))
}

func settings() topologyv1.Settings {
	return topologyv1.Settings{Install: &v1alpha1.MachineInstall{Disk: "/dev/sda"}}
}

func (w *world) listed(name string) topologyv1.Machine {
	return topologyv1.Machine{Name: name, Address: w.AddUnconfigured(name).Address, Approved: true}
}

func (w *world) removals(names ...string) { w.topology.Spec.Removals = names }

func unlist(s *topologyv1.TalosTopologySpec) { s.Pools[0].Machines = nil }

func valid(w *world) bool { return saysOf(topologyv1.TypeValid)(w) == "" }

// topologyStories follow what a topology says.
var topologyStories = []story{
	{
		name:  "Kept",
		begin: composing(1, unlist, "cp-1"),
		told:  saysOf(topologyv1.TypeMachinesListed), ends: func(w *world) bool { return saysOf(topologyv1.TypeMachinesListed)(w) == "" },
		ways: []follow{
			{words: "To remove a machine, add its name to spec.removals",
				do: func(w *world, _ string) { w.removals("w-1") }, ends: gone(cluster + "-w-1")},
			{words: "To keep it, list it again", do: func(w *world, _ string) {
				w.topology.Spec.Pools[0].Machines = []topologyv1.Machine{{Name: "w-1", Address: w.box("w-1").Address, Approved: true}}
			}},
		},
	},
	{
		name: "Recreated",
		begin: func(w *world) {
			composing(1, func(*topologyv1.TalosTopologySpec) {}, "cp-1")(w)
			w.topology.UID, w.composed = "recreated", nil
		},
		told: saysOf(topologyv1.TypeClusterReady),
		ends: func(w *world) bool { return w.cluster() != nil && metav1.IsControlledBy(w.cluster(), w.topology) },
		ways: []follow{{words: "Resumes automatically when they are deleted", do: func(w *world, _ string) {
			w.takeDown()
			w.await("the earlier cluster is deleted", clusterGone)
			w.lost(w.machine(cluster + "-cp-1")) // The garbage collector deletes the machines of the earlier topology.
			w.lost(w.machine(cluster + "-w-1"))
		}}},
	},
	{
		name: "EditedComposite",
		begin: func(w *world) {
			composing(1, func(*topologyv1.TalosTopologySpec) {}, "cp-1")(w)
			claim := *w.topology
			claim.Generation, w.claim = 3, &claim
			w.removals("w-9")
		},
		told: saysOf(topologyv1.TypeClaimObserved),
		ends: func(w *world) bool { return saysOf(topologyv1.TypeClaimObserved)(w) == "Generation 3" },
		ways: []follow{{words: "undo any direct edit of the composite", do: func(w *world, _ string) { w.removals() }}},
	},
	{
		name:  "Removed",
		begin: composing(1, func(s *topologyv1.TalosTopologySpec) { s.Removals = []string{"w-9"} }, "cp-1"),
		told:  saysOf(topologyv1.TypeRemoval),
		ends:  func(w *world) bool { return saysOf(topologyv1.TypeRemoval)(w) == "No removal is requested" },
		ways:  []follow{{words: "Remove them from spec.removals", do: func(w *world, _ string) { w.removals() }}},
	},
	{
		name:  "BelowCount",
		begin: composing(3, func(s *topologyv1.TalosTopologySpec) { s.Removals = []string{"cp-3"} }, three...),
		told:  saysOf(topologyv1.TypeRemoval), ends: gone(cluster + "-cp-3"),
		ways: []follow{
			{words: "List a replacement first", do: func(w *world, _ string) {
				w.topology.Spec.ControlPlanes.Machines = append(w.topology.Spec.ControlPlanes.Machines, w.listed("cp-4"))
			}},
			{words: "lower spec.controlPlanes.count", do: func(w *world, _ string) { w.topology.Spec.ControlPlanes.Count = 1 }},
		},
	},
	{
		name: "EvenTopology",
		begin: func(w *world) {
			composing(3, func(*topologyv1.TalosTopologySpec) {}, three...)(w)
			w.topology.Spec.ControlPlanes.Machines = append(w.topology.Spec.ControlPlanes.Machines, w.listed("cp-4"))
			w.await("cp-4 has joined", ready(cluster+"-cp-4"))
			w.removals("w-1")
		},
		told: saysOf(topologyv1.TypeRemoval), ends: gone(cluster + "-w-1"),
		ways: []follow{{words: "Finish the control plane change first", do: func(w *world, _ string) { w.removals("w-1", "cp-4") }}},
	},
	{
		name: "NoDisk",
		begin: composing(1, func(s *topologyv1.TalosTopologySpec) {
			s.Pools = append(s.Pools, topologyv1.Pool{Name: "more", Machines: []topologyv1.Machine{{Name: "w-2", Address: "192.0.2.77"}}})
		}, "cp-1"),
		told: saysOf(topologyv1.TypeValid),
		ends: valid,
		ways: []follow{
			{words: "set install.disk or install.diskSelector on the machine, or on its pool or spec.controlPlanes", do: func(w *world, _ string) {
				w.topology.Spec.Pools[1].Settings = settings()
			}},
		},
	},
	{
		name: "AnotherRole",
		begin: composing(1, func(s *topologyv1.TalosTopologySpec) {
			s.ControlPlanes.Machines = append(s.ControlPlanes.Machines, s.Pools[0].Machines[0])
			s.Pools[0].Machines = nil
		}, "cp-1"),
		told: saysOf(topologyv1.TypeValid), ends: gone(cluster + "-w-1"),
		ways: []follow{{words: `remove it from the list and add "w-1" to spec.removals; after it is deleted, list it under a new name`,
			do: func(w *world, _ string) {
				list := w.topology.Spec.ControlPlanes.Machines
				w.topology.Spec.ControlPlanes.Machines = list[:1]
				w.removals("w-1")
				w.await("w-1 is gone", gone(cluster+"-w-1"))
				list[1].Name = "cp-2"
				w.topology.Spec.ControlPlanes.Machines = list
			}, ends: ready(cluster + "-cp-2")}},
	},
	{
		name:  "Protected",
		begin: composing(1, func(*topologyv1.TalosTopologySpec) {}, "cp-1"),
		told:  saysOf(topologyv1.TypeDeletionProtected), ends: func(w *world) bool { return len(w.usages) == 0 },
		ways: []follow{{words: `annotate this resource with ichor.maesh.dev/allow-delete: "true" and delete it`, do: func(w *world, told string) {
			w.allowTopology(told)
		}}},
	},
	{
		name:  "Guarded",
		begin: composing(1, func(*topologyv1.TalosTopologySpec) {}, "cp-1"),
		told: func(w *world) string {
			return w.usages["deletion-guard"].GetFields()["spec"].GetStructValue().GetFields()["reason"].GetStringValue()
		},
		ends: func(w *world) bool { return len(w.usages) == 0 },
		ways: []follow{{words: `annotate the TalosTopology prod with ichor.maesh.dev/allow-delete: "true" and delete it again`,
			do: func(w *world, told string) {
				w.allowTopology(told)
			}}},
	},
	{
		name: "Unprotected",
		begin: func(w *world) {
			composing(1, func(*topologyv1.TalosTopologySpec) {}, "cp-1")(w)
			w.allowTopology(v1alpha1.AnnotationAllowDelete + `: "true"`)
		},
		told: saysOf(topologyv1.TypeDeletionProtected), ends: func(w *world) bool { return len(w.usages) == 1 },
		ways: []follow{{words: "Remove the annotation ichor.maesh.dev/allow-delete to protect it again", do: func(w *world, _ string) {
			w.topology.SetAnnotations(nil)
		}}},
	},
	{
		name: "WithoutNamespace",
		begin: func(w *world) {
			composing(1, func(*topologyv1.TalosTopologySpec) {}, "cp-1")(w)
			w.topology.Kind = topologyv1.KindLegacyTopology
			w.topology.SetNamespace("")
		},
		told: saysOf(topologyv1.TypeValid), ends: valid,
		ways: []follow{{words: "create a TalosTopologyClaim, or a TalosTopology, instead", do: func(w *world, _ string) {
			w.topology.Kind = topologyv1.KindTopology
			w.topology.SetNamespace(namespace)
		}}},
	},
}

func (w *world) allowTopology(told string) {
	found := toldAnnotation.FindStringSubmatch(told)
	w.topology.SetAnnotations(map[string]string{found[1]: found[2]})
}
