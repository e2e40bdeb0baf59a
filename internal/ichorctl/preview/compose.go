package preview

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/planner"
	"github.com/maesh/provider-ichor/internal/machineclass"
	"github.com/maesh/provider-ichor/internal/topology/roster"
)

// placeholderMark separates the pool from the number in the name of a machine that an inventory has yet to provide.
const placeholderMark = "-#"

// future is the creation time of new machines, which are newer than all existing ones.
var future = time.Unix(1<<40, 0)

func clusterFor(t *topology.TalosTopology) *v1alpha1.TalosCluster {
	c := &v1alpha1.TalosCluster{Namespace: t.GetNamespace(), Name: t.GetName()}
	c.Spec.ForProvider = roster.Cluster(t.Spec)
	c.SetProviderConfigReference(t.Spec.ProviderConfigRef)
	return c
}

// compose adds the machines and VMs that the planner would leave. If the files lack the topology, only its VMs change.
func (d *ClusterObjects) compose(t *topology.TalosTopology, before ClusterObjects) {
	r, classes := rosterWithSamples(t, before), map[string]*groupClass{}
	for _, g := range roster.ClassGroups(t.Spec) {
		classes[g.Pool] = &groupClass{ClusterObjects: d, before: before, owner: t, group: g, use: d.resolveClass(t, g)}
	}
	d.vms = before.existingVMs(t.GetName())
	for name, v := range d.vms {
		if m := before.Machines[name]; m != nil && m.IsPreparingRemoval() { // The manifests can still cancel that removal.
			v.State = topology.ReasonRunning
			d.vms[name] = v
		}
	}
	o := d.observe(r.Spec, classes, before)
	o.SpecErr = roster.CheckDuplicates(roster.List(t.Spec))
	out := settle(o)
	d.addFindings(r.Spec, out, before)
	pools := map[string]bool{}
	for _, vm := range slices.Concat(out.created, out.deleted) {
		pools[vm.Pool] = true
	}
	for pool := range pools {
		d.markVMs(t, pool, classes[pool], out)
	}
	for machine := range out.wiped {
		if name := r.Spec.ObjectName(machine); d.vms[name].effect != ReplacesVM && (d.topology != nil || hasVM(before.Machines[name])) {
			d.wiped[name] = true
			delete(d.Machines, name)
		}
	}
	for _, e := range out.desired {
		d.addMachine(t, r, e, classes[e.Pool], before)
	}
	for _, name := range slices.Sorted(maps.Keys(before.Machines)) {
		switch was, v := before.Machines[name], d.vms[name]; {
		case meta.WasDeleted(was), v.State == topology.ReasonDeleting:
			d.addNote(name + " is past its point of no return, so its removal finishes regardless of the manifests.")
			fallthrough
		case v.effect == ReplacesVM && d.Machines[name] == nil:
			d.Machines[name], d.wiped[name] = was, false
		}
	}
}

// addFindings records what the topology would report.
func (d *ClusterObjects) addFindings(s planner.Spec, out outcome, before ClusterObjects) {
	d.specErr = out.SpecErr
	for _, p := range out.Problems {
		d.problems = append(d.problems, Problem(p))
	}
	if len(out.MissingInventory) > 0 && d.topology != nil {
		d.addNote("These pools stay unchanged until their inventory exists: " + strings.Join(out.MissingInventory, ", "))
	}
	for _, vm := range out.created {
		if name := s.ObjectName(vm.Name); before.Machines[name] != nil {
			d.specErr = fmt.Errorf("a new VM would take the name of TalosMachine %q. List that machine in the topology", name)
		}
	}
}

