package talosmachine

import (
	"context"
	"errors"
	"fmt"

	"github.com/crossplane/crossplane-runtime/v2/pkg/event"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/removal"
	"github.com/maesh/provider-ichor/internal/disruption"
)

// cancelRemoval undoes a removal that has started and is no longer requested: its topology has withdrawn the request, or the object was
// restored from a backup, which has no deletion timestamp. Past the point of no return, it continues the removal instead.
func (e *external) cancelRemoval(ctx context.Context, mg *v1alpha1.TalosMachine) error {
	f, err := e.survey.Cluster(ctx, mg.ClusterKey(), idOf(mg))
	if err != nil {
		return fmt.Errorf("cannot check whether the removal can still be canceled: %w", err)
	}
	// A member can also be missing for other reasons, such as a restore. Without permission, only the lock or a reset proves the point.
	m, _ := f.Machine(idOf(mg))
	if !removal.Irreversible(f, m.ID) || (!m.AllowDelete && m.Record != nil && !m.Record.Reset) {
		err := e.runner.Undo(ctx, e.newWork(mg, purposeRemoval), true)
		if err == nil {
			e.marker.record.Event(mg, event.Normal(eventRemoval, "The removal is no longer requested, and was canceled"))
			e.requeueSoon(mg)
			return e.actor.ClearRemovalRecord(ctx, mg)
		}
		if _, isPast := errors.AsType[*disruption.IrreversibleError](err); !isPast || !removal.Irreversible(f, m.ID) {
			return err
		}
	}
	if mg.LeftAlone() {
		return irreversibleRemovalError(mg)
	}
	markPhase(mg, phaseRemovalResumed, "")
	return e.remove(ctx, mg)
}
