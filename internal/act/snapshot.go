package act

import (
	"context"
	"fmt"

	kerrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/step"
)

// A SnapshotPendingError means that a change to a machine is waiting for an etcd snapshot.
type SnapshotPendingError struct{ Name, Operation string }

// Wait implements Blocked.
func (*SnapshotPendingError) Wait() (reasons.Reason, step.Lock) {
	return reasons.WaitingForSnapshot, step.ReleaseLock
}

func (e *SnapshotPendingError) Error() string {
	return fmt.Sprintf("an etcd snapshot is being taken before %s is changed. Resumes automatically when the snapshot is stored. If "+
		"this persists, the status of TalosOperation %s shows the cause. To continue without a snapshot, remove spec.snapshots from the "+
		"ProviderConfig", e.Name, e.Operation)
}

// requestSnapshot creates a regular TalosOperation that takes an etcd snapshot. It always returns an error, because the next step must
// wait for the snapshot.
func (a *Actor) requestSnapshot(ctx context.Context, lock Lock, d step.Act, t Target, mg *v1alpha1.TalosMachine) error {
	if err := a.checkPermitAndLock(ctx, lock, d, t); err != nil {
		return err
	}
	return a.AwaitSnapshot(ctx, mg)
}

// AwaitSnapshot requests a snapshot before a machine is changed, and returns a *SnapshotPendingError. The request changes no machine.
func (a *Actor) AwaitSnapshot(ctx context.Context, mg *v1alpha1.TalosMachine) error {
	cluster := mg.ClusterKey()
	// All callers share one operation for as long as its snapshot counts as current.
	op := v1alpha1.SnapshotOperation(cluster, a.clock.Now().Truncate(facts.MaxSnapshotAge))
	if err := a.kube.Create(ctx, op); err != nil && !kerrors.IsAlreadyExists(err) {
		return fmt.Errorf("cannot request an etcd snapshot before changing %q: %w", mg.GetName(), err)
	}
	return &SnapshotPendingError{Name: mg.GetName(), Operation: op.GetName()}
}
