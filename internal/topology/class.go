package topology

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	fnv1 "github.com/crossplane/function-sdk-go/proto/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/compat"
	"github.com/maesh/provider-ichor/internal/decide/planner"
	"github.com/maesh/provider-ichor/internal/machineclass"
	"github.com/maesh/provider-ichor/internal/talos/address"
	"github.com/maesh/provider-ichor/internal/topology/roster"
	"github.com/maesh/provider-ichor/internal/versions"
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

// requireClasses adds the requirements for the classes and their VMs. A retiring VM also requires its TalosMachine by name, because the
// query by label misses a TalosMachine whose label was removed.
func requireClasses(in *Input, all map[string]*fnv1.ResourceSelector) {
	version, namespace := v1alpha1.SchemeGroupVersion.String(), &in.Owner.Namespace
	for _, g := range roster.ClassGroups(in.Spec) {
		all[requiredClass+g.From.Class] = selectByName(version, v1alpha1.TalosMachineClassKind, nil, g.From.Class)
	}
	for name, kind := range in.VMKinds {
		all[requiredVMs+name] = selectByLabels(kind.APIVersion, kind.Kind, namespace, map[string]string{topology.LabelClass: name})
		// A VM of an earlier class keeps its name while it is being deleted.
		all[requiredOwnVMs+name] = selectByLabels(kind.APIVersion, kind.Kind, namespace, labels(in, ""))
	}
	for _, vm := range in.VMs {
		if vm.Phase == planner.Retiring {
			all[requiredOneMachine+vm.Name] = selectByName(version, v1alpha1.TalosMachineKind, namespace, machineName(in, vm.Name))
		}
	}
}

// readClasses resolves the class of each group, reads the VMs of those classes, and compares the VMs with their classes.
func (in *Input) readClasses(req *fnv1.RunFunctionRequest) {
	for _, listed := range roster.ClassGroups(in.Spec) {
		g := Group{Group: listed}
		if g.Use, g.Problem = in.resolveClass(req, listed); g.Use != nil {
			g.Group.Group = roster.WithClass(listed.Group, g.Use.Class)
			g.Measure, g.Refusal = g.measure, in.refusalFor(listed.Group)
		}
		in.Groups = append(in.Groups, g)
	}
	in.applyClassDefaults()
	in.Roster.Spec.Talos = in.imageVersion()
	in.readReservations(req)
	for i := range in.Groups {
		if g := &in.Groups[i]; g.HasImage && in.Roster.Spec.Talos == "" {
			g.IsUsable, g.Problem = false, &machineclass.Problem{Reason: topology.ReasonProvisioning, Message: "The Talos version is not known yet"}
		}
	}
	for _, vm := range in.VMs {
		if g := in.group(vm.Role, vm.Pool); g != nil && g.IsUsable {
			vm.compareWith(g, in.Roster.Spec.Talos)
		}
		found, known := req.GetRequiredResources()[requiredOneMachine+vm.Name]
		vm.IsMachineGone = known && len(found.GetItems()) == 0
		vm.Report = machineclass.Read(vm.Updated.Expressions, vm.AssignedAddress, vm.Object)
		vm.At = address.Normalize(vm.Report.Address)
	}
}

func (in *Input) resolveClass(req *fnv1.RunFunctionRequest, g roster.Group) (*machineclass.Use, *machineclass.Problem) {
	var class *v1alpha1.TalosMachineClass
	for _, r := range req.GetRequiredResources()[requiredClass+g.Class].GetItems() {
		class = &v1alpha1.TalosMachineClass{}
		if err := decode(r.GetResource(), class); err != nil {
			return nil, machineclass.Invalid(fmt.Errorf("cannot read TalosMachineClass %q: %w", g.Class, err))
		}
	}
	use, problem := g.Resolve(class, in.Owner.Namespace, in.Owner.Base())
	if problem != nil {
		return nil, problem
	}
	in.VMKinds[g.Class] = machineclass.VMKind(class)
	vms, known := req.GetRequiredResources()[requiredVMs+g.Class]
	own, knowsOwn := req.GetRequiredResources()[requiredOwnVMs+g.Class]
	_, knowsReservations := req.GetRequiredResources()[requiredReservations]
	if in.HasRanges = in.HasRanges || len(class.Spec.Addresses) > 0; !known || !knowsOwn || !in.Complete ||
		(len(class.Spec.Addresses) > 0 && !knowsReservations) {
		return nil, &machineclass.Problem{Reason: topology.ReasonProvisioning, Message: "The existing VMs are not known yet"}
	}
	in.readClassVMs(g.Class, slices.Concat(vms.GetItems(), own.GetItems()))
	return use, nil
}

