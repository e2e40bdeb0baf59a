package preview

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/compat"
	"github.com/maesh/provider-ichor/internal/machineclass"
	"github.com/maesh/provider-ichor/internal/topology/roster"
)

// Classes holds the available TalosMachineClasses by name. A nil value means that the class is known not to exist.
type Classes map[string]*v1alpha1.TalosMachineClass

// sampleEndpoint stands in for an endpoint that is known only after the resources of a class exist.
const sampleEndpoint = "https://endpoint.invalid:6443"

func (f *Files) addClass(file string, u *unstructured.Unstructured) error {
	id, class := v1alpha1.TalosMachineClassKind+"/"+u.GetName(), &v1alpha1.TalosMachineClass{}
	if other := f.sources[id]; other != "" {
		return fmt.Errorf("%s already defines it", other)
	}
	if err := runtime.DefaultUnstructuredConverter.FromUnstructured(u.Object, class); err != nil {
		return err
	}
	if f.sources[id], f.classes[u.GetName()] = file, class; f.Lenient {
		return nil
	}
	return machineclass.Validate(class)
}

// HasClasses reports whether the files contain a TalosMachineClass.
func (f *Files) HasClasses() bool { return len(f.classes) > 0 }

// HasClassFor reports whether the files contain a TalosMachineClass that a topology uses.
func (f *Files) HasClassFor(s topology.TalosTopologySpec) bool {
	return slices.ContainsFunc(roster.ClassGroups(s), func(g roster.Group) bool { return f.classes[g.From.Class] != nil })
}

