package topology

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	fnv1 "github.com/crossplane/function-sdk-go/proto/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/machineclass"
	"github.com/maesh/provider-ichor/internal/topology/roster"
)

// Prefixes of the requirement names for a class, for all its VMs in the namespace, for the VMs of the topology that have its kind, and
// for the TalosMachine of a retiring VM.
const (
	requiredClass      = "class-"
	requiredVMs        = "vms-"
	requiredOwnVMs     = "own-vms-"
	requiredOneMachine = "machine-"
)

// A Group is the control plane or a pool that uses a class.
type Group struct {
	roster.Group

	// Use is nil while the class cannot be used. The VMs of the group are then left unchanged.
	Use *machineclass.Use
	// Problem explains why the class cannot be used.
	Problem *machineclass.Problem
}

// A classVM is a VM of any topology in the namespace.
type classVM struct {
	name    string
	created time.Time
}

// requireClasses adds the requirements for the classes and their VMs. A retiring VM also requires its TalosMachine by name, because the
// query by label misses a TalosMachine whose label was removed.
func requireClasses(f Facts, all map[string]*fnv1.ResourceSelector) {
	for _, g := range roster.ClassGroups(f.Spec) {
		all[requiredClass+g.From.Class] = &fnv1.ResourceSelector{
			ApiVersion: v1alpha1.SchemeGroupVersion.String(), Kind: v1alpha1.TalosMachineClassKind,
			Match: &fnv1.ResourceSelector_MatchName{MatchName: g.From.Class},
		}
	}

	for name, kind := range f.VMKinds {
		all[requiredVMs+name] = &fnv1.ResourceSelector{
			ApiVersion: kind.APIVersion, Kind: kind.Kind, Namespace: &f.Owner.Namespace,
			Match: &fnv1.ResourceSelector_MatchLabels{MatchLabels: &fnv1.MatchLabels{Labels: map[string]string{topology.LabelClass: name}}},
		}
		// A VM of an earlier class keeps its name while it is being deleted.
		all[requiredOwnVMs+name] = &fnv1.ResourceSelector{
			ApiVersion: kind.APIVersion, Kind: kind.Kind, Namespace: &f.Owner.Namespace,
			Match: &fnv1.ResourceSelector_MatchLabels{MatchLabels: &fnv1.MatchLabels{Labels: labels(f, "")}},
		}
	}

	for _, vm := range f.VMs {
		if vm.Record.Phase == Retiring {
			all[requiredOneMachine+vm.Name] = &fnv1.ResourceSelector{
				ApiVersion: v1alpha1.SchemeGroupVersion.String(), Kind: v1alpha1.TalosMachineKind, Namespace: &f.Owner.Namespace,
				Match: &fnv1.ResourceSelector_MatchName{MatchName: machineName(f, vm.Name)},
			}
		}
	}
}

// readClasses resolves the class of each group, and reads the VMs of those classes.
func (f *Facts) readClasses(req *fnv1.RunFunctionRequest) {
	f.VMKinds, f.ClassVMs, f.Gone = map[string]metav1.TypeMeta{}, map[string][]classVM{}, map[string]bool{}
	f.VMNames = map[string]bool{}

	for _, g := range roster.ClassGroups(f.Spec) {
		use, problem := f.resolveClass(req, g)
		f.Groups = append(f.Groups, Group{Group: g, Use: use, Problem: problem})
	}

	slices.SortFunc(f.VMs, func(a, b Resource) int { return strings.Compare(a.Name, b.Name) })

	for _, vm := range f.VMs {
		if found, known := req.GetRequiredResources()[requiredOneMachine+vm.Name]; known && len(found.GetItems()) == 0 {
			f.Gone[vm.Name] = true
		}
	}
}

