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

// teardownWorkers is how many workers share the lock in a teardown, which keeps no workload available.
const teardownWorkers = 250

// remove advances the removal by one step.
func (e *external) remove(ctx context.Context, mg *v1alpha1.TalosMachine) error {
	if err := e.recordFailedChange(ctx, mg); err != nil {
		return err
	}
	e.cache.Expire(mg.ClusterKey()) // The precheck would otherwise repeat a wait that has ended.
	w := e.newWork(mg, purposeRemoval)
	if w.Access = facts.Delete; e.isTearingDown(mg) && mg.Spec.ForProvider.Role == v1alpha1.RoleWorker {
		w.MaxConcurrent = teardownWorkers
	}
	return e.run(ctx, mg, w, removalWorkflow{e, mg})
}

// removalWorkflow is the workflow that removes a machine from its cluster.
type removalWorkflow struct {
	*external
	mg *v1alpha1.TalosMachine
}

// Exempt exempts a teardown, an irreversible removal, and a removal that can make the control plane count odd again. The drain of that
// control plane may be waiting for a pod on a dead worker.
func (v removalWorkflow) Exempt(irreversible bool) disruption.Exemption {
	record, err := v.mg.RemovalRecord()
	switch at := v.mg.Status.AtProvider; {
	case v.isTearingDown(v.mg):
		return disruption.Teardown
	case irreversible, err == nil && record != nil && (record.Reset || record.KeptOut):
		return disruption.Underway
	case v.cluster != nil && v.mg.IsApprovedControlPlane(v.cluster.GetName()),
		at.Stage == v1alpha1.StageUnknown && at.NodeNotReadySince != nil:
		return disruption.EndsTransition
	}
	return disruption.NotExempt
}

func (v removalWorkflow) Next(f facts.Cluster) step.Decision { return removal.Next(f, idOf(v.mg)) }

var _ disruption.Removal = removalWorkflow{}

// IsOutdated reports whether the deletion was allowed after the facts were cached, by its annotation or by a teardown. Kubernetes deletes
// the TalosMachines at the same moment as their TalosCluster.
func (v removalWorkflow) IsOutdated(ctx context.Context, r *guard.Refusal) bool {
	if r.Reason != reasons.NotAllowed {
		return false
	}
	f, err := v.survey.Objects(ctx, v.mg.ClusterKey())
	m, _ := f.Machine(idOf(v.mg))
	return err == nil && (m.AllowDelete || f.Teardown)
}

// FinishWithoutLock implements disruption.Removal.
func (v removalWorkflow) FinishWithoutLock(ctx context.Context, d step.Act) error {
	return v.actor.CompleteUntouched(ctx, v.mg, d)
}
