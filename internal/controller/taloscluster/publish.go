package taloscluster

import (
	"context"
	"errors"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/manager"
)

// A publishing manager has the managed reconciler change the connection Secret only when it is given credentials.
//
// The reconciler's publisher cannot be replaced. In every pass it compares the details with the Secret, byte by byte and by reflection. For
// a kubeconfig and a talosconfig that costs more than all the rest of the pass. So it gets no details at rest, and sees no data to compare
// them with. Observe has inspected the Secret already.
type publishing struct{ manager.Manager }

func (m publishing) GetClient() client.Client { return publishingClient{m.Manager.GetClient()} }

type publishingClient struct{ client.Client }

func (c publishingClient) Get(ctx context.Context, key client.ObjectKey, o client.Object, opts ...client.GetOption) error {
	err := c.Client.Get(ctx, key, o, opts...)
	if s, ok := o.(*corev1.Secret); ok && err == nil { // After NotFound it still holds what is to be created.
		s.Data = nil
	}
	return err
}

// Patch hides that an error for a Secret is from the API server. The publisher would try again with the Secret that it has read in the
// place of the one that it wants, find nothing to change, and report success until the credentials expire.
func (c publishingClient) Patch(ctx context.Context, o client.Object, p client.Patch, opts ...client.PatchOption) error {
	err := c.Client.Patch(ctx, o, p, opts...)
	if _, ok := o.(*corev1.Secret); ok && err != nil {
		return errors.New(err.Error())
	}
	return err
}
