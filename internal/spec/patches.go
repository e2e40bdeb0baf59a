package spec

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/talos/address"
	"github.com/maesh/provider-ichor/internal/talos/machineconfig"
)

// A Patch is a configuration patch together with its field path, so that errors can point the user to the field to fix.
type Patch struct {
	v1alpha1.ConfigPatch

	// Name is the path of the field that specifies the patch.
	Name string
	// Shared is true if the patch comes from the TalosCluster and also applies to other machines.
	Shared bool
	// Vars holds the variables of the machine if the patch substitutes them, and is nil otherwise.
	Vars map[string]string
	// Digest identifies the content that the machine gets instead of the current one in the ConfigMap. It may be empty.
	Digest string
}

// Load returns the patch for rendering, with the text from its source. Its secretVars are placeholders that name their sources.
func (p Patch) Load(data []byte) machineconfig.Patch {
	loaded := machineconfig.Patch{Name: p.Name, Data: data, Vars: p.Vars, IsSecret: p.SecretKeyRef != nil, SecretVars: map[string][]byte{}}
	for name, ref := range p.SecretVars {
		loaded.SecretVars[name] = fmt.Appendf(nil, "(from Secret %s/%s)", ref.Name, ref.Key)
	}
	return loaded
}

// LoadSecrets is like Load, but reads the values of secretVars.
func (p Patch) LoadSecrets(data []byte, get func(name string) (*corev1.Secret, error)) (machineconfig.Patch, error) {
	loaded := p.Load(data)
	for _, name := range slices.Sorted(maps.Keys(p.SecretVars)) {
		s, err := get(p.SecretVars[name].Name)
		if err == nil {
			loaded.SecretVars[name], err = SecretVariable(s, p.SecretVars[name].Key)
		}
		if err != nil {
			return loaded, err
		}
	}
	return loaded, nil
}

// SecretVariable is like SecretKey for a variable. The Secret must allow that use, or the right to edit patches would expose every Secret
// of the namespace.
func SecretVariable(s *corev1.Secret, key string) ([]byte, error) {
	if s.GetLabels()[v1alpha1.LabelPatchValues] != "true" {
		return nil, fmt.Errorf("the Secret %q lacks the label %s=true", s.GetName(), v1alpha1.LabelPatchValues)
	}
	return SecretKey(s, key)
}

// SecretKey returns the data of a key of a Secret, which may come from a manifest.
func SecretKey(s *corev1.Secret, key string) ([]byte, error) {
	if text, ok := s.StringData[key]; ok {
		return []byte(text), nil
	}
	if data, ok := s.Data[key]; ok {
		return data, nil
	}
	return nil, fmt.Errorf("key %q does not exist in Secret %q", key, s.GetName())
}

// Patches returns the patches of a machine in the order in which they apply: first the cluster's patches, then the machine's.
func Patches(c *v1alpha1.TalosCluster, m *v1alpha1.TalosMachine) []Patch {
	return patchesOf(clusterPatches(c), c, m)
}

// A clusterPatch is a patch of a cluster with the value for Patch.Name.
type clusterPatch struct {
	v1alpha1.ClusterConfigPatch

	name string
}

func clusterPatches(c *v1alpha1.TalosCluster) (all []clusterPatch) {
	for i, p := range c.Spec.ForProvider.ConfigPatches {
		all = append(all, clusterPatch{p, fmt.Sprintf("spec.forProvider.configPatches[%d] of TalosCluster %q", i, c.GetName())})
	}
	return all
}

func patchesOf(ofCluster []clusterPatch, c *v1alpha1.TalosCluster, m *v1alpha1.TalosMachine) []Patch {
	var all []Patch
	for _, p := range ofCluster {
		if appliesToRole(p.Scope, m.Spec.ForProvider.Role) {
			all = append(all, Patch{Name: p.name, ConfigPatch: p.ConfigPatch, Shared: true})
		}
	}
	for i, p := range m.Spec.ForProvider.ConfigPatches {
		all = append(all, Patch{Name: fmt.Sprintf("spec.forProvider.configPatches[%d]", i), ConfigPatch: p})
	}
	for i := range all {
		if all[i].Substitutes() {
			all[i].Vars = variables(c, m)
		}
	}
	return all
}

// builtInVariables returns the variables that describe a machine. The value is empty if the spec does not have it.
func builtInVariables(m *v1alpha1.TalosMachine) map[string]string {
	p := m.Spec.ForProvider
	return map[string]string{
		"name": m.GetName(), "hostname": cmp.Or(p.Hostname, m.GetName()), "address": address.Host(p.Address), "role": string(p.Role),
		"hardwareAddress": strings.ToLower(p.HardwareAddress), "zone": p.Node.Labels[corev1.LabelTopologyZone],
	}
}

// variables returns the variables of a machine. A built-in variable without a value is undefined, so that using it is an error.
func variables(c *v1alpha1.TalosCluster, m *v1alpha1.TalosMachine) map[string]string {
	all := map[string]string{}
	maps.Copy(all, c.Spec.ForProvider.Vars)
	maps.Copy(all, m.Spec.ForProvider.Vars)
	for name, value := range builtInVariables(m) {
		if all[name] = value; value == "" {
			delete(all, name)
		}
	}
	return all
}

// CheckVars returns a *machineconfig.FieldError for the first variable that is invalid or has the name of a built-in variable.
func CheckVars(vars map[string]string) error {
	builtIn := builtInVariables(&v1alpha1.TalosMachine{})
	for _, name := range slices.Sorted(maps.Keys(vars)) {
		if _, reserved := builtIn[name]; reserved {
			return &machineconfig.FieldError{Field: "vars", Value: name, Problem: "it is the name of a built-in variable"}
		}
		if err := machineconfig.CheckVariable(name, vars[name]); err != nil {
			return &machineconfig.FieldError{Field: "vars", Value: name, Problem: err.Error()}
		}
	}
	return nil
}

// CheckSecretVars returns a *machineconfig.PatchError for the first of the secretVars that is invalid.
func (p Patch) CheckSecretVars() error {
	for _, name := range slices.Sorted(maps.Keys(p.SecretVars)) {
		problem := ""
		if fe, ok := errors.AsType[*machineconfig.FieldError](CheckVars(map[string]string{name: ""})); ok {
			problem = fe.Problem
		} else if ref := p.SecretVars[name]; ref.Name == "" || ref.Key == "" {
			problem = "it needs the name and the key of a Secret"
		}
		if problem != "" {
			return &machineconfig.PatchError{Name: p.Name, Problem: fmt.Sprintf("secretVars[%q] is invalid: %s", name, problem), Malformed: true}
		}
	}
	return nil
}

// ConfigMapPatch returns the text of a key of a ConfigMap, and whether the key exists.
func ConfigMapPatch(cm *corev1.ConfigMap, key string) ([]byte, bool) {
	if text, ok := cm.Data[key]; ok {
		return []byte(text), true
	}
	data, ok := cm.BinaryData[key]
	return data, ok
}

// appliesToRole reports whether a cluster patch with the given scope applies to machines of a role.
func appliesToRole(s v1alpha1.PatchScope, r v1alpha1.MachineRole) bool {
	switch s {
	case v1alpha1.PatchScopeControlPlane:
		return r == v1alpha1.RoleControlPlane
	case v1alpha1.PatchScopeWorker:
		return r == v1alpha1.RoleWorker
	case v1alpha1.PatchScopeAll, "":
		return true
	}
	return false
}