func (f *Facts) resolveClass(req *fnv1.RunFunctionRequest, g roster.Group) (*machineclass.Use, *machineclass.Problem) {
	var class *v1alpha1.TalosMachineClass

	for _, r := range req.GetRequiredResources()[requiredClass+g.From.Class].GetItems() {
		class = &v1alpha1.TalosMachineClass{}
		if err := decode(r.GetResource(), class); err != nil {
			return nil, invalidClass(fmt.Errorf("cannot read TalosMachineClass %q: %w", g.From.Class, err))
		}
	}

	use, problem := machineclass.Resolve(class, g.From, f.Owner.Namespace, f.Owner.Base())
	if problem != nil {
		return nil, problem
	}

	if _, err := use.RenderVM(machineclass.Machine{Name: g.MachineName(1), Role: g.Role, Pool: g.Pool}); err != nil {
		return nil, invalidClass(err)
	}

	f.VMKinds[g.From.Class] = machineclass.VMKind(class)

	vms, known := req.GetRequiredResources()[requiredVMs+g.From.Class]
	own, knowsOwn := req.GetRequiredResources()[requiredOwnVMs+g.From.Class]

	if !known || !knowsOwn || !f.Complete {
		return nil, &machineclass.Problem{Reason: topology.ReasonProvisioning, Message: "The existing VMs are not known yet"}
	}

	f.readClassVMs(g.From.Class, slices.Concat(vms.GetItems(), own.GetItems()))

	return use, nil
}

func invalidClass(err error) *machineclass.Problem {
	return &machineclass.Problem{Reason: topology.ReasonTemplateInvalid, Message: err.Error() + ". An administrator must correct the class"}
}

// readClassVMs stores all VMs of a class in the namespace, oldest first. It adds the VMs of this topology that Crossplane has no
// reference to: those that are being deleted, and those whose reference was lost.
func (f *Facts) readClassVMs(class string, found []*fnv1.Resource) {
	created := map[string]time.Time{}

	for _, r := range found {
		u := &unstructured.Unstructured{Object: r.GetResource().AsMap()}

		name := u.GetLabels()[topology.LabelMachine]
		if name == "" {
			continue
		}

		f.VMNames[u.GetName()] = true

		if u.GetLabels()[topology.LabelClass] == class {
			created[u.GetName()] = u.GetCreationTimestamp().Time
		}

		if f.vm(name) == nil && !isEarlier(u, f.Owner.UID) {
			if vm, err := f.resourceOf(name, r.GetResource()); err == nil {
				f.VMs = append(f.VMs, vm)
			}
		}
	}

	for _, vm := range f.VMs {
		if vm.Record.Class == class {
			created[machineName(*f, vm.Name)] = vm.Created
		}
	}

	all := make([]classVM, 0, len(created))
	for name, at := range created {
		all = append(all, classVM{name, at})
	}

	slices.SortFunc(all, func(a, b classVM) int { return cmp.Or(a.created.Compare(b.created), strings.Compare(a.name, b.name)) })
	f.ClassVMs[class] = all
}

// vm returns the VM of a machine, or nil.
func (f Facts) vm(name string) *Resource {
	if i := slices.IndexFunc(f.VMs, func(vm Resource) bool { return vm.Name == name }); i >= 0 {
		return &f.VMs[i]
	}

	return nil
}

// controlPlaneGroup returns the group of the control plane, or nil if the control plane does not use a class.
func (f Facts) controlPlaneGroup() *Group {
	if len(f.Groups) > 0 && f.Groups[0].Role == v1alpha1.RoleControlPlane {
		return &f.Groups[0]
	}

	return nil
}

// defaultVersions fills in the versions of a topology that has none. An existing cluster keeps its versions, so that a change to the
// class upgrades no cluster.
func (f *Facts) defaultVersions() {
	g := f.controlPlaneGroup()

	switch {
	case g == nil || f.Spec.Versions != (v1alpha1.ClusterVersions{}):
	case f.Cluster.Exists:
		f.Spec.Versions = f.Cluster.Versions
	case g.Use != nil && g.Use.Class.Spec.Versions != nil:
		f.Spec.Versions = *g.Use.Class.Spec.Versions
	}
}

// record returns the record for a VM of the group with the given rendered template.
func (g Group) record(object map[string]any) Record {
	s := g.Use.Class.Spec

	return Record{
		Class: g.From.Class, Object: object, History: History{Phase: Pending}, Role: g.Role, Pool: g.Pool,
		Expressions: s.VM.VMExpressions, Install: s.Install, DestroysDisk: s.VM.DestroysDisk,
	}
}

// render returns the rendered template for a machine of the group.
func (g Group) render(name string) (map[string]any, error) {
	return g.Use.RenderVM(machineclass.Machine{Name: name, Role: g.Role, Pool: g.Pool})
}
