package preview

import (
	"maps"
	"reflect"
	"slices"

	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/crd"
)

// changedClusterFields returns the changed fields of a cluster, except those whose effect the diff of each machine shows.
func changedClusterFields(before, after *v1alpha1.TalosCluster) []string {
	if before == nil || after == nil {
		return nil
	}
	return changedFields(v1alpha1.SchemeGroupVersion.WithKind(v1alpha1.TalosClusterKind), before, after,
		"certSANs", "configPatches", "endpoint", "installer", "network", "vars", "versions")
}

// changedMachineFields returns the changed fields of a machine that are not part of its configuration.
func changedMachineFields(before, after *v1alpha1.TalosMachine) []string {
	return changedFields(v1alpha1.SchemeGroupVersion.WithKind(v1alpha1.TalosMachineKind), before, after,
		"clusterRef", "clusterSelector", "configPatches", "hostname", "hostnameSource", "install", "installer", "node", "vars")
}

// changedFields returns the sorted paths below spec.forProvider at which two objects differ after defaulting. It descends two levels.
func changedFields(gvk schema.GroupVersionKind, before, after any, except ...string) []string {
	if reflect.DeepEqual(before, after) {
		return nil
	}
	from, to := forProvider(gvk, before), forProvider(gvk, after)
	var all []string
	for _, key := range changedKeys(from, to) {
		a, isMap := from[key].(map[string]any)
		b, isAlsoMap := to[key].(map[string]any)
		switch {
		case slices.Contains(except, key):
		case isMap || isAlsoMap:
			for _, inner := range changedKeys(a, b) {
				all = append(all, key+"."+inner)
			}
		default:
			all = append(all, key)
		}
	}
	return all
}

func changedKeys(a, b map[string]any) []string {
	keys := slices.AppendSeq(slices.Collect(maps.Keys(a)), maps.Keys(b))
	slices.Sort(keys)
	return slices.DeleteFunc(slices.Compact(keys), func(key string) bool { return reflect.DeepEqual(a[key], b[key]) })
}

// forProvider returns spec.forProvider of an object with its defaults.
func forProvider(gvk schema.GroupVersionKind, o any) map[string]any {
	object, _ := runtime.DefaultUnstructuredConverter.ToUnstructured(o) // API types always convert.
	if s, err := crd.For(gvk); err == nil {
		s.SetDefaults(object)
	}
	spec, _ := object["spec"].(map[string]any)
	fields, _ := spec["forProvider"].(map[string]any)
	return fields
}
