package validation

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/compat"
	"github.com/maesh/provider-ichor/internal/decide/planner"
	"github.com/maesh/provider-ichor/internal/machineclass"
	"github.com/maesh/provider-ichor/internal/topology/roster"
)

// approvedClasses holds the approved classes by name. Any other class can still change, so a topology is not validated against it.
type approvedClasses map[string]*v1alpha1.TalosMachineClass

func indexApproved(classes []*v1alpha1.TalosMachineClass) approvedClasses {
	index := approvedClasses{}
	for _, c := range classes {
		if c != nil && c.Spec.Approved {
			index[c.GetName()] = c
		}
	}
	return index
}

// check rejects a new problem with the classes of a topology. Each problem is compared separately, so that a stored problem neither
// blocks an edit nor hides a new problem. before may be nil.
func (classes approvedClasses) check(existing *v1alpha1.TalosCluster, before, now *topology.TalosTopology) error {
	var stored []error
	var had map[string]int
	if before != nil {
		stored, had = classes.problems(existing, before), countVMs(before.Spec)
	}
	for _, err := range classes.problems(existing, now) {
		if !slices.ContainsFunc(stored, func(was error) bool { return was.Error() == err.Error() }) {
			return err
		}
	}
	needs := countVMs(now.Spec)
	for _, name := range slices.Sorted(maps.Keys(needs)) {
		if c := classes[name]; c != nil && needs[name] > max(c.Spec.MaxMachines, had[name]) {
			return fmt.Errorf("the topology needs %d VMs of TalosMachineClass %q, which allows %d in each namespace. Reduce count or replicas, "+
				"or have an administrator raise spec.maxMachines of the class", needs[name], name, c.Spec.MaxMachines)
		}
	}
	return nil
}

// countVMs returns the number of VMs that the planner creates from each class for a new topology, if no class has a limit.
func countVMs(s topology.TalosTopologySpec) map[string]int {
	o, counts := planner.Observed{Spec: roster.New("", s, nil).Spec, IsComplete: true}, map[string]int{}
	o.Removals = nil
	for i := range o.Listed {
		o.Listed[i].Approved = true // It may be approved later, and then takes the place of a VM.
	}
	for i := range o.Groups {
		o.Groups[i].IsUsable, o.Groups[i].Limit = true, roster.MaxVMs
	}
	for _, m := range planner.Plan(o).Instances {
		counts[m.Group.Class]++
	}
	return counts
}

// problems returns the problems of the groups that use a class. No message depends on a count, so scaling never adds a problem.
func (classes approvedClasses) problems(existing *v1alpha1.TalosCluster, t *topology.TalosTopology) []error {
	groups := roster.ClassGroups(t.Spec)
	all := roster.CheckGroups(t.GetName(), groups)
	for _, g := range groups {
		class := classes[g.Class]
		if class == nil {
			continue
		}
		if _, problem := g.Resolve(class, t.GetNamespace(), t.GetName()); problem != nil {
			all = append(all, fmt.Errorf("%s: %w", g, problem))
		}
		if g.Pool == "" && classes.versions(existing, t.Spec) == (v1alpha1.ClusterVersions{}) {
			all = append(all, fmt.Errorf("%s: spec.versions must be set, because TalosMachineClass %q has no versions", g, g.Class))
		}
	}
	return all
}

// versions returns the versions of a topology, or else of its existing cluster, or else of its class. The result is zero if none has any.
func (classes approvedClasses) versions(existing *v1alpha1.TalosCluster, s topology.TalosTopologySpec) v1alpha1.ClusterVersions {
	versions := s.Versions
	if existing != nil {
		versions = cmp.Or(versions, existing.Spec.ForProvider.Versions)
	}
	if from := s.ControlPlanes.From; from != nil && classes[from.Class] != nil && classes[from.Class].Spec.Versions != nil {
		versions = cmp.Or(versions, *classes[from.Class].Spec.Versions)
	}
	return versions
}

// clusters returns the TalosClusters that a topology can compose, with placeholders for the values that a class supplies later. If the
// versions are unknown, it returns one cluster for each configuration form.
func (classes approvedClasses) clusters(existing *v1alpha1.TalosCluster, t *topology.TalosTopology) []*v1alpha1.TalosCluster {
	c := cmp.Or(existing, sampleCluster()).DeepCopy()
	c.SetNamespace(t.GetNamespace())
	c.SetName(t.GetName())
	p := roster.Cluster(t.Spec)
	if t.Spec.ControlPlanes.Class() == "" {
		c.Spec.ForProvider = p
		return []*v1alpha1.TalosCluster{c}
	}
	p.Network = roster.Network(t.Spec, classes[t.Spec.ControlPlanes.From.Class], existing)
	p.Endpoint, p.Versions = cmp.Or(p.Endpoint, c.Spec.ForProvider.Endpoint), classes.versions(existing, t.Spec)
	if c.Spec.ForProvider = p; p.Versions != (v1alpha1.ClusterVersions{}) {
		return []*v1alpha1.TalosCluster{c}
	}
	c.Spec.ForProvider.Versions.Talos, c.Spec.ForProvider.Versions.Kubernetes = compat.Newest()
	older := c.DeepCopy()
	older.Status.AtProvider.BeganWith = LastSingleDocumentVersion
	return []*v1alpha1.TalosCluster{c, older}
}

// allSamples returns one machine for each group that uses a class or an inventory, because its real machines are known only later.
func (classes approvedClasses) allSamples(t *topology.TalosTopology) []roster.Machine {
	var out []roster.Machine
	s := t.Spec
	for _, g := range roster.ClassGroups(s) {
		m := topology.Machine{Name: g.MachineName(1), Address: "192.0.2.1", HardwareAddress: "00:00:5e:00:53:01"}
		settings := machineclass.Settings{Install: v1alpha1.MachineInstall{Disk: "/dev/sda"}}
		if class := classes[g.From.Class]; class != nil {
			at := g.SamplePlacement(class)
			m.Zone, m.Address, settings.Install = at.FailureDomain, cmp.Or(at.AssignedAddress, m.Address), class.Spec.Install
			if use, problem := g.Resolve(class, t.GetNamespace(), t.GetName()); problem == nil {
				settings, _ = use.Settings(g.Machine(m.Name, at)) // Resolve has rendered them.
			}
			if class.Spec.VM.HardwareAddress == "" {
				m.HardwareAddress = ""
			}
		}
		out = append(out, roster.FromClass(g, m, settings))
	}
	for _, p := range roster.Pools(s) {
		if roster.UsesInventory(p) {
			out = append(out, roster.FromInventory(p, v1alpha1.InventoryMachine{
				Name: "any", Address: "192.0.2.1", HardwareAddress: "00:00:5e:00:53:01", Zone: "any",
			}))
		}
	}
	return out
}
