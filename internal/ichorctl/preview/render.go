package preview

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"
	kerrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/spec"
	"github.com/maesh/provider-ichor/internal/talos/machineconfig"
	"github.com/maesh/provider-ichor/internal/talos/pki"
	"github.com/maesh/provider-ichor/internal/validation"
)

// A Rendering holds the configurations of one cluster.
type Rendering struct {
	Cluster  *v1alpha1.TalosCluster
	Machines []Config
	// Endpoints are the addresses of the control planes.
	Endpoints []string
	// Warnings has the findings of the validation rules, and the machines and patches that were skipped.
	Warnings []string
}

// A Config is the configuration of one TalosMachine.
type Config struct {
	*v1alpha1.TalosMachine

	Data []byte
}

// addSecret adds a Secret. Of an invalid or encrypted one, it records only that it exists.
func (f *Files) addSecret(u *unstructured.Unstructured) {
	key, s := types.NamespacedName{Namespace: cmp.Or(u.GetNamespace(), f.Namespace), Name: u.GetName()}, &corev1.Secret{}
	if u.Object["sops"] != nil || runtime.DefaultUnstructuredConverter.FromUnstructured(u.Object, s) != nil {
		s = nil
	}
	f.secrets[key] = s
}

// secretWarnings warns about the Secrets and keys that the patches need, and that neither the files nor the management cluster have.
func (f *Files) secretWarnings(namespace string, d ClusterObjects) []string {
	lookup := func(name string) (*corev1.Secret, bool) {
		key := types.NamespacedName{Namespace: namespace, Name: name}
		s, isInFiles := f.secrets[key]
		if isInFiles || f.StoredSecrets == nil {
			return s, s != nil
		}
		s = &corev1.Secret{}
		if err := f.StoredSecrets(key, s); err != nil {
			return nil, kerrors.IsNotFound(err)
		}
		return s, true
	}
	if d.topology != nil {
		return validation.SecretWarnings(lookup, validation.TopologyPatches(d.topology.Spec))
	}
	return validation.SecretWarnings(lookup, d.patches())
}

// FormVersion returns the Talos version whose configuration form and keys a new cluster in the files has. It is empty without a cluster.
func (f *Files) FormVersion(key types.NamespacedName) string {
	if d := f.overlay(ClusterObjects{}, key); d.Cluster != nil {
		return cmp.Or(spec.ContractVersion(d.Cluster), d.Cluster.DesiredVersions().Talos)
	}
	return ""
}

// Render validates a cluster in the files and returns the first configuration of each listed machine. If bundle is nil, the
// configurations have placeholders, and omit the patches in Secrets. Otherwise all patches must be in the files.
func (f *Files) Render(ctx context.Context, key types.NamespacedName, bundle *pki.Bundle) (Rendering, error) {
	diff, err := f.Compare(ctx, key, ClusterObjects{})
	if err != nil {
		return Rendering{}, err
	}
	d := f.overlay(ClusterObjects{}, key)
	r := Rendering{Cluster: d.Cluster, Warnings: diff.Warnings}
	for _, name := range machineNames(d) {
		m := d.Machines[name]
		if m == nil || strings.Contains(name, placeholderMark) || d.vms[name].isSample {
			r.Warnings = append(r.Warnings, name+" was skipped, because a class or an inventory supplies its address")
			continue
		}
		data, omitted, err := f.renderMachine(d.source(name), bundle)
		if err = cmp.Or(ctx.Err(), err); err != nil {
			return r, fmt.Errorf("machine %q: %w", name, err)
		}
		for _, patch := range omitted {
			r.Warnings = append(r.Warnings, fmt.Sprintf("%s lacks %s, which was not read", name, patch))
		}
		if r.Machines = append(r.Machines, Config{m, data}); m.Spec.ForProvider.Role == v1alpha1.RoleControlPlane {
			r.Endpoints = append(r.Endpoints, m.Spec.ForProvider.Address)
		}
	}
	return r, nil
}

func (f *Files) renderMachine(s source, bundle *pki.Bundle) (data []byte, omitted []string, err error) {
	if bundle == nil {
		secrets, configMaps := describeUnread(s)
		config, err := render(s)
		if err != nil {
			return nil, nil, err
		}
		sample, _ := pki.Sample() // The rendering has used it.
		data, err = machineconfig.WithPlaceholders(sample, config.Bytes)
		return data, append(secrets, configMaps...), err
	}
	in := s.input(bundle)
	for _, p := range spec.Patches(s.cluster, s.machine) {
		loaded, err := f.loadPatch(s, p)
		if err != nil {
			return nil, nil, fmt.Errorf("cannot read %s: %w. Add its ConfigMap or its unencrypted Secret to the files", p.Name, err)
		}
		in.Patches = append(in.Patches, loaded)
	}
	config, err := machineconfig.Build(in)
	if err != nil {
		return nil, nil, in.Screen(machineconfig.PublicOrigin).HideError(err)
	}
	return config.Bytes, nil, nil
}

// loadPatch reads a patch and its secretVars from the files.
func (f *Files) loadPatch(s source, p spec.Patch) (machineconfig.Patch, error) {
	get := func(name string) (*corev1.Secret, error) {
		if secret := f.secrets[types.NamespacedName{Namespace: s.cluster.GetNamespace(), Name: name}]; secret != nil {
			return secret, nil
		}
		return nil, fmt.Errorf("the Secret %q is missing", name)
	}
	text, ok := s.configMaps.text(p.ConfigPatch)
	if ref := p.SecretKeyRef; ref != nil {
		secret, err := get(ref.Name)
		if err == nil {
			text, err = spec.SecretKey(secret, ref.Key)
		}
		if err != nil {
			return machineconfig.Patch{}, err
		}
	} else if !ok {
		return machineconfig.Patch{}, fmt.Errorf("the ConfigMap %q is missing", p.ConfigMapKeyRef.Name)
	}
	return p.LoadSecrets(text, get)
}
