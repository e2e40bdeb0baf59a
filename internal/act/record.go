package act

import (
	"context"
	"fmt"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/kube/optimistic"
)

// recordRemoval writes down what the world cannot tell any more after the next steps. It is written, with the object's version
// as a precondition, before the step that makes it necessary: a record that was lost would leave a machine that cannot
// be told from one that was never a member.
func (a *Actor) recordRemoval(ctx context.Context, lock Lock, mg *v1alpha1.TalosMachine, r facts.Record) error {
	if r.Reset {
		// There is only forward from here, so nobody else may begin anything, though the reset itself comes later.
		if err := lock.MarkIrreversible(ctx); err != nil {
			return fmt.Errorf("cannot record the removal of %q: %w", mg.GetName(), err)
		}
	}
	if err := lock.Check(ctx); err != nil {
		return fmt.Errorf("cannot record the removal of %q: %w", mg.GetName(), err)
	}
	return a.writeRecord(ctx, mg, v1alpha1.RemovalRecord{
		UUID:     r.UUID,
		BootID:   r.BootID,
		MemberID: v1alpha1.FormatMemberID(uint64(r.Member)),
		Reset:    r.Reset,
		Resets:   r.Resets,
		KeptOut:  r.KeptOut,
	})
}

// complete writes down that nothing is left to do for the removal of this machine. From then on it is no machine of its
// cluster, whether its object still exists or not.
func (a *Actor) complete(ctx context.Context, lock Lock, mg *v1alpha1.TalosMachine) error {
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
	after := mg.DeepCopy()
	if err := after.SetRemovalRecord(r); err != nil {
		return err
	}
	if err := optimistic.Patch(ctx, a.kube, mg, after); err != nil {
		return fmt.Errorf("cannot record the removal of %q: %w", mg.GetName(), err)
	}
	return nil
}

// Forget takes back what the removal of a machine wrote down: it was called off, and the machine stays.
func (a *Actor) Forget(ctx context.Context, mg *v1alpha1.TalosMachine) error {
	if err := optimistic.Annotate(ctx, a.kube, mg, map[string]string{v1alpha1.AnnotationRemovalRecord: ""}); err != nil {
		return fmt.Errorf("cannot forget the removal of %q: %w", mg.GetName(), err)
	}
	return nil
}