// observe returns the input of the planner, and compares the VMs with their classes. It assumes a ready cluster without a pause, a window
// or a repair. Names stand for the addresses of VMs and inventory machines, because samples share one.
func (d *ClusterObjects) observe(s planner.Spec, classes map[string]*groupClass, before ClusterObjects) planner.Observed {
	o := planner.Observed{
		Spec: s, Now: future, IsComplete: true, CanComposeCluster: true, Usages: map[string]bool{},
		Cluster: planner.Cluster{Exists: true, Ready: isTrue}, LastNumbers: before.lastNumbers(),
	}
	for i, g := range o.Groups {
		class, isAvailable := d.Classes[g.Class]
		if g.RepairAfter, g.IsUsable, g.Limit = 0, !isAvailable, roster.MaxVMs; classes[g.Pool].use != nil {
			g = roster.WithClass(g, class)
		}
		o.Groups[i] = g
	}
	for _, p := range o.Pools {
		for i := range p.Offers {
			p.Offers[i].At, p.Offers[i].NameErr = p.Offers[i].Name, nil
		}
	}
	o.Machines = before.observeMachines(s, d.vms)
	for _, name := range slices.Sorted(maps.Keys(d.vms)) {
		v := d.vms[name]
		v.TalosVersion = cmp.Or(v.TalosVersion, s.Talos)
		if c := classes[v.Pool]; c != nil && v.State != topology.ReasonDeleting {
			v.effect, v.cause = c.evaluateRevision(v)
		}
		observed := v.observe(classes[v.Pool], before.Machines[name] != nil)
		if v.Revision == "" {
			assumePlacement(&observed, o)
		}
		if m := before.Machines[name]; m != nil {
			p := m.Spec.ForProvider
			observed.Report = planner.Report{Address: p.Address, UUID: p.UUID, HardwareAddress: p.HardwareAddress}
			observed.Created = m.GetCreationTimestamp().Time
			observed.Deleting = observed.Deleting || meta.WasDeleted(m)
		}
		if v.effect == ReplacesVM {
			v.effect = "" // The planner decides whether an outdated VM is replaced.
		}
		d.vms[name], o.VMs = v, append(o.VMs, observed)
	}
	o.ClassVMs = classVMs(s, o.VMs)
	return o
}

// observeMachines returns the TalosMachines that a topology has composed. The composition function observes no others.
func (d *ClusterObjects) observeMachines(s planner.Spec, vms map[string]vm) []planner.Machine {
	var all []planner.Machine
	for _, name := range slices.Sorted(maps.Keys(d.Machines)) {
		object, machine := d.Machines[name], strings.TrimPrefix(name, s.Name+"-")
		if object.GetLabels()[topology.LabelTopology] == "" {
			continue
		}
		m := roster.Observe(machine, object)
		if m.HasVM || slices.ContainsFunc(s.Pools, func(p planner.Pool) bool { return p.Name == m.Pool && p.Inventory != "" }) {
			m.At = machine
		}
		if m.Referenced, m.AwaitsReplacement = true, true; d.isFromFiles {
			m.Ready, m.Joined, m.HasJoined = isTrue, true, true
		}
		m.Deleting = m.Deleting || vms[name].State == topology.ReasonDeleting
		all = append(all, m)
	}
	return all
}

// addMachine adds a desired machine, unless it is only kept or is the replacement of a VM. c is nil if its pool has no class.
func (d *ClusterObjects) addMachine(t *topology.TalosTopology, r roster.Roster, e planner.Entry, c *groupClass, before ClusterObjects) {
	name := r.Spec.ObjectName(e.Name)
	was, v := before.Machines[name], d.vms[name]
	m := &v1alpha1.TalosMachine{
		Namespace: t.GetNamespace(), Name: strings.Replace(name, placeholderMark, "-", 1),
		Labels: map[string]string{topology.LabelTopology: t.GetName(), topology.LabelPool: e.Pool}}
	settings, keepsSettings := machineclass.Settings{Install: v1alpha1.MachineInstall{Disk: "/dev/sda"}}, false
	switch isUnavailable := func(p planner.Pool) bool { return p.Name == e.Pool && p.IsUnavailable }; {
	case e.Source == planner.Kept && slices.ContainsFunc(r.Spec.Pools, isUnavailable) && !d.wiped[name]:
		d.Machines[name] = was
		return
	case e.Source == planner.Kept, d.wiped[name], e.Source != planner.FromClass && d.topology == nil:
		return
	case e.Source != planner.FromClass:
	case was == nil && v.effect != CreatesVM:
		return
	case c.use != nil && v.cause == "":
		settings, _ = c.use.Settings(c.group.Machine(e.Name, v.placement())) // The class was rendered when it was resolved.
	default: // An outdated VM, or a VM whose class cannot be used, keeps its settings.
		keepsSettings = was != nil
	}
	if e.Source == planner.FromClass {
		m.SetAnnotations(map[string]string{topology.AnnotationVM: cmp.Or(v.Resource, name)})
		e.Approved = was == nil // The manifests do not cause an approval that is already due.
	}
	e.Approved = e.Approved || (was != nil && was.Spec.ForProvider.Approved)
	if m.Spec.ForProvider, d.Machines[name] = r.Parameters(e, settings, v.FailureDomain), m; keepsSettings {
		m.Spec.ForProvider = r.ParametersWithoutClass(e, was.Spec.ForProvider, c.previousSettings())
	}
}

