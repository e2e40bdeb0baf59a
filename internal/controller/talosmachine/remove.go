package talosmachine

import (
	"context"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/guard"
	"github.com/maesh/provider-ichor/internal/decide/removal"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/disruption"
)

const purposeRemoval = "removal"

// remove takes a removal one step further.
func (e *external) remove(ctx context.Context, mg *v1alpha1.TalosMachine) error {
	if err := e.recordFailedChange(ctx, mg); err != nil {
		return err
	}
	w := e.work(mg, purposeRemoval)
	w.Access = facts.Delete
	return e.run(ctx, mg, w, removing{e, mg})
}

// removing is the verb of a machine that goes.
type removing struct {
	*external
	mg *v1alpha1.TalosMachine
}

// Exempt is a removal that makes the number of control planes odd again, one that takes them all, and one that can only go on.
func (v removing) Exempt(irreversible bool) disruption.Exemption {
	record, err := v.mg.RemovalRecord()
	switch {
	case v.tearingDown(v.mg):
		return disruption.Teardown
	case irreversible, err == nil && record != nil && (record.Reset || record.KeptOut):
		return disruption.Underway
	case v.cluster != nil && v.mg.IsApprovedControlPlane(v.cluster.GetName()):
		return disruption.EndsTransition
	}
	return disruption.NotExempt
}

// Next step of the removal.
func (v removing) Next(f facts.Cluster) step.Decision { return removal.Next(f, idOf(v.mg)) }

var _ disruption.Removal = removing{}

// IsOutdated reports whether the deletion was allowed after the facts were cached, by its annotation or by a teardown. Kubernetes deletes
// the TalosMachines at the same moment as their TalosCluster.
func (v removing) IsOutdated(ctx context.Context, r *guard.Refusal) bool {
	if r.Reason != reasons.NotAllowed {
		return false
	}
	f, err := v.survey.Objects(ctx, clusterOf(v.mg))
	m, _ := f.Machine(idOf(v.mg))
	return err == nil && (m.AllowDelete || f.Teardown)
}

// FinishWithoutLock implements disruption.Removal.
func (v removing) FinishWithoutLock(ctx context.Context, d step.Act) error {
	return v.actor.CompleteUntouched(ctx, v.mg, d)
}
