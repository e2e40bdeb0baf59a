package preview

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/topology/roster"
)

// ClusterObjects holds a TalosCluster and its TalosMachines by name.
type ClusterObjects struct {
	Cluster  *v1alpha1.TalosCluster
	Machines map[string]*v1alpha1.TalosMachine
	// ConfigMaps holds the ConfigMaps from which patches can be read.
	ConfigMaps ConfigMaps
	// Classes holds the TalosMachineClasses that the topology uses.
	Classes Classes
	// Stored is the topology in the management cluster. It is nil unless the topology uses a class and was read.
	Stored *topology.TalosTopology

	// topology composes the objects. It is nil if they are written directly, or were read from the management cluster.
	topology *topology.TalosTopology
	// wiped holds the names of the machines that the manifests remove from the cluster.
	wiped map[string]bool
	// isFromFiles is true if the objects are previous manifests and have no observed status.
	isFromFiles bool
	// vms holds the composed VMs by the name of their TalosMachine.
	vms map[string]vm
	// hasSampleVersions is true if the versions come from a class that is not available.
	hasSampleVersions bool
	// problems and notes are the findings about the classes.
	problems []Problem
	notes    []string
}

// Previous returns the objects of one cluster, on the assumption that the files are applied and rolled out.
func (f *Files) Previous(key types.NamespacedName) ClusterObjects {
	d := f.overlay(ClusterObjects{}, key)
	if d.isFromFiles = true; d.Cluster != nil {
		d.assumeRolledOut()
	}
	return d
}

// assumeRolledOut records the desired versions of the cluster as its running versions.
func (d *ClusterObjects) assumeRolledOut() {
	versions, at := d.Cluster.DesiredVersions(), &d.Cluster.Status.AtProvider
	at.Versions.Talos, at.Versions.Kubernetes, at.BeganWith = []string{versions.Talos}, []string{versions.Kubernetes}, versions.Talos
	d.Cluster.SetConditions(xpv2.Condition{
		Type: v1alpha1.TypeRolledOut, Status: corev1.ConditionTrue, ObservedGeneration: d.Cluster.Generation,
	})
}

// overlay returns the objects of one cluster that would result from applying the files to the existing objects.
func (f *Files) overlay(before ClusterObjects, key types.NamespacedName) ClusterObjects {
	after := ClusterObjects{
		Cluster: f.clusters[key].DeepCopy(), Machines: map[string]*v1alpha1.TalosMachine{}, topology: f.topologies[key], wiped: map[string]bool{},
	}
	for _, m := range f.machines {
		if clusterOf(m) == key {
			after.Machines[m.GetName()] = m
		}
	}
	hasCluster, hasMachines := after.Cluster != nil, len(after.Machines) > 0
	// Files that have the cluster and machines, or neither, replace the previous files. Other files change only the objects that they have.
	isComplete := before.isFromFiles && (after.topology != nil || hasCluster == hasMachines)
	if after.Classes = f.classesAfter(before, isComplete); after.topology != nil {
		after.topology = after.withClassDefaults(after.topology, before)
		after.compose(before)
	}
	after.keepMachines(before, isComplete)
	after.keepObserved(before, isComplete)
	if after.topology == nil && before.Stored != nil && f.HasClassFor(before.Stored.Spec) {
		after.applyClassChange(before)
	}
	if after.ConfigMaps = (ConfigMaps{}); !isComplete {
		maps.Copy(after.ConfigMaps, before.ConfigMaps)
	}
	maps.Copy(after.ConfigMaps, f.configMaps[key.Namespace])
	return after
}

// keepMachines adds the existing machines that the files do not change. If the files are complete, it records which machines they wipe.
func (d *ClusterObjects) keepMachines(before ClusterObjects, isComplete bool) {
	for name, m := range before.Machines {
		isComposed := m.GetLabels()[topology.LabelTopology] != ""
		switch {
		case d.Machines[name] != nil, d.wiped[name], isComposed && d.topology != nil:
		case isComplete:
			d.wiped[name] = allowsDelete(m) && !m.LeftAlone() || d.Cluster == nil && before.allowsTeardown()
		default:
			d.Machines[name] = m
		}
	}
}

// keepObserved copies the state that the provider has recorded on the cluster, because it determines the form of the configuration.
func (d *ClusterObjects) keepObserved(before ClusterObjects, isComplete bool) {
	switch {
	case before.Cluster == nil:
	case d.Cluster != nil:
		d.Cluster.Status, d.Cluster.Annotations = before.Cluster.Status, before.Cluster.Annotations
	case !isComplete:
		d.Cluster = before.Cluster.DeepCopy()
	}
}

func allowsDelete(o metav1.Object) bool {
	return o.GetAnnotations()[v1alpha1.AnnotationAllowDelete] == "true"
}

// allowsTeardown reports whether deleting the manifests would tear down the cluster.
func (d *ClusterObjects) allowsTeardown() bool {
	if d.topology != nil {
		return allowsDelete(d.topology)
	}
	return d.Cluster != nil && allowsDelete(d.Cluster) && d.Cluster.MayDelete()
}

