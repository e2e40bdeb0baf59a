package advice

import (
	"encoding/json"
	"strings"

	admissionv1 "k8s.io/api/admission/v1"
	apimeta "k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"

	topologyv1 "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// submit sends a request to one webhook, and records its refusal.
func (w *world) submit(path string, op admissionv1.Operation, object, old any) {
	raw := func(o any) runtime.RawExtension {
		data, err := json.Marshal(o)
		w.must(err)
		return runtime.RawExtension{Raw: data}
	}
	w.refused = ""
	if err := w.review(
		path,
		&admissionv1.AdmissionRequest{UID: "request", Operation: op, Object: raw(object), OldObject: raw(old)},
	); err != nil {
		w.refused = err.Error()
	}
}

// submitClass writes an approved class as a tenant, as a Composition, or as a user who may approve classes.
func submitClass(path string, isUpdate bool) func(*world) {
	return func(w *world) {
		old := newClass(className)
		old.Spec.Approved = isUpdate
		w.submit(path, admissionv1.Update, newClass(className), old)
	}
}

// approveClass writes the class as a user who may approve it. The API server then calls only the validating webhook.
func approveClass(w *world, _ string) { submitClass("/validate-class", false)(w) }

func (w *world) installKind(kind string, scope apimeta.RESTScope) {
	w.kinds.Add(schema.GroupVersionKind{Group: "example.org", Version: "v1", Kind: kind}, scope)
}

// submitKind changes the kind of the VMs of an approved class.
func (w *world) submitKind(kind string) {
	changed := newClass(className)
	changed.Spec.VM.Template.Raw = []byte(`{"apiVersion":"example.org/v1","kind":"` + kind + `"}`)
	w.submit("/validate-class", admissionv1.Update, changed, newClass(className))
}

func isAdmitted(w *world) bool { return w.refused == "" }

// submitClassPool returns the action that submits a topology whose control plane and pool use the class.
func submitClassPool(name string, replicas int) func(*world, string) {
	return func(w *world, _ string) {
		spec := topologyv1.TalosTopologySpec{
			Endpoint: "https://192.0.2.100:6443", Versions: v1alpha1.ClusterVersions{Talos: talosVersion, Kubernetes: kubernetesVersion},
			ControlPlanes: topologyv1.ControlPlanes{Count: 1, From: &topologyv1.Source{Class: className}},
			Pools:         []topologyv1.Pool{newClassPool(name, replicas)},
		}
		t := topologyv1.TalosTopology{Namespace: namespace, Name: cluster, Spec: spec}
		w.submit("/validate-topology", admissionv1.Create, t, nil)
	}
}

// submitNetwork returns the action that adds a network to a topology whose control plane uses the class. podCIDR may be empty.
func submitNetwork(podCIDR string) func(*world, string) {
	return func(w *world, _ string) {
		old := topologyv1.TalosTopology{Namespace: namespace, Name: cluster, Spec: topologyv1.TalosTopologySpec{
			Endpoint: "https://192.0.2.100:6443", Versions: v1alpha1.ClusterVersions{Talos: talosVersion, Kubernetes: kubernetesVersion},
			ControlPlanes: topologyv1.ControlPlanes{Count: 1, From: &topologyv1.Source{Class: className}},
		}}
		changed := old
		if podCIDR != "" {
			changed.Spec.Network = &v1alpha1.ClusterNetwork{PodCIDRs: []string{podCIDR}}
		}
		w.submit("/validate-topology", admissionv1.Update, changed, old)
	}
}

func refusedPool(name string, replicas int) func(*world) {
	return func(w *world) {
		w.createClass(className)
		submitClassPool(name, replicas)(w, "")
	}
}

// classAdmissionStories follow the advice of the webhooks. Package webhook tests which of them the API server calls for each user.
var classAdmissionStories = []story{
	{
		name: "PoolAboveLimit", begin: refusedPool("more", 25), told: refusal, ends: isAdmitted,
		ways: []follow{
			{words: "Reduce count or replicas", do: submitClassPool("more", 5)},
			{words: "have an administrator raise", do: func(w *world, _ string) {
				w.editClass(func(s *classSpec) { s.MaxMachines = 30 })
				submitClassPool("more", 25)(w, "")
			}},
		},
	},
	{
		name: "NetworkDiffers",
		begin: func(w *world) {
			w.createClass(className)
			w.grown(1, "cp-1")
			w.editCluster(func(c *v1alpha1.TalosCluster) {
				c.Spec.ForProvider.Network = &v1alpha1.ClusterNetwork{PodCIDRs: []string{"10.244.0.0/16"}}
			})
			submitNetwork("10.200.0.0/16")(w, "")
		},
		told: refusal, ends: isAdmitted,
		ways: []follow{{words: "Copy its", do: submitNetwork("10.244.0.0/16")}, {words: "omit the field", do: submitNetwork("")}},
	},
	{
		name: "PoolNameTaken", begin: refusedPool("cp", 1), told: refusal, ends: isAdmitted,
		ways: []follow{{words: "Rename the pool", do: submitClassPool("more", 1)}},
	},
	{
		name: "PoolNameTooLong", begin: refusedPool(strings.Repeat("x", 56), 1), told: refusal, ends: isAdmitted,
		ways: []follow{{words: "Shorten the name", do: submitClassPool("more", 1)}},
	},
	{
		name: "KindNotInstalled", begin: func(w *world) { w.submitKind("Server") }, told: refusal, ends: isAdmitted,
		ways: []follow{
			{words: "Correct the template", do: func(w *world, _ string) { w.submitKind(vmKind) }},
			{words: "install and activate its provider first", do: func(w *world, _ string) {
				w.installKind("Server", apimeta.RESTScopeNamespace)
				w.submitKind("Server")
			}},
		},
	},
	{
		name: "KindNotNamespaced",
		begin: func(w *world) {
			w.installKind("Server", apimeta.RESTScopeRoot)
			w.submitKind("Server")
		},
		told: refusal, ends: isAdmitted,
		ways: []follow{{words: "Use a namespaced kind", do: func(w *world, _ string) { w.submitKind(vmKind) }}},
	},
	{
		name: "MayNotApproveClass", begin: submitClass("/class-approval-without-right", false), told: refusal, ends: isAdmitted,
		ways: []follow{{words: "Omit approved, and have a user with that permission set it", do: approveClass}},
	},
	{
		name: "MayNotChangeClass", begin: submitClass("/class-approval-without-right", true), told: refusal, ends: isAdmitted,
		ways: []follow{{words: "change the approved", do: approveClass}, {words: "Have a user with that permission", do: approveClass}},
	},
	{
		name: "ComposedClassApproval", begin: submitClass("/class-approval-composed", false), told: refusal, ends: isAdmitted,
		ways: []follow{{words: "Omit approved from the Composition. Then have a user with permission", do: approveClass}},
	},
	{
		name:  "ComposedClassChange",
		begin: submitClass("/class-approval-composed", true),
		told:  refusal,
		ends:  isAdmitted,
		ways: []follow{
			{words: "Have a user with permission to approve classes set approved: false, review the changed class and approve it", do: approveClass},
		},
	},
	{
		name: "MayNotWriteVM",
		begin: withVM(func(w *world, _ string) {
			w.submit("/class-resource-without-right", admissionv1.Delete, nil, w.vm(firstVM).object)
		}),
		told: refusal,
		ways: []follow{{words: "remove a VM, edit its topology", do: replaceFirstVM.do, ends: replaceFirstVM.ends}},
	},
	{
		name:  "VMNameTaken",
		begin: withClass(func(w *world, _ string) { w.foreignVM = cluster + "-" + firstVM }),
		told:  refusal, ends: hasRunningVMs,
		ways: []follow{
			{words: "add the label", do: func(w *world, _ string) { w.foreignVM = "" }},
			{words: "delete the object", do: func(w *world, _ string) { w.foreignVM = "" }},
			{words: "use another name", do: editingPool(func(p *topologyv1.Pool) { p.Name = "other" })},
		},
	},
	{
		name: "ForeignMaintenanceAddress",
		begin: func(w *world) {
			composing(1, func(s *topologyv1.TalosTopologySpec) {
				listed := w.listed("w-2")
				listed.Approved = false
				s.Pools[0].Machines = append(s.Pools[0].Machines, listed)
			}, "cp-1")(w)
			w.editMachine(cluster+"-w-2", func(m *v1alpha1.TalosMachine) { m.Spec.ForProvider.MaintenanceAddress = wrongAddress })
			w.approveListed()
		},
		told: refusal, ends: ready(cluster + "-w-2"),
		ways: []follow{{words: "Remove maintenanceAddress", do: func(w *world, _ string) {
			w.editMachine(cluster+"-w-2", func(m *v1alpha1.TalosMachine) { m.Spec.ForProvider.MaintenanceAddress = "" })
		}}},
	},
}
