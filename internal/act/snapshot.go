package act

import (
	"context"
	"fmt"

	kerrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/step"
)

// A SaveError says that a snapshot of etcd is taken before anything is done to a machine.
type SaveError struct{ Name, Operation string }

// Wait implements Blocked.
func (*SaveError) Wait() (reasons.Reason, step.Lock) {
	return reasons.WaitingForSnapshot, step.GiveBack
}

func (e *SaveError) Error() string {
	return fmt.Sprintf("a snapshot of etcd is taken before %s is changed. This goes on by itself when it is kept. If it is not, "+
		"TalosOperation %s says why. To go on without one, remove spec.snapshots from the ProviderConfig", e.Name, e.Operation)
}

// requestSnapshot has a snapshot of etcd taken, by an operation like those that people ask for. The error is always set: what comes next
// has to wait for that.
func (a *Actor) requestSnapshot(ctx context.Context, lock Lock, d step.Act, t Target, mg *v1alpha1.TalosMachine) error {
	if err := a.permitted(ctx, lock, d, t); err != nil {
		return err
	}
	cluster := types.NamespacedName{Namespace: mg.GetNamespace(), Name: mg.ClusterName()}
	// One for as long as it counts, whoever asks.
	op := v1alpha1.SnapshotOperation(cluster, a.clock.Now().Truncate(facts.SavedFor), v1alpha1.DefaultSnapshotsKept)
	if err := a.kube.Create(ctx, op); err != nil && !kerrors.IsAlreadyExists(err) {
		return fmt.Errorf("cannot have a snapshot of etcd taken before %q is changed: %w", t.Name, err)
	}
	return &SaveError{Name: t.Name, Operation: op.GetName()}
}
