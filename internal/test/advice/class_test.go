package advice

import (
	"fmt"
	"strings"
	"time"

	fnv1 "github.com/crossplane/function-sdk-go/proto/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/intstr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	topologyv1 "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

const (
	className = "small"
	// firstVM is the first machine of the pool that uses the class.
	firstVM = "more-1"
)

type classSpec = v1alpha1.TalosMachineClassSpec

func vmTemplate(size string) runtime.RawExtension {
	return runtime.RawExtension{Raw: fmt.Appendf(nil, `{"apiVersion":"example.org/v1","kind":%q,"spec":{"size":%q}}`, vmKind, size)}
}

func labeledTemplate(cpus string) runtime.RawExtension {
	return runtime.RawExtension{
		Raw: fmt.Appendf(nil, `{"apiVersion":"example.org/v1","kind":%q,"metadata":{"labels":{"cpus":%q}}}`, vmKind, cpus),
	}
}

func newClass(name string) *v1alpha1.TalosMachineClass {
	return &v1alpha1.TalosMachineClass{Name: name, Spec: classSpec{
		Approved: true, Namespaces: []string{namespace}, MaxMachines: 20, Install: *settings().Install,
		Parameters: []v1alpha1.ClassParameter{{Name: "cpus", Type: v1alpha1.ParameterInteger, Default: new(intstr.FromInt(2))}},
		VM: v1alpha1.ClassVM{
			Template: vmTemplate("small"), DestroysDisk: true, AddressTimeout: &metav1.Duration{Duration: time.Minute},
			VMExpressions: v1alpha1.VMExpressions{Address: "object.status.address", UUID: "object.status.uuid", Error: "object.status.failure"},
		},
	}}
}

func (w *world) createClass(name string) { w.must(w.Create(w.t.Context(), newClass(name))) }

func (w *world) editClass(change func(*classSpec)) {
	c := &v1alpha1.TalosMachineClass{}
	w.must(w.Get(w.t.Context(), client.ObjectKey{Name: className}, c))
	change(&c.Spec)
	w.must(w.Update(w.t.Context(), c))
}

// editingClass returns the action that changes the class.
func editingClass(change func(*classSpec)) func(*world, string) {
	return func(w *world, _ string) { w.editClass(change) }
}

// editingPool returns the action that changes the pool that uses the class.
func editingPool(change func(*topologyv1.Pool)) func(*world, string) {
	return func(w *world, _ string) { change(w.classPool()) }
}

func newClassPool(name string, replicas int) topologyv1.Pool {
	return topologyv1.Pool{Name: name, Replicas: &replicas, From: &topologyv1.Source{Class: className}}
}

func (w *world) classPool() *topologyv1.Pool { return &w.topology.Spec.Pools[1] }

// withClass returns a running cluster whose topology has a new pool of one VM. The action runs before the VM is created.
func withClass(then func(*world, string)) func(*world) {
	return func(w *world) {
		composing(1, func(s *topologyv1.TalosTopologySpec) {
			w.createClass(className)
			s.Pools = append(s.Pools, newClassPool("more", 1))
			then(w, "")
		}, "cp-1")(w)
	}
}

// withVM is like withClass, but the action runs after the VM has joined.
func withVM(then func(*world, string)) func(*world) {
	return func(w *world) {
		withClass(func(*world, string) {})(w)
		w.await("the VM has joined", hasRunningVMs)
		then(w, "")
	}
}

// withEndpoint returns a new topology that takes its control plane and its endpoint from the class.
func withEndpoint(endpoint *v1alpha1.ClassEndpoint) func(*world) {
	return func(w *world) {
		w.createClass(className)
		w.editClass(func(s *classSpec) { s.Endpoint = endpoint })
		w.topology = &topologyv1.TalosTopology{
			APIVersion: topologyv1.SchemeGroupVersion.String(), Kind: topologyv1.KindTopology,
			Namespace: namespace, Name: cluster, UID: "topology",
			Spec: topologyv1.TalosTopologySpec{
				Versions:      v1alpha1.ClusterVersions{Talos: talosVersion, Kubernetes: kubernetesVersion},
				ControlPlanes: topologyv1.ControlPlanes{Count: 1, From: &topologyv1.Source{Class: className}},
			},
		}
	}
}

var (
	vmsMessage      = saysOf(topologyv1.TypeVMsReady)
	validityMessage = saysOf(topologyv1.TypeValid)
)

// hasRunningVMs reports whether at least one VM exists, and all machines and VMs are ready.
func hasRunningVMs(w *world) bool {
	for _, v := range w.vms {
		if !ready(v.object.GetName())(w) {
			return false
		}
	}
	return len(w.vms) > 0 && valid(w) && vmsMessage(w) == "" && hasEnough(w)
}

func isVMDeleted(name string) func(*world) bool {
	return func(w *world) bool { return w.vm(name) == nil }
}

func hasCluster(w *world) bool { return w.cluster() != nil }

func fatalMessage(w *world) string {
	for _, r := range w.told.GetResults() {
		if r.GetSeverity() == fnv1.Severity_SEVERITY_FATAL {
			return r.GetMessage()
		}
	}
	return ""
}

// replaceFirstVM follows the advice to replace a VM.
var replaceFirstVM = follow{
	words: "add " + firstVM + " to spec.removals",
	do:    func(w *world, _ string) { w.stallsVMs = false; w.removals(firstVM) },
	ends:  func(w *world) bool { return w.vm(firstVM) == nil && hasRunningVMs(w) },
}

// classStories follow the advice of a topology whose class cannot be used.
var classStories = []story{
	{
		name:  "ClassNotFound",
		begin: withClass(editingPool(func(p *topologyv1.Pool) { p.From.Class = "large" })),
		told:  vmsMessage, ends: hasRunningVMs,
		ways: []follow{
			{words: "Create it", do: func(w *world, _ string) { w.createClass("large") }},
			{words: "correct from.class", do: editingPool(func(p *topologyv1.Pool) { p.From.Class = className })},
		},
	},
	{
		name:  "ClassNotApproved",
		begin: withClass(editingClass(func(s *classSpec) { s.Approved = false })),
		told:  vmsMessage, ends: hasRunningVMs,
		ways: []follow{{words: "must set its spec.approved", do: editingClass(func(s *classSpec) { s.Approved = true })}},
	},
	{
		name:  "ClassOfAnotherSite",
		begin: withClass(editingClass(func(s *classSpec) { s.Site = site })),
		told:  vmsMessage, ends: hasRunningVMs,
		ways: []follow{{words: "Give both the same spec.site", do: editingClass(func(s *classSpec) { s.Site = "" })}},
	},
	{
		name:  "ClassForOtherNamespace",
		begin: withClass(editingClass(func(s *classSpec) { s.Namespaces = []string{"other"} })),
		told:  vmsMessage,
		ends:  hasRunningVMs,
		ways: []follow{
			{words: "must add the namespace", do: editingClass(func(s *classSpec) { s.Namespaces = append(s.Namespaces, namespace) })},
		},
	},
	{
		name: "UndeclaredParameter",
		begin: withClass(editingPool(func(p *topologyv1.Pool) {
			p.From.Parameters = &map[string]intstr.IntOrString{"cores": intstr.FromInt(4)}
		})),
		told: vmsMessage, ends: hasRunningVMs,
		ways: []follow{{words: "Correct from.parameters", do: editingPool(func(p *topologyv1.Pool) { p.From.Parameters = nil })}},
	},
	{
		name:  "InvalidTemplate",
		begin: withClass(editingClass(func(s *classSpec) { s.VM.Template = labeledTemplate("${params.cpus}") })),
		told:  vmsMessage, ends: hasRunningVMs,
		ways: []follow{
			{words: "use string() to convert a number", do: editingClass(func(s *classSpec) {
				s.VM.Template = labeledTemplate("${string(params.cpus)}")
			})},
			{words: "must correct the class", do: editingClass(func(s *classSpec) { s.VM.Template = vmTemplate("small") })},
		},
	},
	{
		name: "ClassLimit",
		begin: withClass(func(w *world, _ string) {
			w.editClass(func(s *classSpec) { s.MaxMachines = 1 })
			w.classPool().Replicas = new(2)
		}),
		told: vmsMessage, ends: hasRunningVMs,
		ways: []follow{
			{words: "Use fewer machines", do: editingPool(func(p *topologyv1.Pool) { p.Replicas = new(1) })},
			{words: "have an administrator raise its spec.maxMachines", do: editingClass(func(s *classSpec) { s.MaxMachines = 2 })},
		},
	},
	{
		name: "NoFreeAddress",
		begin: withClass(func(w *world, _ string) {
			w.editClass(func(s *classSpec) { s.Addresses = []string{"198.51.100.1-198.51.100.1"} })
			w.classPool().Replicas = new(2)
		}),
		told: vmsMessage, ends: hasRunningVMs,
		ways: []follow{
			{words: "Use fewer machines", do: editingPool(func(p *topologyv1.Pool) { p.Replicas = new(1) })},
			{
				words: "have an administrator extend its spec.addresses",
				do:    editingClass(func(s *classSpec) { s.Addresses[0] = "198.51.100.1-198.51.100.2" }),
			},
		},
	},
	{
		name: "SchematicWithRequiredExtensions",
		begin: withClass(func(w *world, _ string) {
			w.editClass(func(s *classSpec) { s.Extensions = []string{"qemu-guest-agent"} })
			w.classPool().Installer = &v1alpha1.Installer{Schematic: strings.Repeat("a", 64)}
		}),
		told: vmsMessage, ends: func(w *world) bool { return w.machine(cluster+"-"+firstVM) != nil },
		ways: []follow{{words: "Set installer.extensions", do: editingPool(func(p *topologyv1.Pool) {
			p.Installer = &v1alpha1.Installer{Extensions: &[]string{"iscsi-tools"}}
		})}},
	},
	{
		name: "TooManyLargeVMs",
		begin: withClass(func(w *world, _ string) {
			w.editClass(func(s *classSpec) { s.VM.Template = vmTemplate(strings.Repeat("x", 512<<10)) })
			w.classPool().Replicas = new(4)
		}),
		told: vmsMessage, ends: hasRunningVMs,
		ways: []follow{
			{words: "Use fewer machines", do: editingPool(func(p *topologyv1.Pool) { p.Replicas = new(1) })},
			{words: "a class with a smaller template", do: editingClass(func(s *classSpec) { s.VM.Template = vmTemplate("small") })},
		},
	},
	{
		name: "NoEndpoint", begin: withEndpoint(nil), told: saysOf(topologyv1.TypeClusterReady), ends: hasCluster,
		ways: []follow{{words: "Set spec.endpoint", do: func(w *world, _ string) { w.topology.Spec.Endpoint = "https://192.0.2.100:6443" }}},
	},
	{
		name: "EndpointPending", begin: withEndpoint(&v1alpha1.ClassEndpoint{URL: "''"}), told: saysOf(topologyv1.TypeClusterReady),
		ends: hasCluster,
		ways: []follow{{words: "Resumes automatically when it does", do: editingClass(func(s *classSpec) {
			s.Endpoint.URL = "'https://192.0.2.100:6443'"
		})}},
	},
	{
		name: "PoolNamedLikeControlPlane",
		begin: withClass(func(w *world, _ string) {
			w.topology.Spec.ControlPlanes.From, w.classPool().Name = &topologyv1.Source{Class: className}, "cp"
		}),
		told: validityMessage, ends: hasRunningVMs,
		ways: []follow{{words: "Rename the pool", do: editingPool(func(p *topologyv1.Pool) { p.Name = "more" })}},
	},
	{
		name:  "InvalidRepair",
		begin: withClass(editingPool(func(p *topologyv1.Pool) { p.Repair = &topologyv1.Repair{} })),
		told:  validityMessage, ends: hasRunningVMs,
		ways: []follow{{words: "repair.after", do: editingPool(func(p *topologyv1.Pool) { p.Repair.After.Duration = time.Hour })}},
	},
	{
		name:  "ClassAndInventory",
		begin: withClass(editingPool(func(p *topologyv1.Pool) { p.From.Inventory, p.Replicas = "rack", nil })),
		told:  validityMessage, ends: hasRunningVMs,
		ways: []follow{{words: "set its replicas, and remove from.inventory", do: editingPool(func(p *topologyv1.Pool) {
			p.From.Inventory, p.Replicas = "", new(1)
		})}},
	},
	{
		name: "ListedLikeVM",
		begin: withVM(func(w *world, _ string) {
			w.topology.Spec.Pools[0].Machines = append(w.topology.Spec.Pools[0].Machines, w.listed(firstVM))
		}),
		told: validityMessage, ends: ready(cluster+"-w-2", cluster+"-"+firstVM),
		ways: []follow{{words: "list it under another name", do: func(w *world, _ string) { w.topology.Spec.Pools[0].Machines[1].Name = "w-2" }}},
	},
}
