package taloscluster

import (
	"context"
	"fmt"
	"time"

	"github.com/crossplane/crossplane-runtime/v2/pkg/reconciler/managed"
	"github.com/crossplane/crossplane-runtime/v2/pkg/resource"
	kerrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/etcd"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/metrics"
	"github.com/maesh/provider-ichor/internal/spec"
)

// snapshotTask returns a task that creates a TalosOperation if a scheduled etcd snapshot is due. Snapshots that were missed during a
// provider outage result in a single catch-up snapshot. It always reports the latest snapshot in the status.
func (e *external) snapshotTask(ctx context.Context, c *v1alpha1.TalosCluster, f facts.Cluster) (task, error) {
	last, err := c.LastSnapshot()
	if err != nil {
		return nil, err
	}
	c.Status.AtProvider.Snapshot = last
	schedule, since := c.Spec.ForProvider.Snapshots, c.GetCreationTimestamp().Time
	if last != nil {
		since = last.TakenAt.Time
	}
	if schedule == nil || !etcd.HasStarted(f) {
		metrics.Snapshot(c.GetNamespace(), c.GetName(), since, time.Time{})
		return nil, nil
	}
	due, err := spec.NextSnapshot(*schedule, since)
	if err != nil {
		return nil, err
	}
	metrics.Snapshot(c.GetNamespace(), c.GetName(), since, due)
	if e.nextSnapshot = due; due.After(e.clock.Now()) {
		return nil, nil
	}
	tried, err := e.lastSnapshotAttempt(ctx, c, since)
	if err != nil || tried == nil {
		return nil, err
	}
	if due, err = spec.NextSnapshot(*schedule, *tried); err != nil || due.After(e.clock.Now()) {
		return nil, err
	}
	return func(ctx context.Context, c *v1alpha1.TalosCluster) (managed.ExternalUpdate, error) {
		err := e.kube.Create(ctx, v1alpha1.SnapshotOperation(client.ObjectKeyFromObject(c), due, schedule.Keep))
		if err := resource.Ignore(kerrors.IsAlreadyExists, err); err != nil {
			return managed.ExternalUpdate{}, fmt.Errorf("cannot create the TalosOperation for a scheduled etcd snapshot: %w", err)
		}
		return managed.ExternalUpdate{}, nil
	}, nil
}

// lastSnapshotAttempt returns the creation time of the cluster's latest snapshot operation, including canceled ones, or since if that is
// later. It returns nil while a snapshot is in progress.
func (e *external) lastSnapshotAttempt(ctx context.Context, c *v1alpha1.TalosCluster, since time.Time) (*time.Time, error) {
	l := &v1alpha1.TalosOperationList{}
	if err := e.uncached.List(ctx, l, client.InNamespace(c.GetNamespace())); err != nil {
		return nil, fmt.Errorf("cannot check whether an etcd snapshot is in progress: %w", err)
	}
	for i := range l.Items {
		o := &l.Items[i]
		if o.Spec.Kind != v1alpha1.OperationSnapshot || o.Spec.ClusterRef.Name != c.GetName() {
			continue
		}
		if record, err := o.OperationRecord(); err != nil || record.Phase == "" {
			return nil, err
		}
		if at := o.GetCreationTimestamp().Time; at.After(since) {
			since = at
		}
	}
	return &since, nil
}
