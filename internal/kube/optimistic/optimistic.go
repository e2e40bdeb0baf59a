// Package optimistic patches objects with their resource version as a precondition. It must never retry: after a conflict, the caller has
// to read the object and decide again.
package optimistic

import (
	"context"
	"maps"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// A Patcher is the part of a client that this package uses.
type Patcher interface {
	Patch(ctx context.Context, o client.Object, patch client.Patch, options ...client.PatchOption) error
}

// Patch writes the difference between current and modified, and fails with a conflict if the object has changed since current was read.
// On success, current receives the new metadata. It keeps its status, which the reconcile may not have persisted yet.
func Patch(ctx context.Context, c Patcher, current, modified client.Object) error {
	if err := c.Patch(ctx, modified, client.MergeFromWithOptions(current, client.MergeFromWithOptimisticLock{})); err != nil {
		return err
	}
	current.SetAnnotations(modified.GetAnnotations())
	current.SetLabels(modified.GetLabels())
	current.SetFinalizers(modified.GetFinalizers())
	current.SetOwnerReferences(modified.GetOwnerReferences())
	current.SetResourceVersion(modified.GetResourceVersion())
	return nil
}

// Set is Patch for a copy of the object on which a setter has stored a value.
func Set[T client.Object, V any](ctx context.Context, c Patcher, o T, set func(T, V) error, value V) error {
	modified, _ := o.DeepCopyObject().(T)
	if err := set(modified, value); err != nil {
		return err
	}
	return Patch(ctx, c, o, modified)
}

// Annotate is Patch for annotations. An empty value removes the annotation.
func Annotate(ctx context.Context, c Patcher, o client.Object, annotations map[string]string) error {
	modified, _ := o.DeepCopyObject().(client.Object)
	meta.AddAnnotations(modified, maps.Clone(annotations))
	for key, value := range annotations {
		if value == "" {
			meta.RemoveAnnotations(modified, key)
		}
	}
	return Patch(ctx, c, o, modified)
}
