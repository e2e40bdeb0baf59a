package webhook

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	kerrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/webhook/admission"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/rules"
	"github.com/maesh/provider-ichor/internal/survey"
	"github.com/maesh/provider-ichor/internal/validation"
)

// validateConfig rejects a write that introduces a configuration error. before is nil for a new machine.
func (v *machineValidator) validateConfig(ctx context.Context, before, m *v1alpha1.TalosMachine) (admission.Warnings, error) {
	if before != nil && validation.IsSpecUnchanged(before, m) {
		return nil, nil
	}
	c, warning, err := v.getCluster(ctx, m)
	if err != nil {
		return nil, err
	}
	all, err := v.configs.Machine(ctx, c, before, m)
	if warning != "" {
		all = append(all, warning)
	}
	if !isComposed(m) {
		all = append(all, validation.SecretWarnings(survey.Secrets(ctx, v.reader, m.GetNamespace()), m.Spec.ForProvider.ConfigPatches)...)
	}
	if err != nil || c == nil || isComposed(m) {
		return all, err
	}
	report := v.review(ctx, c, before, m)
	return append(all, report.Warnings()...), report.Err()
}

// review applies the validation rules to a machine among its peers. It returns the findings for that machine, and all refusals.
func (v *machineValidator) review(ctx context.Context, c *v1alpha1.TalosCluster, before, m *v1alpha1.TalosMachine) validation.Report {
	var peers []*v1alpha1.TalosMachine
	if v.cache != nil {
		peers = v.cache.CachedSmallCluster(ctx, client.ObjectKeyFromObject(c))
	} else {
		peers = survey.SmallCluster(ctx, v.reader, client.ObjectKeyFromObject(c))
	}
	peers = slices.DeleteFunc(peers, func(o *v1alpha1.TalosMachine) bool { return o.GetName() == m.GetName() })
	from := validation.State{Cluster: c, Machines: peers}
	switch {
	case before != nil:
		from.Machines = append(slices.Clone(peers), before)
	case len(peers) == 0:
		from.Cluster = nil
	}
	report := v.configs.Review(ctx, from, validation.State{Cluster: c, Machines: append([]*v1alpha1.TalosMachine{m}, peers...)})
	return slices.DeleteFunc(report, func(f rules.Finding) bool { return f.Machine != m.GetName() && f.Result != rules.Refused })
}

// isComposed reports whether a topology has composed an object. The validation rules were then applied to the whole topology. They must
// not refuse one part of its change.
func isComposed(o client.Object) bool { return o.GetLabels()[topology.LabelTopology] != "" }

// getCluster returns the TalosCluster to validate a machine with. If there is none, it returns nil and a warning.
func (v *machineValidator) getCluster(ctx context.Context, m *v1alpha1.TalosMachine) (c *v1alpha1.TalosCluster, warning string, err error) {
	name := m.ClusterName()
	if name == "" {
		return nil, "spec.forProvider.clusterSelector has not been resolved yet, so the machine was validated without a TalosCluster", nil
	}
	c = &v1alpha1.TalosCluster{}
	err = v.reader.Get(ctx, types.NamespacedName{Namespace: m.GetNamespace(), Name: name}, c)
	switch {
	case kerrors.IsNotFound(err):
		return nil, fmt.Sprintf("TalosCluster %q does not exist yet, so the machine was validated without it", name), nil
	case err != nil:
		return nil, "", fmt.Errorf("cannot get TalosCluster %q: %w", name, err)
	}
	return c, "", nil
}

// configMapsIn returns a lookup that reads ConfigMaps from the API server. After any error, the controller validates the patch instead.
func configMapsIn(r client.Reader) validation.ConfigMapLookup {
	return func(ctx context.Context, namespace, name string) *corev1.ConfigMap {
		cm := &corev1.ConfigMap{}
		if r.Get(ctx, types.NamespacedName{Namespace: namespace, Name: name}, cm) != nil {
			return nil
		}
		return cm
	}
}
