package preview

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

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

	// topology composes the objects. It is nil if they are written directly, or were read from the management cluster.
	topology *topology.TalosTopology
	// wiped holds the names of the machines that the manifests remove from the cluster.
	wiped map[string]bool
	// isFromFiles is true if the objects are previous manifests and have no observed status.
	isFromFiles bool
}

// Previous returns the objects of one cluster, on the assumption that the files are applied and rolled out.
func (f *Files) Previous(key types.NamespacedName) ClusterObjects {
	d := f.overlay(ClusterObjects{}, key)
	if d.isFromFiles = true; d.Cluster != nil {
		versions, at := d.Cluster.DesiredVersions(), &d.Cluster.Status.AtProvider
		at.Versions.Talos, at.Versions.Kubernetes, at.BeganWith = []string{versions.Talos}, []string{versions.Kubernetes}, versions.Talos
	}
	return d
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
	if after.topology != nil {
		after.compose(before)
	}
	// Files that have the cluster and machines, or neither, replace the previous files. Other files change only the objects that they have.
	isComplete := before.isFromFiles && (after.topology != nil || hasCluster == hasMachines)
	for name, m := range before.Machines {
		isComposed := m.GetLabels()[topology.LabelTopology] != ""
		switch {
		case after.Machines[name] != nil, after.wiped[name], isComposed && after.topology != nil:
		case isComplete:
			after.wiped[name] = allowsDelete(m) && !m.LeftAlone() || after.Cluster == nil && before.allowsTeardown()
		default:
			after.Machines[name] = m
		}
	}
	after.keepObserved(before, isComplete)
	if after.ConfigMaps = (ConfigMaps{}); !isComplete {
		maps.Copy(after.ConfigMaps, before.ConfigMaps)
	}
	maps.Copy(after.ConfigMaps, f.configMaps[key.Namespace])
	return after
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
	d.Cluster = &v1alpha1.TalosCluster{ObjectMeta: metav1.ObjectMeta{Namespace: t.GetNamespace(), Name: t.GetName()}}
	d.Cluster.Spec.ForProvider = roster.Cluster(t.Spec)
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
			m := &v1alpha1.TalosMachine{ObjectMeta: metav1.ObjectMeta{
				Namespace: t.GetNamespace(), Name: strings.Replace(name, placeholderMark, "-", 1),
				Labels: map[string]string{topology.LabelTopology: t.GetName(), topology.LabelPool: listed.Pool},
			}}
			m.Spec.ForProvider = listed.Parameters
			m.Spec.ForProvider.ClusterRef = &v1alpha1.ClusterReference{Name: t.GetName()}
			if was := before.Machines[name]; was != nil && was.Spec.ForProvider.Approved {
				m.Spec.ForProvider.Approved = true // An approval is irreversible.
			}
			d.Machines[name] = m
		}
	}
}

func (d *ClusterObjects) objectName(machine string) string {
	return d.topology.GetName() + "-" + machine
}

// placeholderMark separates the pool from the number in the name of a machine that an inventory has yet to provide.
const placeholderMark = "-#"

// inventoryMachines returns the machines that a pool has taken from its inventory, followed by enough placeholders for its replicas.
func (d *ClusterObjects) inventoryMachines(p topology.Pool, before ClusterObjects) []roster.Machine {
	if p.From == nil {
		return nil
	}
	var all []roster.Machine
	names := slices.SortedFunc(maps.Keys(before.Machines), func(a, b string) int { return cmp.Or(len(a)-len(b), cmp.Compare(a, b)) })
	for _, name := range names {
		m := before.Machines[name]
		entry, ok := strings.CutPrefix(name, d.objectName(p.Name)+"-")
		if was := m.Spec.ForProvider; ok && m.GetLabels()[topology.LabelPool] == p.Name {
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
