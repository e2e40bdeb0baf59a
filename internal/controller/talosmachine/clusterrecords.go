package talosmachine

import (
	"context"
	"fmt"
	"maps"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	kerrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/maesh/provider-ichor/apis/phase"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/kube/optimistic"
	"github.com/maesh/provider-ichor/internal/survey"
)

// recordFailedChange copies the failed change of a machine that is deleted or out of service to its TalosCluster. Otherwise
// the rollout would send the same change to the next machine.
func (p parts) recordFailedChange(ctx context.Context, mg *v1alpha1.TalosMachine) error {
	if r, err := mg.ChangeRecord(); err != nil || r.Phase() == phase.None || r.Phase() == phase.Kept {
		return err
	}
	return p.updateCluster(ctx, mg, func(c *v1alpha1.TalosCluster) error {
		failure, err := survey.UnrecordedFailure(c, mg)
		if failure == nil {
			return err
		}
		return c.SetFailedChange(*failure)
	})
}

// forgetUnwiped records that a machine in maintenance mode no longer has the data from before its removal.
func (e *external) forgetUnwiped(ctx context.Context, mg *v1alpha1.TalosMachine) error {
	if !e.cluster.IsUnwiped(e.observed.Live.UUID) {
		return nil
	}
	return e.updateCluster(ctx, mg, func(c *v1alpha1.TalosCluster) error {
		c.RemoveUnwiped(e.observed.Live.UUID)
		return nil
	})
}

// updateCluster changes the annotations of the TalosCluster of a machine, unless the cluster is deleted.
func (p parts) updateCluster(ctx context.Context, mg *v1alpha1.TalosMachine, change func(*v1alpha1.TalosCluster) error) error {
	c := &v1alpha1.TalosCluster{}
	if err := p.reader.Get(ctx, mg.ClusterKey(), c); kerrors.IsNotFound(err) || meta.WasDeleted(c) {
		return nil
	} else if err != nil {
		return fmt.Errorf("cannot get the TalosCluster: %w", err)
	}
	after := c.DeepCopy()
	if err := change(after); err != nil || maps.Equal(after.GetAnnotations(), c.GetAnnotations()) {
		return err
	}
	if err := optimistic.Patch(ctx, p.kube, c, after); err != nil {
		return fmt.Errorf("cannot record the outcome of the machine in the TalosCluster: %w", err)
	}
	return nil
}
