package webhook

import (
	"context"
	"fmt"

	"k8s.io/apimachinery/pkg/api/equality"
	kerrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/webhook/admission"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// validateConfig rejects a write that introduces a configuration error. before is nil for a new machine.
func (v *machineValidator) validateConfig(ctx context.Context, before, m *v1alpha1.TalosMachine) (admission.Warnings, error) {
	if before != nil && isSpecUnchanged(before, m) {
		return nil, nil
	}
	c, warning, err := v.getCluster(ctx, m)
	if err != nil {
		return nil, err
	}
	result := v.configs.validateMachine(ctx, c, m)
	if result.err != nil && warning == "" {
		if own := v.configs.validateRole(ctx, c, m.Spec.ForProvider.Role); own.err != nil {
			warning = fmt.Sprintf("the machine was validated without TalosCluster %q, because the cluster configuration is invalid: %s",
				c.GetName(), own.err)
			c = nil
			result = v.configs.validateMachine(ctx, c, m)
		}
	}
	err = result.newError(func() renderResult {
		if before == nil {
			return renderResult{}
		}
		return v.configs.validateMachine(ctx, c, before)
	})
	all := result.warnings(false)
	if warning != "" {
		all = append(all, warning)
	}
	return all, err
}

// isSpecUnchanged reports whether an update leaves the machine configuration unchanged. It ignores clusterRef, because the provider sets
// that field when it resolves a selector, and that update must never be rejected.
func isSpecUnchanged(before, m *v1alpha1.TalosMachine) bool {
	a, b := before.Spec.ForProvider, m.Spec.ForProvider
	a.ClusterRef, b.ClusterRef = nil, nil
	return equality.Semantic.DeepEqual(a, b)
}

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
