package shard

import (
	"context"
	"fmt"

	"github.com/crossplane/crossplane-runtime/v2/pkg/controller"
	"github.com/crossplane/crossplane-runtime/v2/pkg/resource"
	"github.com/crossplane/crossplane-runtime/v2/pkg/statemetrics"
	"k8s.io/apimachinery/pkg/util/wait"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/manager"
)

// CountStates records the state metrics of the managed resources that this replica reconciles, if metrics are enabled. It reads the cache
// without deep copies, which would be most of the cost of an idle provider, so it must never change an object.
func CountStates(mgr manager.Manager, o controller.Options, ours Shard, list resource.ManagedList) error {
	if o.MetricOptions == nil || o.MetricOptions.MRStateMetrics == nil {
		return nil
	}
	r := statemetrics.NewMRStateRecorder(
		filteredClient{mgr.GetClient(), ours}, o.Logger, o.MetricOptions.MRStateMetrics, list, o.MetricOptions.PollStateMetricInterval,
	)
	// The recorder returns its first error, which would stop the manager. It waits for one interval whenever it starts.
	restarting := manager.RunnableFunc(func(ctx context.Context) error {
		wait.UntilWithContext(ctx, func(ctx context.Context) {
			if err := r.Start(ctx); err != nil {
				o.Logger.Info("Cannot count managed resources; retrying", "error", err)
			}
		}, 0)
		return nil
	})
	if err := mgr.Add(restarting); err != nil {
		return fmt.Errorf("cannot register the state metrics of %T: %w", list, err)
	}
	return nil
}

// A filteredClient lists only the objects of this replica, so that a sum over all replicas counts each object once.
type filteredClient struct {
	client.Client
	shard Shard
}

func (c filteredClient) List(ctx context.Context, l client.ObjectList, opts ...client.ListOption) error {
	if err := c.Client.List(ctx, l, append(opts, client.UnsafeDisableDeepCopy)...); err != nil {
		return err
	}
	return c.shard.Filter(ctx, c.Client, l)
}
