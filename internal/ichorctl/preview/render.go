package preview

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/spec"
	"github.com/maesh/provider-ichor/internal/talos/machineconfig"
	"github.com/maesh/provider-ichor/internal/talos/pki"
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

// addSecret ignores an invalid Secret, such as an encrypted one. A patch that refers to it is then not available.
func (f *Files) addSecret(u *unstructured.Unstructured) {
	s := &corev1.Secret{}
	if f.KeepsSecrets && u.Object["sops"] == nil && runtime.DefaultUnstructuredConverter.FromUnstructured(u.Object, s) == nil {
		f.secrets[types.NamespacedName{Namespace: cmp.Or(s.Namespace, f.Namespace), Name: s.Name}] = s
	}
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
	config, err := s.renderWith(bundle, func(p spec.Patch) ([]byte, bool) {
		text, ok := f.patchText(s, p)
		if !ok {
			omitted = append(omitted, p.Name)
		}
		return text, ok
	})
	if len(omitted) > 0 {
		return nil, nil, fmt.Errorf("cannot read %s. Add its ConfigMap or its unencrypted Secret to the files", omitted[0])
	}
	if err != nil {
		return nil, nil, err
	}
	return config.Bytes, nil, nil
}

func (f *Files) patchText(s source, p spec.Patch) ([]byte, bool) {
	ref := p.SecretKeyRef
	if ref == nil {
		return s.configMaps.text(p.ConfigPatch)
	}
	secret := cmp.Or(f.secrets[types.NamespacedName{Namespace: s.cluster.GetNamespace(), Name: ref.Name}], &corev1.Secret{})
	if text, ok := secret.StringData[ref.Key]; ok {
		return []byte(text), true
	}
	data, ok := secret.Data[ref.Key]
	return data, ok
}
