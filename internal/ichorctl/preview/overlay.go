package preview

import (
	"cmp"
	"maps"
	"slices"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/spec"
	"github.com/maesh/provider-ichor/internal/versions"
)

// ClusterObjects holds a TalosCluster and its TalosMachines by name.
type ClusterObjects struct {
	Cluster  *v1alpha1.TalosCluster
	Machines map[string]*v1alpha1.TalosMachine
	// ConfigMaps holds the ConfigMaps from which patches can be read.
	ConfigMaps ConfigMaps
	// Classes holds the TalosMachineClasses that the topology uses.
	Classes Classes
	// MissingInventories names the TalosInventories that are known not to exist.
	MissingInventories []string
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
	// specErr is the reason why the composition function would not apply the topology.
	specErr error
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
	target, at := versions.Target(d.Cluster), &d.Cluster.Status.AtProvider
	at.Versions = v1alpha1.ObservedVersions{Talos: []string{target.Talos}, Kubernetes: []string{target.Kubernetes}}
	at.BeganWith = cmp.Or(spec.SpecifiedContract(d.Cluster.Spec.ForProvider), target.Talos)
	for _, m := range d.Machines {
		if pin := versions.Pinned(target, m).Talos; pin != target.Talos && !slices.Contains(at.Versions.PinnedTalos, pin) {
			at.Versions.PinnedTalos = append(at.Versions.PinnedTalos, pin)
		}
	}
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
		if m.ClusterKey() == key {
			after.Machines[m.GetName()] = m
		}
	}
	hasCluster, hasMachines := after.Cluster != nil, len(after.Machines) > 0
	// Files that have the cluster and machines, or neither, replace the previous files. Other files change only the objects that they have.
	isComplete := before.isFromFiles && (after.topology != nil || hasCluster == hasMachines)
	if after.Classes = f.classesAfter(before, isComplete); after.topology != nil {
		after.topology = after.withClassDefaults(after.topology, before)
		after.Cluster = clusterFor(after.topology)
		after.compose(after.topology, before)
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
