package talosoperation

import (
	"cmp"
	"context"
	"slices"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/guard"
	"github.com/maesh/provider-ichor/internal/decide/operation"
)

// withConfirmation returns the refusal that keeps an operation from starting. A missing confirmation precedes a temporary refusal.
func (p *reconcileState) withConfirmation(r *guard.Refusal) *guard.Refusal {
	isConfirmedByCluster := p.op.GetName() == p.cluster.RestoreOperationName() && p.op.Spec.Kind == v1alpha1.OperationRestore &&
		p.cluster.Spec.ForProvider.RestoreFrom != nil
	if !p.op.Spec.Kind.Destroys() || len(p.record.Turns) > 0 || isConfirmedByCluster || operation.IsPermanent(r) {
		return r
	}
	return cmp.Or(operation.CheckConfirmed(p.op.Spec.Confirm, string(p.op.GetUID())), r)
}

// fixTargets records the first selection of an operation that destroys data, and omits the machines that it lacks from later ones.
func (p *reconcileState) fixTargets(ctx context.Context, selected []*v1alpha1.TalosMachine) ([]*v1alpha1.TalosMachine, error) {
	if !p.op.Spec.Kind.Destroys() || len(selected) == 0 {
		return selected, nil
	}
	if len(p.record.Targets) > 0 {
		return slices.DeleteFunc(selected, func(m *v1alpha1.TalosMachine) bool {
			return !slices.Contains(p.record.Targets, m.PinnedUUID()) && !slices.Contains(p.record.Targets, m.GetName())
		}), nil
	}
	for _, m := range selected {
		p.record.Targets = append(p.record.Targets, cmp.Or(m.PinnedUUID(), m.GetName()))
	}
	return selected, p.write(ctx, func() {})
}

// targetNames returns the machines that an operation which destroys data has selected.
func (p *reconcileState) targetNames() (names []string) {
	for _, id := range p.request.Targets {
		if p.op.Spec.Kind.Destroys() {
			names = append(names, p.machines[id].GetName())
		}
	}
	return names
}
