package talosmachine

import (
	"context"
	"fmt"

	"github.com/crossplane/crossplane-runtime/v2/pkg/event"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/removal"
)

// cancelRemoval undoes a removal that has started and is no longer requested: its topology has withdrawn the request, or the object was
// restored from a backup, which has no deletion timestamp. Past the point of no return, it continues the removal instead.
func (e *external) cancelRemoval(ctx context.Context, mg *v1alpha1.TalosMachine) error {
	f, err := e.survey.Cluster(ctx, clusterOf(mg), idOf(mg))
	if err != nil {
		return fmt.Errorf("cannot check whether the removal can still be canceled: %w", err)
	}
	switch {
	case !removal.Irreversible(f, idOf(mg)):
		if err := e.runner.Undo(ctx, e.newWork(mg, purposeRemoval), true); err != nil {
			return err
		}
		e.marker.record.Event(mg, event.Normal(eventRemoval, "The removal is no longer requested, and was canceled"))
		e.requeueSoon(mg)
		return e.actor.ClearRemovalRecord(ctx, mg)
	case mg.LeftAlone():
		return irreversibleRemovalError(mg)
	}
	markPhase(mg, phaseRemovalResumed, "")
	return e.remove(ctx, mg)
}
