package talosoperation

import (
	"context"

	"github.com/maesh/provider-ichor/internal/act"
)

// startTransfer starts a snapshot transfer in the background. If the pool has no capacity, it reports a wait and returns false.
func (p *reconcileState) startTransfer(pool act.Pool, key string, call act.Call, transfer func(context.Context) error) bool {
	owner := act.Owner{Pool: pool, Namespace: p.op.GetNamespace(), Cluster: p.op.Spec.ClusterRef.Name, Operation: p.op.GetName()}
	if p.background.Go(owner, key, call, transfer) {
		return true
	}
	p.markRunning("Other snapshot transfers use the capacity of this cluster, its namespace or the provider. Resumes automatically when " +
		"one of them ends")
	return false
}
