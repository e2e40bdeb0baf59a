package act

import (
	"context"
	"fmt"

	kerrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/spec"
)

// updateNode sets the desired labels and taints that the machine may not set on its own Node. It fails if the Node has changed since it
// was read.
func (a *Actor) updateNode(
	ctx context.Context,
	lock Lock,
	d step.Act,
	t Target,
	k kubernetes.Interface,
	mg *v1alpha1.TalosMachine,
) error {
	if err := a.checkPermitAndLock(ctx, lock, d, t); err != nil {
		return err
	}
	n, err := getNode(ctx, k, t)
	if err != nil {
		return fmt.Errorf("cannot update Node %q: %w", t.Node, err)
	}
	want, differs := spec.Node(mg, n)
	if !differs {
		return nil
	}
	if _, err := k.CoreV1().Nodes().Update(ctx, want, metav1.UpdateOptions{}); err != nil {
		return fmt.Errorf("cannot update Node %q: %w", t.Node, err)
	}
	return nil
}

// taintOutdated adds spec.ImageTaint to a Node if it exists. The name identifies the Node, because the kubelet adopts it by that name.
func taintOutdated(ctx context.Context, c Clients, name string) error {
	k, err := c.Kubernetes()
	if err != nil {
		return err
	}
	n, err := k.CoreV1().Nodes().Get(ctx, name, metav1.GetOptions{})
	if err != nil || spec.AwaitsImage(n) {
		return client.IgnoreNotFound(err)
	}
	n.Spec.Taints = append(n.Spec.Taints, spec.ImageTaint)
	_, err = k.CoreV1().Nodes().Update(ctx, n, metav1.UpdateOptions{})
	return err
}

// deleteNode deletes the target's Node object, which Talos never does. A UID precondition ensures that only the verified Node is deleted,
// not a newer Node with the same name. A Node that no longer exists is not an error.
func (a *Actor) deleteNode(ctx context.Context, lock Lock, d step.Act, t Target, k kubernetes.Interface) error {
	if err := a.checkPermitAndLock(ctx, lock, d, t); err != nil {
		return err
	}
	n, err := getNode(ctx, k, t)
	if kerrors.IsNotFound(err) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("cannot delete Node %q: %w", t.Node, err)
	}
	err = k.CoreV1().Nodes().Delete(ctx, t.Node, metav1.DeleteOptions{Preconditions: &metav1.Preconditions{UID: new(n.GetUID())}})
	if err != nil && !kerrors.IsNotFound(err) {
		return fmt.Errorf("cannot delete Node %q: %w", t.Node, err)
	}
	return nil
}