// ClassNames returns the sorted names of the classes that a cluster uses before or after the files are applied.
func (f *Files) ClassNames(key types.NamespacedName, before ClusterObjects) []string {
	var names []string
	for _, t := range []*topology.TalosTopology{before.Stored, f.topologies[key]} {
		if t == nil {
			continue
		}
		for _, g := range roster.ClassGroups(t.Spec) {
			names = append(names, g.From.Class)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// classesAfter returns the classes that would be available after the files are applied.
func (f *Files) classesAfter(before ClusterObjects, isComplete bool) Classes {
	all := Classes{}
	if !isComplete {
		maps.Copy(all, before.Classes)
	}
	maps.Copy(all, f.classes)
	return all
}

// resolveClass returns the class of a group. It returns nil, and records the cause, if the class is unavailable or cannot be used.
func (d *ClusterObjects) resolveClass(t *topology.TalosTopology, g roster.Group) *machineclass.Use {
	class, isAvailable := d.Classes[g.From.Class]
	if !isAvailable {
		d.addNote(fmt.Sprintf("TalosMachineClass %q is not available, so its parameters, template and defaults were not checked. To check "+
			"them, also specify the file that contains the class.", g.From.Class))
		return nil
	}
	use, problem := g.Resolve(class, t.GetNamespace(), t.GetName())
	if problem != nil {
		d.addProblem(g, problem.Reason, problem.Message)
	}
	return use
}

func (d *ClusterObjects) addProblem(g roster.Group, reason, message string) {
	p := Problem{Group: g.String(), Reason: reason, Message: message}
	if !slices.Contains(d.problems, p) {
		d.problems = append(d.problems, p)
	}
}

func (d *ClusterObjects) addNote(text string) {
	if !slices.Contains(d.notes, text) {
		d.notes = append(d.notes, text)
	}
}

// withClassDefaults returns a topology with the endpoint and the versions that it takes from its class or from the existing cluster. It
// uses samples for values that are not known yet, so that configurations can be rendered.
func (d *ClusterObjects) withClassDefaults(t *topology.TalosTopology, before ClusterObjects) *topology.TalosTopology {
	if t.Spec.ControlPlanes.Class() == "" {
		return t
	}
	t = t.DeepCopy()
	g := roster.ClassGroups(t.Spec)[0]
	use := d.resolveClass(t, g)
	if t.Spec.Endpoint == "" {
		t.Spec.Endpoint = d.defaultEndpoint(use, before)
	}
	t.Spec.Network = roster.Network(t.Spec, d.Classes[g.Class], before.Cluster)
	t.Spec.Addons = roster.Addons(t.Spec, d.Classes[g.Class], before.Cluster)
	if t.Spec.Versions == (v1alpha1.ClusterVersions{}) {
		t.Spec.Versions = d.defaultVersions(g, use, before)
	}
	return t
}

func (d *ClusterObjects) defaultEndpoint(use *machineclass.Use, before ClusterObjects) string {
	if use != nil && use.Class.Spec.Endpoint != nil {
		if url, err := use.EndpointURL(map[string]any{}); err == nil && url != "" { // An expression that reads a resource has no result.
			return url
		}
	}
	switch {
	case before.Cluster != nil:
		return before.Cluster.Spec.ForProvider.Endpoint
	case use == nil:
	case use.Class.Spec.Endpoint == nil:
		d.addNote(fmt.Sprintf("TalosMachineClass %q has no endpoint. The VMs are created, and the cluster waits until you set spec.endpoint.",
			use.Class.GetName()))
	default:
		d.addNote(fmt.Sprintf("The cluster is created when TalosMachineClass %q supplies its endpoint.", use.Class.GetName()))
	}
	return sampleEndpoint
}

func (d *ClusterObjects) defaultVersions(g roster.Group, use *machineclass.Use, before ClusterObjects) v1alpha1.ClusterVersions {
	switch {
	case before.Cluster != nil && !before.hasSampleVersions: // A class supplies only the initial versions.
		return before.Cluster.Spec.ForProvider.Versions
	case use != nil && use.Class.Spec.Versions != nil:
		v := *use.Class.Spec.Versions
		d.addNote(fmt.Sprintf("TalosMachineClass %q supplies Talos %s and Kubernetes %s.", g.From.Class, v.Talos, v.Kubernetes))
		return v
	case use != nil:
		d.addProblem(g, topology.ReasonInvalid, fmt.Sprintf("TalosMachineClass %q has no versions. Set spec.versions", g.From.Class))
	}
	d.hasSampleVersions = true
	talos, kubernetes := compat.Newest()
	return v1alpha1.ClusterVersions{Talos: talos, Kubernetes: kubernetes}
}

// adoptVersions replaces sample versions with those of the changed manifests, because a comparison with samples would show an upgrade.
func (d *ClusterObjects) adoptVersions(after *ClusterObjects) {
	if !d.hasSampleVersions || after.hasSampleVersions || after.Cluster == nil {
		return
	}
	d.Cluster, d.topology = d.Cluster.DeepCopy(), d.topology.DeepCopy()
	versions := after.Cluster.Spec.ForProvider.Versions
	d.Cluster.Spec.ForProvider.Versions, d.topology.Spec.Versions = versions, versions
	d.assumeRolledOut()
	after.Cluster.Status = d.Cluster.Status
	after.addNote("The previous versions come from a TalosMachineClass that is not available, so the versions were not compared.")
}

// applyClassChange recomposes the parts of a stored topology that depend on its classes, for files that contain only a class.
func (d *ClusterObjects) applyClassChange(before ClusterObjects) {
	t := d.withClassDefaults(before.Stored, before)
	if d.Cluster == nil {
		d.Cluster = clusterFor(t)
	}
	d.Cluster.Spec.ForProvider.Endpoint = cmp.Or(t.Spec.Endpoint, d.Cluster.Spec.ForProvider.Endpoint)
	d.compose(t, before)
}

// changedEndpointResources returns the endpoint resources that a changed class would create or update for a topology without an endpoint.
func (f *Files) changedEndpointResources(key types.NamespacedName, before, after ClusterObjects) []string {
	t := cmp.Or(f.topologies[key], before.Stored)
	if t == nil || t.Spec.ControlPlanes.Class() == "" || t.Spec.Endpoint != "" {
		return nil
	}
	name := t.Spec.ControlPlanes.From.Class
	was, is := before.Classes[name], after.Classes[name]
	if was == nil || is == nil || is.Spec.Endpoint == nil {
		return nil
	}
	var changed []string
	previous := cmp.Or(was.Spec.Endpoint, &v1alpha1.ClassEndpoint{}).Resources
	for _, r := range is.Spec.Endpoint.Resources {
		isSame := func(o v1alpha1.EndpointResource) bool {
			return o.Name == r.Name && isSameJSON(o.Template.Raw, r.Template.Raw)
		}
		if !slices.ContainsFunc(previous, isSame) {
			changed = append(changed, "endpoint resource "+r.Name)
		}
	}
	return changed
}

func isSameJSON(a, b []byte) bool {
	var x, y any
	return json.Unmarshal(a, &x) == nil && json.Unmarshal(b, &y) == nil && reflect.DeepEqual(x, y)
}
