package taloscluster

import (
	"context"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/manager"
)

// A publishing manager has the managed reconciler write the connection Secret when it is given credentials, and only then.
//
// The reconciler's publisher cannot be replaced. In every pass it compares the details with the Secret, byte by byte and by reflection. For
// a kubeconfig and a talosconfig that costs more than all the rest of the pass. So it gets no details at rest, and sees no data to compare
// them with. Observe has inspected the Secret already.
type publishing struct{ manager.Manager }

func (m publishing) GetClient() client.Client { return withoutData{m.Manager.GetClient()} }

type withoutData struct{ client.Client }

func (c withoutData) Get(ctx context.Context, key client.ObjectKey, o client.Object, opts ...client.GetOption) error {
	err := c.Client.Get(ctx, key, o, opts...)
	if s, ok := o.(*corev1.Secret); ok && err == nil { // After NotFound it still holds what is to be created.
		s.Data = nil
	}
	return err
}