// rosterWithSamples gives each pool an inventory with the machines that it has taken, followed by enough placeholders for its replicas.
func rosterWithSamples(t *topology.TalosTopology, before ClusterObjects) roster.Roster {
	s, inventories := t.Spec.DeepCopy(), map[string]*v1alpha1.TalosInventory{}
	names := slices.SortedFunc(maps.Keys(before.Machines), func(a, b string) int { return cmp.Or(len(a)-len(b), cmp.Compare(a, b)) })
	for _, p := range roster.Pools(*s) {
		if !roster.UsesInventory(p) || p.Replicas == nil || slices.Contains(before.MissingInventories, p.From.Inventory) {
			continue
		}
		own := &v1alpha1.TalosInventory{Spec: v1alpha1.TalosInventorySpec{Site: s.Site}}
		for _, name := range names {
			m := before.Machines[name]
			entry, ok := strings.CutPrefix(name, t.GetName()+"-"+roster.InventoryPrefix(p))
			if ok && m.GetLabels()[topology.LabelPool] == p.Name && !hasVM(m) {
				zone := m.Spec.ForProvider.Node.Labels[corev1.LabelTopologyZone]
				own.Spec.Machines = append(own.Spec.Machines, v1alpha1.InventoryMachine{Name: entry, Zone: zone, Approved: true})
			}
		}
		for range *p.Replicas {
			name, at := fmt.Sprint("#", len(own.Spec.Machines)+1), sampleReport.Address
			own.Spec.Machines = append(own.Spec.Machines,
				v1alpha1.InventoryMachine{Name: name, Address: at, HardwareAddress: sampleReport.HardwareAddress, Zone: "zone", Approved: true})
			own.Status.Machines = append(
				own.Status.Machines,
				v1alpha1.InventoryMachineStatus{Name: name, Address: at, State: v1alpha1.InventoryFree},
			)
		}
		*p.From, inventories["#"+p.Name] = topology.Source{Inventory: "#" + p.Name}, own
	}
	return roster.New(t.GetName(), *s, inventories)
}

// InventoryNames returns the inventories that the topology of a cluster uses, and that the files do not contain.
func (f *Files) InventoryNames(key types.NamespacedName) []string {
	var names []string
	for _, p := range roster.Pools(cmp.Or(f.topologies[key], &topology.TalosTopology{}).Spec) {
		if roster.UsesInventory(p) && f.sources[inventoryID(key.Namespace, p.From.Inventory)] == "" {
			names = append(names, p.From.Inventory)
		}
	}
	return names
}

func inventoryID(namespace, name string) string {
	return v1alpha1.TalosInventoryKind + "/" + namespace + "/" + name
}

// assumePlacement gives a VM of an unknown class a failure domain and an address that its group offers, so that it is not replaced.
func assumePlacement(vm *planner.VM, o planner.Observed) {
	for _, g := range o.Groups {
		if g.Pool == vm.Pool && len(g.Domains) > 0 {
			vm.FailureDomain = cmp.Or(vm.FailureDomain, g.Domains[len(o.VMs)%len(g.Domains)])
		}
		if g.Pool == vm.Pool && len(g.Addresses) > 0 {
			vm.AssignedAddress = cmp.Or(vm.AssignedAddress, g.Addresses[len(o.VMs)%len(g.Addresses)])
		}
	}
}
