package webhook

import (
	"context"

	"k8s.io/apimachinery/pkg/api/equality"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/webhook/admission"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/deleteguard"
	"github.com/maesh/provider-ichor/internal/survey"
	"github.com/maesh/provider-ichor/internal/validation"
)

type clusterValidator struct {
	configs *validation.Validator
	reader  client.Reader
}

// ValidateCreate rejects a cluster whose configuration would be invalid for its machines.
func (v *clusterValidator) ValidateCreate(ctx context.Context, c *v1alpha1.TalosCluster) (admission.Warnings, error) {
	return v.validate(ctx, nil, c)
}

// ValidateUpdate rejects new configuration errors and unsupported upgrade paths from the running versions. It admits every change to a
// cluster that is being deleted, so that finalizers can always be removed.
func (v *clusterValidator) ValidateUpdate(ctx context.Context, before, c *v1alpha1.TalosCluster) (admission.Warnings, error) {
	if c.GetDeletionTimestamp() != nil {
		return nil, nil
	}
	return v.validate(ctx, before, c)
}

func (v *clusterValidator) validate(ctx context.Context, before, c *v1alpha1.TalosCluster) (admission.Warnings, error) {
	warnings, err := v.configs.Cluster(ctx, before, c)
	if err != nil || isComposed(c) || (before != nil && equality.Semantic.DeepEqual(before.Spec.ForProvider, c.Spec.ForProvider)) {
		return warnings, err
	}
	var earlier *v1alpha1.Predecessor
	if before != nil {
		earlier = before.Spec.ForProvider.Rollout.After
	}
	if err := checkOrder(ctx, v.reader, client.ObjectKeyFromObject(c), earlier, c.Spec.ForProvider.Rollout.After); err != nil {
		return warnings, err
	}
	patches := validation.ClusterPatches(c.Spec.ForProvider.ConfigPatches)
	warnings = append(warnings, validation.SecretWarnings(survey.Secrets(ctx, v.reader, c.GetNamespace()), patches)...)
	machines := survey.SmallCluster(ctx, v.reader, client.ObjectKeyFromObject(c))
	report := v.configs.Review(ctx, validation.State{Cluster: before, Machines: machines}, validation.State{Cluster: c, Machines: machines})
	return append(warnings, report.Warnings()...), report.Err()
}

// ValidateDelete rejects a deletion that was not explicitly allowed, because it would tear down the whole cluster.
func (*clusterValidator) ValidateDelete(_ context.Context, c *v1alpha1.TalosCluster) (admission.Warnings, error) {
	if c.GetDeletionTimestamp() != nil || !c.MayDelete() {
		return nil, nil
	}
	allowed := c.GetAnnotations()[v1alpha1.AnnotationAllowDelete] == "true"
	return nil, refusalError(deleteguard.CheckDeleteCluster(c.GetName(), allowed, c.Status.AtProvider.SelfManaged))
}
