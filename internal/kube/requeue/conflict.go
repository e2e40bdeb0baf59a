package requeue

import (
	"context"

	"k8s.io/apimachinery/pkg/api/equality"
	kerrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/manager"
)

// Manager wraps mgr so that a write conflict through its client sets a short requeue hint. Use it for a managed reconciler and for all
// code that writes on its behalf.
//
// The managed reconciler handles a conflict with exponential backoff, although the retry only needs the cache to catch up. With a slow
// cache, a few consecutive conflicts would cause a backoff of a minute. The short hint replaces any earlier hint of the same reconcile,
// which would delay the failed write for a full interval.
func (h *Hints) Manager(mgr manager.Manager) manager.Manager {
	return conflictManager{Manager: mgr, client: conflictClient{Client: mgr.GetClient(), hints: h}}
}

type conflictManager struct {
	manager.Manager

	client client.Client
}

func (m conflictManager) GetClient() client.Client { return m.client }

type conflictClient struct {
	client.Client

	hints *Hints
}

func (c conflictClient) Update(ctx context.Context, o client.Object, opts ...client.UpdateOption) error {
	return c.hints.hintOnConflict(o, c.Client.Update(ctx, o, opts...))
}

func (c conflictClient) Patch(ctx context.Context, o client.Object, p client.Patch, opts ...client.PatchOption) error {
	return c.hints.hintOnConflict(o, c.Client.Patch(ctx, o, p, opts...))
}

func (c conflictClient) Status() client.SubResourceWriter {
	return conflictWriter{SubResourceWriter: c.Client.Status(), client: c.Client, hints: c.hints}
}

type conflictWriter struct {
	client.SubResourceWriter

	client client.Client
	hints  *Hints
}

// Update writes the status unless it is unchanged. The managed reconciler updates the status after every reconcile, so hundreds of idle
// machines would otherwise cause needless API server load.
func (w conflictWriter) Update(ctx context.Context, o client.Object, opts ...client.SubResourceUpdateOption) error {
	if w.isUnchanged(ctx, o) {
		return nil
	}
	return w.hints.hintOnConflict(o, w.SubResourceWriter.Update(ctx, o, opts...))
}

// isUnchanged reports whether o equals the cached object in every field. It returns false if the cache is stale or the read fails,
// because an extra write is harmless.
func (w conflictWriter) isUnchanged(ctx context.Context, o client.Object) bool {
	last, _ := o.DeepCopyObject().(client.Object)
	err := w.client.Get(ctx, client.ObjectKeyFromObject(o), last)
	return err == nil && equality.Semantic.DeepEqual(last, o)
}

func (w conflictWriter) Patch(ctx context.Context, o client.Object, p client.Patch, opts ...client.SubResourcePatchOption) error {
	return w.hints.hintOnConflict(o, w.SubResourceWriter.Patch(ctx, o, p, opts...))
}

// hintOnConflict sets a short requeue hint for o if err is a conflict. It returns err unchanged.
func (h *Hints) hintOnConflict(o client.Object, err error) error {
	if kerrors.IsConflict(err) {
		h.SetSoon(client.ObjectKeyFromObject(o))
	}
	return err
}
