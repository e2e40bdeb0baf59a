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

type clusterValidator struct{ judge *judge }

// ValidateCreate refuses what no machine of the cluster could run.
func (v *clusterValidator) ValidateCreate(ctx context.Context, c *v1alpha1.TalosCluster) (admission.Warnings, error) {
	is := v.judge.cluster(ctx, c)
	return is.warnings(true), is.news(nothing)
}

// ValidateUpdate refuses the same as ValidateCreate, if it is new, and versions that the cluster cannot go to from those that it runs. It
// never refuses a change of a cluster that is being deleted: what keeps a finalizer from being taken off helps nobody.
func (v *clusterValidator) ValidateUpdate(ctx context.Context, before, c *v1alpha1.TalosCluster) (admission.Warnings, error) {
	if c.GetDeletionTimestamp() != nil || equality.Semantic.DeepEqual(before.Spec.ForProvider, c.Spec.ForProvider) {
		return nil, nil
	}
	if err := checkStep(before, c.Spec.ForProvider.Versions, "spec.forProvider"); err != nil {
		return nil, err
	}
	is := v.judge.cluster(ctx, c)
	return is.warnings(true), is.news(func() verdict { return v.judge.cluster(ctx, before) })
}

// checkStep refuses a change of versions that a cluster, as far as its status tells, cannot make. The controllers judge the same by what
// each machine runs.
func checkStep(c *v1alpha1.TalosCluster, to v1alpha1.ClusterVersions, at string) error {
	from, runs := c.Spec.ForProvider.Versions, c.Status.AtProvider.Versions
	if c.Status.AtProvider.BootstrappedBy != "" { // There is a cluster, even if no machine has told yet.
		if len(runs.Talos) == 0 {
			runs.Talos = []string{from.Talos}
		}
		if len(runs.Kubernetes) == 0 {
			runs.Kubernetes = []string{from.Kubernetes}
		}
	}
	if to.Talos != from.Talos {
		if err := cmp.Or(compat.CheckTalosStep(runs.Talos, to.Talos), compat.CheckTalosUnder(runs.Kubernetes, to.Talos)); err != nil {
			return &machineconfig.FieldError{Field: at + ".versions.talos", Value: to.Talos, Problem: err.Error()}
		}
	}
	if to.Kubernetes != from.Kubernetes {
		err := cmp.Or(compat.CheckStep(runs.Kubernetes, to.Kubernetes), compat.CheckKubernetesOn(runs.Talos, to.Kubernetes))
		if err != nil {
			return &machineconfig.FieldError{Field: at + ".versions.kubernetes", Value: to.Kubernetes, Problem: err.Error()}
		}
	}
	return nil
}

// ValidateDelete refuses a delete that nobody allowed: it would take the whole cluster down.
func (*clusterValidator) ValidateDelete(_ context.Context, c *v1alpha1.TalosCluster) (admission.Warnings, error) {
	if c.GetDeletionTimestamp() != nil || !c.MayDelete() {
		return nil, nil
	}
	if r := deleteguard.CheckDelete(
		v1alpha1.TalosClusterKind, c.GetName(), c.GetAnnotations()[v1alpha1.AnnotationAllowDelete] == "true",
	); r != nil {
		return nil, refusal(r)
	}
	return nil, nil
}
