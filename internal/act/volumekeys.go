package act

import (
	"context"
	"fmt"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/kube/optimistic"
)

// recordActiveKeys records that the running keys are active, or also enrolled, in the current boot of the target.
func (a *Actor) recordActiveKeys(ctx context.Context, j Job, d step.Act, t Target) error {
	if err := a.checkPermitAndLock(ctx, j.Lock, d, t); err != nil {
		return err
	}
	r := j.Object.KeyRecord()
	if r.Keys != j.Change.Keys {
		r = v1alpha1.KeyRecord{Keys: j.Change.Keys, BootID: t.BootID, Changed: r.Changed, Failed: r.Failed}
	}
	if d.Step == step.RecordEnrollment {
		r.EnrolledIn, r.EnrolledAt = t.BootID, metav1.NewTime(a.clock.Now())
	}
	return a.recordKeys(ctx, j.Object, r)
}

// recordKeyChange precedes the staging of other keys. It drops a record of keys that are no longer active, because Talos may remove those
// keys from the volumes before they are configured again.
func (a *Actor) recordKeyChange(ctx context.Context, j Job) error {
	if len(j.Change.ChangedKeys) == 0 {
		return nil
	}
	r := j.Object.KeyRecord()
	if r.EnrolledIn, r.EnrolledAt = "", (metav1.Time{}); r.Keys != j.Change.Keys {
		r.Keys, r.BootID = "", ""
	}
	r.Changed = slices.Compact(slices.Sorted(slices.Values(slices.Concat(r.Changed, j.Change.ChangedKeys))))
	return a.recordKeys(ctx, j.Object, r)
}

// recordVerifiedKeys ends a key change.
func (a *Actor) recordVerifiedKeys(ctx context.Context, mg *v1alpha1.TalosMachine) error {
	r := mg.KeyRecord()
	if len(r.Changed) == 0 {
		return nil
	}
	r.Changed = nil
	return a.recordKeys(ctx, mg, r)
}

// RecordKeyFailure records whether a machine may fail to open its volume STATE in the next boot.
func (a *Actor) RecordKeyFailure(ctx context.Context, mg *v1alpha1.TalosMachine, hasFailed bool) error {
	r := mg.KeyRecord()
	r.Failed = hasFailed
	return a.recordKeys(ctx, mg, r)
}

func (a *Actor) recordKeys(ctx context.Context, mg *v1alpha1.TalosMachine, r v1alpha1.KeyRecord) error {
	if err := optimistic.Set(ctx, a.kube, mg, (*v1alpha1.TalosMachine).SetKeyRecord, r); err != nil {
		return fmt.Errorf("cannot record the encryption keys of %q: %w", mg.GetName(), err)
	}
	return nil
}
