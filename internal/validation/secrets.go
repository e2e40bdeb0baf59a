package validation

import (
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/spec"
)

// maxSecretLookups limits the Secrets that one validation looks up.
const maxSecretLookups = 16

// A SecretLookup returns a Secret, or nil if it does not exist. isKnown is false if it cannot be read.
type SecretLookup = func(name string) (s *corev1.Secret, isKnown bool)

// SecretWarnings returns a warning for each Secret or key that the patches need and that does not exist. It uses only the names of keys.
func SecretWarnings(lookup SecretLookup, patches []v1alpha1.ConfigPatch) []string {
	type result struct {
		secret  *corev1.Secret
		isKnown bool
	}
	var warnings []string
	found := map[string]result{}
	for _, p := range patches {
		for i, ref := range p.SecretKeys() {
			r, isRead := found[ref.Name]
			if !isRead && len(found) < maxSecretLookups {
				r.secret, r.isKnown = lookup(ref.Name)
				found[ref.Name] = r
			}
			err := fmt.Errorf("the Secret %q does not exist", ref.Name)
			if r.secret != nil && i == 0 && p.SecretKeyRef != nil {
				_, err = spec.SecretKey(r.secret, ref.Key)
			} else if r.secret != nil {
				_, err = spec.SecretVariable(r.secret, ref.Key)
			}
			if r.isKnown && err != nil {
				warnings = append(warnings, err.Error()+". Machines whose patches need it receive no configuration until you add it")
			}
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(warnings)))
}

// ClusterPatches returns patches without their scopes.
func ClusterPatches(scoped []v1alpha1.ClusterConfigPatch) []v1alpha1.ConfigPatch {
	var all []v1alpha1.ConfigPatch
	for _, p := range scoped {
		all = append(all, p.ConfigPatch)
	}
	return all
}

// TopologyPatches returns all patches in the spec of a topology.
func TopologyPatches(s topology.TalosTopologySpec) []v1alpha1.ConfigPatch {
	all := ClusterPatches(s.ConfigPatches)
	for _, p := range append([]topology.Pool{{Settings: s.ControlPlanes.Settings, Machines: s.ControlPlanes.Machines}}, s.Pools...) {
		all = append(all, p.ConfigPatches...)
		for _, m := range p.Machines {
			all = append(all, m.ConfigPatches...)
		}
	}
	return all
}
