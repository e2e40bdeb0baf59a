package talosmachine

import (
	"context"

	"github.com/crossplane/crossplane-runtime/v2/pkg/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/survey"
)

// recordFailedChange copies the failed change of a deleted machine to its TalosCluster. Otherwise the failure would disappear with the
// TalosMachine, and the rollout would send the same change to the next machine.
func (p parts) recordFailedChange(ctx context.Context, mg *v1alpha1.TalosMachine) error {
	if r, err := mg.ChangeRecord(); err != nil || r.Change == "" || r.Outcome == v1alpha1.ChangeKept {
		return err
	}
	c := &v1alpha1.TalosCluster{}
	if err := p.reader.Get(ctx, clusterOf(mg), c); err != nil || c.GetDeletionTimestamp() != nil {
		return errors.Wrap(client.IgnoreNotFound(err), "cannot get the TalosCluster")
	}
	failure, err := survey.UnrecordedFailure(c, mg)
	if failure == nil {
		return err
	}
	after := c.DeepCopy()
	if err := after.SetFailedChange(*failure); err != nil {
		return err
	}
	err = p.kube.Patch(ctx, after, client.MergeFromWithOptions(c, client.MergeFromWithOptimisticLock{}))
	return errors.Wrap(err, "cannot record the failed change in the TalosCluster")
}
