package webhook

import (
	"cmp"
	"context"

	"k8s.io/apimachinery/pkg/api/equality"
	"sigs.k8s.io/controller-runtime/pkg/webhook/admission"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/compat"
	"github.com/maesh/provider-ichor/internal/decide/deleteguard"
	"github.com/maesh/provider-ichor/internal/talos/machineconfig"
)

type clusterValidator struct{ configs *configValidator }

// ValidateCreate rejects a cluster whose configuration would be invalid for its machines.
func (v *clusterValidator) ValidateCreate(ctx context.Context, c *v1alpha1.TalosCluster) (admission.Warnings, error) {
	result := v.configs.validateCluster(ctx, c)
	return result.warnings(true), result.newError(emptyResult)
}

// ValidateUpdate rejects new configuration errors and unsupported upgrade paths from the running versions. It admits every change to a
// cluster that is being deleted, so that finalizers can always be removed.
func (v *clusterValidator) ValidateUpdate(ctx context.Context, before, c *v1alpha1.TalosCluster) (admission.Warnings, error) {
	if c.GetDeletionTimestamp() != nil || equality.Semantic.DeepEqual(before.Spec.ForProvider, c.Spec.ForProvider) {
		return nil, nil
	}
	if err := checkVersionChange(before, c.Spec.ForProvider.Versions, "spec.forProvider"); err != nil {
		return nil, err
	}
	result := v.configs.validateCluster(ctx, c)
	return result.warnings(true), result.newError(func() renderResult { return v.configs.validateCluster(ctx, before) })
}

// checkVersionChange rejects a version change that is unsupported from the versions in the cluster status. The controllers repeat this
// check with the version that each machine runs.
func checkVersionChange(c *v1alpha1.TalosCluster, to v1alpha1.ClusterVersions, at string) error {
	from, running := c.Spec.ForProvider.Versions, c.Status.AtProvider.Versions
	if c.Status.AtProvider.BootstrappedBy != "" { // The cluster exists, even if no machine has reported its versions yet.
		if len(running.Talos) == 0 {
			running.Talos = []string{from.Talos}
		}
		if len(running.Kubernetes) == 0 {
			running.Kubernetes = []string{from.Kubernetes}
		}
	}
	if to.Talos != from.Talos {
		if err := cmp.Or(compat.CheckTalosStep(running.Talos, to.Talos), compat.CheckTalosUnder(running.Kubernetes, to.Talos)); err != nil {
			return &machineconfig.FieldError{Field: at + ".versions.talos", Value: to.Talos, Problem: err.Error()}
		}
	}
	if to.Kubernetes != from.Kubernetes {
		err := cmp.Or(compat.CheckStep(running.Kubernetes, to.Kubernetes), compat.CheckKubernetesOn(running.Talos, to.Kubernetes))
		if err != nil {
			return &machineconfig.FieldError{Field: at + ".versions.kubernetes", Value: to.Kubernetes, Problem: err.Error()}
		}
	}
	return nil
}

// ValidateDelete rejects a deletion that was not explicitly allowed, because it would tear down the whole cluster.
func (*clusterValidator) ValidateDelete(_ context.Context, c *v1alpha1.TalosCluster) (admission.Warnings, error) {
	if c.GetDeletionTimestamp() != nil || !c.MayDelete() {
		return nil, nil
	}
	if r := deleteguard.CheckDelete(
		v1alpha1.TalosClusterKind, c.GetName(), c.GetAnnotations()[v1alpha1.AnnotationAllowDelete] == "true",
	); r != nil {
		return nil, refusalError(r)
	}
	return nil, nil
}
