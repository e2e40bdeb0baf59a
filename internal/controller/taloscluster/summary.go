package taloscluster

import (
	"context"

	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/manager"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/controller/clusterstate"
)

// A summarizingManager adds the state to each status update of the managed reconciler, which sets Synced after the external client has
// returned. The state then always describes the generation in that condition.
type summarizingManager struct {
	manager.Manager
	states *clusterstate.Publisher
}

func (m summarizingManager) GetClient() client.Client {
	return summarizingClient{m.Manager.GetClient(), m.states}
}

type summarizingClient struct {
	client.Client
	states *clusterstate.Publisher
}

func (c summarizingClient) Status() client.SubResourceWriter {
	return summarizingWriter{c.Client.Status(), c.states}
}

type summarizingWriter struct {
	client.SubResourceWriter
	states *clusterstate.Publisher
}

func (w summarizingWriter) Update(ctx context.Context, o client.Object, opts ...client.SubResourceUpdateOption) error {
	if c, ok := o.(*v1alpha1.TalosCluster); ok {
		if err := w.states.Set(ctx, c); err != nil {
			return err
		}
	}
	return w.SubResourceWriter.Update(ctx, o, opts...)
}
