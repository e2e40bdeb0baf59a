package preview

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/addon"
	"github.com/maesh/provider-ichor/internal/spec"
	"github.com/maesh/provider-ichor/internal/validation"
)

// ConfigMaps holds the available ConfigMaps of one namespace by name.
type ConfigMaps map[string]*corev1.ConfigMap

// lookup implements validation.ConfigMapLookup.
func (all ConfigMaps) lookup(_ context.Context, _, name string) *corev1.ConfigMap { return all[name] }

// text returns the text of a patch, unless it is in a Secret or in a ConfigMap key that is not available.
func (all ConfigMaps) text(p v1alpha1.ConfigPatch) ([]byte, bool) {
	if ref := p.ConfigMapKeyRef; ref != nil && all[ref.Name] != nil {
		return spec.ConfigMapPatch(all[ref.Name], ref.Key)
	}
	return []byte(p.Inline), p.ConfigMapKeyRef == nil && p.SecretKeyRef == nil
}

// addConfigMap adds a ConfigMap. Most ConfigMaps contain no patch, so a problem is recorded and reported only if a patch refers to it.
func (f *Files) addConfigMap(file string, u *unstructured.Unstructured) {
	key, cm := types.NamespacedName{Namespace: cmp.Or(u.GetNamespace(), f.Namespace), Name: u.GetName()}, &corev1.ConfigMap{}
	if err := runtime.DefaultUnstructuredConverter.FromUnstructured(u.Object, cm); err != nil {
		f.configMapErrors[key] = fmt.Errorf("%s: ConfigMap %q is invalid. Each value in data must be a string", file, key.Name)
		return
	}
	if f.configMaps[key.Namespace] == nil {
		f.configMaps[key.Namespace] = ConfigMaps{}
	}
	if f.configMaps[key.Namespace][key.Name] != nil {
		f.configMapErrors[key] = fmt.Errorf("%s: ConfigMap %q is defined more than once", file, key.Name)
	}
	f.configMaps[key.Namespace][key.Name] = cm
}