// compose expands the topology into a cluster and its machines, with the rules of the composition function.
func (d *ClusterObjects) compose(before ClusterObjects) {
	t := d.topology
	d.Cluster = clusterFor(t)
	for _, name := range t.Spec.Removals {
		d.wiped[d.objectName(name)] = true
	}
	byPool := map[string][]roster.Machine{}
	for _, m := range roster.List(t.Spec) {
		byPool[m.Pool] = append(byPool[m.Pool], m)
	}
	for _, p := range t.Spec.Pools {
		if p.Replicas != nil {
			byPool[p.Name] = d.applyReplicas(p, slices.Concat(byPool[p.Name], d.inventoryMachines(p, before)), before)
		}
	}
	for _, machines := range byPool {
		for _, listed := range machines {
			name := d.objectName(listed.Name)
			if d.wiped[name] {
				continue
			}
			m := machineFor(t, strings.Replace(name, placeholderMark, "-", 1), listed)
			if was := before.Machines[name]; was != nil && was.Spec.ForProvider.Approved {
				m.Spec.ForProvider.Approved = true // An approval is irreversible.
			}
			d.Machines[name] = m
		}
	}
	d.composeVMs(t, before)
}

func clusterFor(t *topology.TalosTopology) *v1alpha1.TalosCluster {
	c := &v1alpha1.TalosCluster{ObjectMeta: metav1.ObjectMeta{Namespace: t.GetNamespace(), Name: t.GetName()}}
	c.Spec.ForProvider = roster.Cluster(t.Spec)
	return c
}

func machineFor(t *topology.TalosTopology, name string, listed roster.Machine) *v1alpha1.TalosMachine {
	m := &v1alpha1.TalosMachine{ObjectMeta: metav1.ObjectMeta{
		Namespace: t.GetNamespace(), Name: name, Labels: map[string]string{topology.LabelTopology: t.GetName(), topology.LabelPool: listed.Pool},
	}}
	m.Spec.ForProvider = listed.Parameters
	m.Spec.ForProvider.ClusterRef = &v1alpha1.ClusterReference{Name: t.GetName()}
	return m
}

func (d *ClusterObjects) objectName(machine string) string {
	return d.topology.GetName() + "-" + machine
}

// placeholderMark separates the pool from the number in the name of a machine that an inventory has yet to provide.
const placeholderMark = "-#"

// inventoryMachines returns the machines that a pool has taken from its inventory, followed by enough placeholders for its replicas.
func (d *ClusterObjects) inventoryMachines(p topology.Pool, before ClusterObjects) []roster.Machine {
	if p.From == nil || p.From.Inventory == "" {
		return nil
	}
	var all []roster.Machine
	names := slices.SortedFunc(maps.Keys(before.Machines), func(a, b string) int { return cmp.Or(len(a)-len(b), cmp.Compare(a, b)) })
	for _, name := range names {
		m := before.Machines[name]
		entry, ok := strings.CutPrefix(name, d.objectName(p.Name)+"-")
		if was := m.Spec.ForProvider; ok && m.GetLabels()[topology.LabelPool] == p.Name && !hasVM(m) {
			all = append(all, roster.FromInventory(p, v1alpha1.InventoryMachine{
				Name: entry, Address: was.Address, Approved: was.Approved, UUID: was.UUID, MaintenanceFingerprint: was.MaintenanceFingerprint,
				MaintenanceAddress: was.MaintenanceAddress, HardwareAddress: was.HardwareAddress, Zone: was.Node.Labels[corev1.LabelTopologyZone],
			}))
		}
	}
	for i, taken := 1, len(all); i <= *p.Replicas; i++ {
		all = append(
			all,
			roster.FromInventory(p, v1alpha1.InventoryMachine{ // The sample values define the built-in variables.
				Name: fmt.Sprint("#", taken+i), Address: "192.0.2.1", HardwareAddress: "00:00:5e:00:53:01", Zone: "zone", Approved: true,
			}),
		)
	}
	return all
}

// applyReplicas returns the machines of a pool that would run. Running machines stay, new machines are added in list order, and the most
// recently added machines are removed first.
func (d *ClusterObjects) applyReplicas(p topology.Pool, listed []roster.Machine, before ClusterObjects) []roster.Machine {
	var running, free []roster.Machine
	for _, m := range listed {
		switch name := d.objectName(m.Name); {
		case d.wiped[name]:
		case before.Machines[name] != nil:
			running = append(running, m)
		case m.Parameters.Approved:
			free = append(free, m)
		}
	}
	slices.SortStableFunc(running, func(a, b roster.Machine) int {
		return before.Machines[d.objectName(a.Name)].CreationTimestamp.Compare(before.Machines[d.objectName(b.Name)].CreationTimestamp.Time)
	})
	n := max(*p.Replicas, 0)
	for _, m := range running[min(n, len(running)):] {
		d.wiped[d.objectName(m.Name)] = true
	}
	all := slices.Concat(running, free)
	return all[:min(n, len(all))]
}
