package talosmachine

import (
	"context"
	"fmt"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/removal"
)

// An object that is restored from a backup has another UID, no status, and is not being deleted any more, whatever it was before.
// Its annotations tell: a removal writes its record only once the deletion was asked for, and that cannot be taken back. So a
// record on an object that nobody deletes is of a removal that had begun before the restore.
//
// resume goes on with a removal that had begun before the object was restored, if that is still allowed or there is only forward.
// Else it is called off: what it did is undone, and the machine is what is declared.
func (e *external) resume(ctx context.Context, mg *v1alpha1.TalosMachine) error {
	if mg.GetAnnotations()[v1alpha1.AnnotationAllowDelete] == "true" && !mg.LeftAlone() {
		return e.remove(ctx, mg)
	}
	f, err := e.survey.Cluster(ctx, clusterOf(mg), idOf(mg))
	if err != nil {
		return fmt.Errorf("cannot tell whether the removal can still be called off: %w", err)
	}
	switch {
	case !removal.Irreversible(f, idOf(mg)):
		if err := e.runner.Undo(ctx, e.work(mg, purposeRemoval), true); err != nil {
			return err
		}
		return e.actor.Forget(ctx, mg)
	case mg.LeftAlone():
		return tooLate(mg)
	}
	return e.remove(ctx, mg)
}