// SourceNamespaces returns the sorted namespaces whose clusters may use a ConfigMap or a Secret in the files. An empty name means all.
func (f *Files) SourceNamespaces() []string {
	var all []string
	add := func(namespace string, annotations map[string]string) {
		all = append(all, namespace)
		for _, other := range addon.SharedWith(annotations) {
			all = append(all, strings.TrimPrefix(other, v1alpha1.AllNamespaces))
		}
	}
	for namespace, configMaps := range f.configMaps {
		for _, o := range configMaps {
			add(namespace, o.GetAnnotations())
		}
	}
	for key, o := range f.secrets {
		if o != nil {
			add(key.Namespace, o.GetAnnotations())
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// HasSourceFor reports whether the files contain a source of an add-on of the cluster, or a ConfigMap that one of its patches refers to.
func (f *Files) HasSourceFor(namespace string, d ClusterObjects) bool {
	return f.hasAddonSourceFor(d.Cluster) || slices.ContainsFunc(d.configMapRefs(), func(ref v1alpha1.ConfigMapKeySelector) bool {
		return f.configMaps[namespace][ref.Name] != nil || f.configMapErrors[types.NamespacedName{Namespace: namespace, Name: ref.Name}] != nil
	})
}

// ConfigMapNames returns the sorted names of the ConfigMaps that a cluster refers to before or after the files are applied.
func (f *Files) ConfigMapNames(key types.NamespacedName, before ClusterObjects) []string {
	var names []string
	after := f.overlay(before, key)
	for _, ref := range slices.Concat(before.configMapRefs(), after.configMapRefs()) {
		names = append(names, ref.Name)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// patches returns the patches of the cluster and its machines.
func (d *ClusterObjects) patches() []v1alpha1.ConfigPatch {
	var patches []v1alpha1.ConfigPatch
	if d.Cluster != nil {
		patches = validation.ClusterPatches(d.Cluster.Spec.ForProvider.ConfigPatches)
	}
	for _, name := range slices.Sorted(maps.Keys(d.Machines)) {
		patches = append(patches, d.Machines[name].Spec.ForProvider.ConfigPatches...)
	}
	return patches
}

// configMapRefs returns the ConfigMap keys that the cluster and its machines refer to.
func (d *ClusterObjects) configMapRefs() []v1alpha1.ConfigMapKeySelector {
	var refs []v1alpha1.ConfigMapKeySelector
	for _, p := range d.patches() {
		if p.ConfigMapKeyRef != nil {
			refs = append(refs, *p.ConfigMapKeyRef)
		}
	}
	return refs
}

// checkConfigMaps returns an error if a patch refers to a ConfigMap in the files that is invalid or lacks the key.
func (f *Files) checkConfigMaps(namespace string, after ClusterObjects) error {
	for _, ref := range after.configMapRefs() {
		if err := f.configMapErrors[types.NamespacedName{Namespace: namespace, Name: ref.Name}]; err != nil {
			return err
		}
		if cm := f.configMaps[namespace][ref.Name]; cm != nil {
			if _, ok := spec.ConfigMapPatch(cm, ref.Key); !ok {
				return fmt.Errorf("ConfigMap %q has no key %q, but a configMapKeyRef refers to it", ref.Name, ref.Key)
			}
		}
	}
	return nil
}

// hasSameConfigMaps reports whether the ConfigMap keys that the objects refer to have the same text and availability in previous.
func (d *ClusterObjects) hasSameConfigMaps(previous ConfigMaps) bool {
	return !slices.ContainsFunc(d.configMapRefs(), func(ref v1alpha1.ConfigMapKeySelector) bool {
		was, wasRead := previous.text(v1alpha1.ConfigPatch{ConfigMapKeyRef: &ref})
		is, isRead := d.ConfigMaps.text(v1alpha1.ConfigPatch{ConfigMapKeyRef: &ref})
		return wasRead != isRead || !slices.Equal(was, is)
	})
}

// A source holds the objects from which the configuration of one machine is rendered.
type source struct {
	cluster    *v1alpha1.TalosCluster
	machine    *v1alpha1.TalosMachine
	configMaps ConfigMaps
}

func (d *ClusterObjects) source(machine string) source {
	return source{cluster: d.Cluster, machine: d.Machines[machine], configMaps: d.ConfigMaps}
}

// unreadPatches returns the patches whose text is not available, in order.
func (s source) unreadPatches() []spec.Patch {
	return slices.DeleteFunc(spec.Patches(s.cluster, s.machine), func(p spec.Patch) bool {
		_, ok := s.configMaps.text(p.ConfigPatch)
		return ok
	})
}

// hasSameUnreadPatches reports whether the patches that cannot be read have the same references and variables in both sources.
func (s source) hasSameUnreadPatches(other source) bool {
	return slices.EqualFunc(s.unreadPatches(), other.unreadPatches(), func(a, b spec.Patch) bool {
		return reflect.DeepEqual(a.ConfigPatch, b.ConfigPatch) && maps.Equal(a.Vars, b.Vars)
	})
}

// withoutUnreadOf hides the ConfigMaps that the other source refers to but lacks. Otherwise, their whole content would appear as a change.
func (s source) withoutUnreadOf(other source) source {
	s.configMaps = maps.Clone(s.configMaps)
	for _, p := range other.unreadPatches() {
		if ref := p.ConfigMapKeyRef; ref != nil && other.configMaps[ref.Name] == nil {
			delete(s.configMaps, ref.Name)
		}
	}
	return s
}

// describeUnread returns the names of the patches that cannot be read, by the kind of their source.
func describeUnread(sources ...source) (secrets, configMaps []string) {
	for _, s := range sources {
		for _, p := range s.unreadPatches() {
			if p.SecretKeyRef != nil {
				secrets = append(secrets, p.Name)
			} else {
				configMaps = append(configMaps, p.Name)
			}
		}
	}
	slices.Sort(secrets)
	slices.Sort(configMaps)
	return slices.Compact(secrets), slices.Compact(configMaps)
}
