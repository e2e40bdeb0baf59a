package survey

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/facts"
)

// Operations returns the unfinished disruptive operations of a cluster, in the order in which they were requested. If before is not nil,
// that operation and all later ones are omitted. So is an operation that waits for a confirmation, which may never come.
func Operations(
	ctx context.Context,
	r client.Reader,
	cluster types.NamespacedName,
	before *v1alpha1.TalosOperation,
) ([]facts.Operation, error) {
	l := &v1alpha1.TalosOperationList{}
	err := r.List(ctx, l, client.InNamespace(cluster.Namespace))
	if meta.IsNoMatchError(err) {
		return nil, nil // The TalosOperation CRD is not installed or not active.
	}
	if err != nil {
		return nil, fmt.Errorf("cannot list the TalosOperations in namespace %q: %w", cluster.Namespace, err)
	}
	var all []unfinished
	for i := range l.Items {
		o := &l.Items[i]
		if o.Spec.ClusterRef.Name != cluster.Name || !o.Spec.Kind.Disturbs() || (before != nil && o.GetUID() == before.GetUID()) {
			continue
		}
		record, err := o.OperationRecord()
		if err != nil {
			return nil, err
		}
		isUnconfirmed := o.Spec.Confirm == "" && o.Status.Plan != nil && o.Status.Plan.Reason == reasons.NotConfirmed
		if record.Phase == "" && !isUnconfirmed {
			all = append(all, unfinished{o, record})
		}
	}
	if before != nil {
		record, err := before.OperationRecord()
		if err != nil {
			return nil, err
		}
		mine := unfinished{before, record}
		all = slices.DeleteFunc(all, func(o unfinished) bool { return o.compare(mine) > 0 })
	}
	slices.SortFunc(all, unfinished.compare)
	found := make([]facts.Operation, 0, len(all))
	for _, o := range all {
		found = append(found, facts.Operation{
			Name: o.GetName(), Kind: string(o.Spec.Kind), Phase: string(cmp.Or(o.Status.Phase, v1alpha1.OperationPending)),
			Deferred: o.Status.Deferred, InProgress: o.inProgress(), Rotating: o.record.Replaces != "", Generation: o.GetGeneration(),
		})
	}
	return found, nil
}

// IsRetryPending reports whether a failed operation has a retry request that the controller will start.
func IsRetryPending(o *v1alpha1.TalosOperation, record v1alpha1.OperationRecord) bool {
	return record.Phase == v1alpha1.OperationFailed && v1alpha1.IsRetried(o.GetAnnotations(), record.Retry) &&
		!o.Spec.Cancel && o.GetDeletionTimestamp() == nil
}

// unfinished is an operation that has not completed, together with its record.
type unfinished struct {
	*v1alpha1.TalosOperation

	record v1alpha1.OperationRecord
}

// inProgress names the machines that the operation has started and not finished.
func (o unfinished) inProgress() []string {
	var names []string
	for _, t := range o.record.Turns {
		if t.Ended == nil {
			names = append(names, t.Machine)
		}
	}
	return names
}

// compare orders operations by request time, oldest first.
func (o unfinished) compare(other unfinished) int {
	return cmp.Or(o.requestedAt().Compare(other.requestedAt()), cmp.Compare(o.GetUID(), other.GetUID()))
}

// requestedAt returns when an operation was created or last retried. A retried operation is therefore queued behind operations that were
// requested in the meantime.
func (o unfinished) requestedAt() time.Time {
	if created := o.GetCreationTimestamp().Time; !o.record.RetriedAt.After(created) {
		return created
	}
	return o.record.RetriedAt.Time
}
