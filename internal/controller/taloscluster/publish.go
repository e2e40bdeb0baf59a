package taloscluster

import (
	"context"
	"errors"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/manager"
)

// A publishingManager makes the managed reconciler update the connection Secret only when there are new credentials.
//
// The reconciler's publisher cannot be replaced. In every reconcile it compares the connection details with the Secret, byte by byte and
// by reflection. For a kubeconfig and a talosconfig, that costs more than the rest of the reconcile. In steady state the publisher
// therefore receives no details, and the client hides the Secret's data. Observe has already inspected the Secret.
type publishingManager struct{ manager.Manager }

func (m publishingManager) GetClient() client.Client { return publishingClient{m.Manager.GetClient()} }

type publishingClient struct{ client.Client }

func (c publishingClient) Get(ctx context.Context, key client.ObjectKey, o client.Object, opts ...client.GetOption) error {
	err := c.Client.Get(ctx, key, o, opts...)
	if s, ok := o.(*corev1.Secret); ok && err == nil { // After NotFound, the object still holds the data to create.
		s.Data = nil
	}
	return err
}

// Patch strips the API status from errors for Secrets. Otherwise the publisher would retry with the Secret that it has read instead of
// the desired one, find no difference, and report success until the credentials expire.
func (c publishingClient) Patch(ctx context.Context, o client.Object, p client.Patch, opts ...client.PatchOption) error {
	err := c.Client.Patch(ctx, o, p, opts...)
	if _, ok := o.(*corev1.Secret); ok && err != nil {
		return errors.New(err.Error())
	}
	return err
}
