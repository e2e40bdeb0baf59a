package act

import (
	"context"
	"fmt"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/kube/optimistic"
)

// recordRemoval persists the facts that can no longer be observed after the next steps. It writes the record before those steps, with the
// resource version as a precondition. Without the record, the machine would be indistinguishable from one that was never a member.
func (a *Actor) recordRemoval(ctx context.Context, lock Lock, mg *v1alpha1.TalosMachine, r facts.Record) error {
	if r.Reset {
		// The removal is irreversible from here, so no other disruption may start, although the reset itself is sent later.
		if err := lock.MarkIrreversible(ctx); err != nil {
			return fmt.Errorf("cannot record the removal of %q: %w", mg.GetName(), err)
		}
	}
	if err := lock.Check(ctx); err != nil {
		return fmt.Errorf("cannot record the removal of %q: %w", mg.GetName(), err)
	}
	return a.writeRecord(ctx, mg, v1alpha1.RemovalRecord{
		UUID:            r.UUID,
		BootID:          r.BootID,
		MemberID:        v1alpha1.FormatMemberID(uint64(r.Member)),
		Reset:           r.Reset,
		Resets:          r.Resets,
		KeptOut:         r.KeptOut,
		VirtualIPMoves:  r.VirtualIPMoves,
		VirtualIPMoveAt: metav1.NewTime(r.VirtualIPMoveAt),
	})
}

// completeRemoval records that the removal of this machine is complete. The machine is then no longer part of its cluster, even if its
// TalosMachine still exists.
func (a *Actor) completeRemoval(ctx context.Context, lock Lock, mg *v1alpha1.TalosMachine) error {
	if err := lock.Check(ctx); err != nil {
		return fmt.Errorf("cannot complete the removal of %q: %w", mg.GetName(), err)
	}
	return a.markCompleted(ctx, mg)
}

// CompleteUntouched ends the removal of a machine that never received a call. It needs a permit but no lock: the resource version of the
// object excludes a concurrent first configuration.
func (a *Actor) CompleteUntouched(ctx context.Context, mg *v1alpha1.TalosMachine, d step.Act) error {
	if err := a.checkPermit(d, Target{ID: facts.MachineID(mg.GetUID()), Name: mg.GetName()}); err != nil {
		return err
	}
	return a.markCompleted(ctx, mg)
}

func (a *Actor) markCompleted(ctx context.Context, mg *v1alpha1.TalosMachine) error {
	r, err := mg.RemovalRecord()
	if err != nil {
		return err
	}
	if r == nil {
		r = &v1alpha1.RemovalRecord{UUID: mg.PinnedUUID()}
	}
	r.Completed = true
	return a.writeRecord(ctx, mg, *r)
}

func (a *Actor) writeRecord(ctx context.Context, mg *v1alpha1.TalosMachine, r v1alpha1.RemovalRecord) error {
	if err := optimistic.Set(ctx, a.kube, mg, (*v1alpha1.TalosMachine).SetRemovalRecord, r); err != nil {
		return fmt.Errorf("cannot record the removal of %q: %w", mg.GetName(), err)
	}
	return nil
}

// ClearRemovalRecord deletes the removal record of a machine whose removal was canceled.
func (a *Actor) ClearRemovalRecord(ctx context.Context, mg *v1alpha1.TalosMachine) error {
	if err := optimistic.Annotate(ctx, a.kube, mg, map[string]string{v1alpha1.AnnotationRemovalRecord: ""}); err != nil {
		return fmt.Errorf("cannot clear the removal record of %q: %w", mg.GetName(), err)
	}
	return nil
}
