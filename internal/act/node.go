package act

import (
	"context"
	"fmt"

	kerrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/utils/ptr"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/spec"
)

// updateNode sets what the target's Node is declared to carry and what its machine may not set itself. It fails if the Node was changed
// since it was read.
func (a *Actor) updateNode(
	ctx context.Context,
	lock Lock,
	d step.Act,
	t Target,
	k kubernetes.Interface,
	declares *v1alpha1.TalosMachine,
) error {
	if err := a.permitted(ctx, lock, d, t); err != nil {
		return err
	}
	n, err := nodeOf(ctx, k, t)
	if err != nil {
		return fmt.Errorf("cannot update Node %q: %w", t.Node, err)
	}
	want, differs := spec.Node(declares, n)
	if !differs {
		return nil
	}
	if _, err := k.CoreV1().Nodes().Update(ctx, want, metav1.UpdateOptions{}); err != nil {
		return fmt.Errorf("cannot update Node %q: %w", t.Node, err)
	}
	return nil
}

// deleteNode deletes the target's Node object, which Talos never does. The very Node that proved to be the target's is
// deleted, and no other of the same name that may have registered since. A Node that is gone is no error.
func (a *Actor) deleteNode(ctx context.Context, lock Lock, d step.Act, t Target, k kubernetes.Interface) error {
	if err := a.permitted(ctx, lock, d, t); err != nil {
		return err
	}
	n, err := nodeOf(ctx, k, t)
	if kerrors.IsNotFound(err) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("cannot delete Node %q: %w", t.Node, err)
	}
	err = k.CoreV1().Nodes().Delete(ctx, t.Node, metav1.DeleteOptions{Preconditions: &metav1.Preconditions{UID: ptr.To(n.GetUID())}})
	if err != nil && !kerrors.IsNotFound(err) {
		return fmt.Errorf("cannot delete Node %q: %w", t.Node, err)
	}
	return nil
}