// readClassVMs stores all VMs of a class in the namespace, oldest first. It adds the VMs of this topology that Crossplane has no
// reference to: those that are being deleted, and those whose reference was lost.
func (in *Input) readClassVMs(class string, found []*fnv1.Resource) {
	created := map[string]time.Time{}
	for _, r := range found {
		u := &unstructured.Unstructured{Object: r.GetResource().AsMap()}
		name := u.GetLabels()[topology.LabelMachine]
		if name == "" {
			continue
		}
		if in.VMNames[u.GetName()] = true; u.GetLabels()[topology.LabelClass] == class {
			created[u.GetName()] = u.GetCreationTimestamp().Time
		}
		if in.VMs[name] == nil && !isEarlier(u, in.Owner.UID) {
			if vm, err := in.resourceOf(name, r.GetResource()); err == nil {
				in.VMs[name] = vm
			}
		}
	}
	for _, vm := range in.VMs {
		if vm.Class == class {
			created[machineName(in, vm.Name)] = vm.Created
		}
	}
	byAge := func(a, b string) int { return cmp.Or(created[a].Compare(created[b]), cmp.Compare(a, b)) }
	in.ClassVMs[class] = slices.SortedFunc(maps.Keys(created), byAge)
}

// group returns the group of a machine, or nil.
func (in *Input) group(role planner.Role, pool string) *Group {
	if i := slices.IndexFunc(in.Groups, func(g Group) bool { return g.Role == role && g.Pool == pool }); i >= 0 {
		return &in.Groups[i]
	}
	return nil
}

// controlPlaneGroup returns nil if the control plane does not use a class.
func (in *Input) controlPlaneGroup() *Group { return in.group(planner.ControlPlane, "") }

// applyClassDefaults fills in the versions, the networks and the add-ons of a topology. An existing cluster keeps its values, so that a
// change to the class upgrades no cluster.
func (in *Input) applyClassDefaults() {
	g := in.controlPlaneGroup()
	if g == nil {
		return
	}

	var class *v1alpha1.TalosMachineClass
	if g.Use != nil {
		class = g.Use.Class
	}

	switch {
	case in.Spec.Versions != (v1alpha1.ClusterVersions{}):
	case in.Cluster.Exists:
		in.Spec.Versions = in.Cluster.Object.Spec.ForProvider.Versions
	case class != nil && class.Spec.Versions != nil:
		in.Spec.Versions = *class.Spec.Versions
	}

	in.Spec.Network = roster.Network(in.Spec, class, in.Cluster.Object)
	in.Spec.Addons = roster.Addons(in.Spec, class, in.Cluster.Object)
}

// imageVersion returns the Talos version for new VMs: that of the current step toward the versions in the spec. After a manual upgrade to
// another minor version, it is the running one, because an older VM could not join.
func (in *Input) imageVersion() string {
	target, c := compat.Versions(in.Spec.Versions.Normalized()), in.Cluster.Object
	if c == nil {
		return target.Talos
	}
	step, _ := versions.Recorded(c).Step(versions.Running(c), versions.Promoted(c, target))
	if running := compat.Oldest(c.Status.AtProvider.Versions.Talos); compat.HasNewerMinor(running, step.Talos) {
		return running
	}
	return step.Talos
}

// record returns the record for a new VM of the group.
func (g Group) record(machine string, at planner.Placement) (Record, error) {
	object, err := g.Use.RenderVM(g.Machine(machine, at))
	settings, settingsErr := g.Use.Settings(g.Machine(machine, at))
	return Record{
		Class: g.Class, Object: object, Role: g.Role, Pool: g.Pool, Placement: at, Settings: settings,
		Expressions: g.Use.Class.Spec.VM.VMExpressions, ReplacesOnUpgrade: g.ReplacesOnUpgrade,
	}, cmp.Or(err, settingsErr)
}

// measure implements planner.Group.Measure.
func (g Group) measure(machine string, at planner.Placement) (int, error) {
	r, err := g.record(machine, at)
	if err != nil {
		return 0, machineclass.Invalid(err)
	}
	return r.size(), nil
}

// compareWith determines whether the template of a VM is outdated. A VM keeps its placement, so a new Talos version alone changes nothing.
// Corrected expressions apply to all VMs of the same class and kind. The settings describe the template, so an outdated VM keeps its own.
func (r *Resource) compareWith(g *Group, talosVersion string) {
	r.TalosVersion = cmp.Or(r.TalosVersion, talosVersion) // Earlier releases did not record it.
	now, err := g.record(r.Name, r.Placement)
	if err != nil {
		if g.Offers(r.Placement) { // Otherwise the VM is replaced anyway.
			r.Problem = machineclass.Invalid(fmt.Errorf("VM %s is left unchanged: %w", r.Name, err))
		}
		return
	}
	switch r.Outdated = now.revision() != r.Record.revision(); {
	case !r.Outdated && g.Offers(r.Placement):
		r.Updated = now
	case now.Class == r.Class && now.kind() == r.Record.kind():
		r.Updated.Expressions = now.Expressions
		r.Updated.Expressions.Address = cmp.Or(now.Expressions.Address, r.Record.Expressions.Address)
	}
}
