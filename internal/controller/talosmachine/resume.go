package talosmachine

import (
	"context"
	"fmt"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/removal"
)

// resumeRemoval continues a removal that started before the object was restored from a backup, if the removal is still allowed or is
// irreversible. Otherwise it undoes the removal, and the machine returns to its desired state.
//
// A restored object has a new UID, no status and no deletion timestamp. A removal record is written only after a deletion request, which
// cannot be revoked. A record on an object that is not being deleted therefore predates the restore.
func (e *external) resumeRemoval(ctx context.Context, mg *v1alpha1.TalosMachine) error {
	if mg.GetAnnotations()[v1alpha1.AnnotationAllowDelete] == "true" && !mg.LeftAlone() {
		return e.remove(ctx, mg)
	}
	f, err := e.survey.Cluster(ctx, clusterOf(mg), idOf(mg))
	if err != nil {
		return fmt.Errorf("cannot check whether the removal can still be canceled: %w", err)
	}
	switch {
	case !removal.Irreversible(f, idOf(mg)):
		if err := e.runner.Undo(ctx, e.newWork(mg, purposeRemoval), true); err != nil {
			return err
		}
		return e.actor.ClearRemovalRecord(ctx, mg)
	case mg.LeftAlone():
		return irreversibleRemovalError(mg)
	}
	return e.remove(ctx, mg)
}
