package act

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/siderolabs/talos/pkg/machinery/constants"
	corev1 "k8s.io/api/core/v1"
	kerrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"
	"k8s.io/utils/ptr"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/guard"
	"github.com/maesh/provider-ichor/internal/decide/step"
)

// cordon keeps new pods off the target's Node and signs the cordon with its disruption, so that only a cordon of our
// own is ever undone. A Node that somebody else cordoned stays theirs.
func (a *Actor) cordon(ctx context.Context, lock Lock, d step.Act, t Target, k kubernetes.Interface) error {
	if err := a.permitted(ctx, lock, d, t); err != nil {
		return err
	}
	n, err := nodeOf(ctx, k, t)
	if err != nil {
		return fmt.Errorf("cannot cordon Node %q: %w", t.Node, err)
	}
	if n.Spec.Unschedulable {
		return nil
	}
	return patchNode(ctx, k, n, "cordon", true, ptr.To(t.By.String()), ptr.To(a.clock.Now().UTC().Format(time.RFC3339)))
}

// Uncordon undoes every cordon that we made for a machine, one of the facts, and no other. It needs neither lock nor permit:
// nothing is disturbed by it. A Node that somebody cordoned anew keeps its signature until it is undone here, too.
func Uncordon(ctx context.Context, k kubernetes.Interface, f facts.Cluster, id facts.MachineID) error {
	list, err := k.CoreV1().Nodes().List(ctx, metav1.ListOptions{})
	if err != nil {
		return fmt.Errorf("cannot list Nodes: %w", err)
	}
	var errs []error
	for i := range list.Items {
		if n := &list.Items[i]; isCordonedFor(f, id, n) {
			errs = append(errs, patchNode(ctx, k, n, "uncordon", false, nil, nil))
		}
	}
	return errors.Join(errs...)
}

// isCordonedFor reports whether the provider cordoned a Node for this machine. The signature of an operation, or of an object from before
// a restore, does not name the machine. The Node is then identified by its UUID, or by its name if it reports no UUID.
func isCordonedFor(f facts.Cluster, id facts.MachineID, n *corev1.Node) bool {
	signature := n.GetAnnotations()[v1alpha1.AnnotationCordonedBy]
	m, _ := f.Machine(id)
	own, _ := m.Node.Get()
	isOwn := own.Name == n.GetName()
	if uuid := n.Status.NodeInfo.SystemUUID; uuid != "" {
		isOwn = strings.EqualFold(uuid, guard.Pinned(m))
	}
	return facts.SignerOf(signature) == id || (f.Signs(id, signature) && isOwn)
}

// patchNode changes both the cordon and its signature at once, or neither: a cordon without a signature would stay
// forever, a signature without a cordon would undo somebody else's. Talos's own mark goes too: left by an earlier cordon, it would have
// Talos take ours back while the machine is drained. A Node that is gone has no cordon to undo.
func patchNode(ctx context.Context, k kubernetes.Interface, n *corev1.Node, verb string, unschedulable bool, by, at *string) error {
	patch, err := json.Marshal(map[string]any{
		"metadata": map[string]any{
			"resourceVersion": n.GetResourceVersion(),
			"annotations": map[string]any{
				v1alpha1.AnnotationCordonedBy: by, v1alpha1.AnnotationCordonedAt: at, constants.AnnotationCordonedKey: nil,
			},
		},
		"spec": map[string]any{"unschedulable": unschedulable},
	})
	if err != nil {
		return fmt.Errorf("cannot encode the patch of Node %q: %w", n.GetName(), err)
	}
	_, err = k.CoreV1().Nodes().Patch(ctx, n.GetName(), types.MergePatchType, patch, metav1.PatchOptions{})
	if err != nil && (unschedulable || !kerrors.IsNotFound(err)) {
		return fmt.Errorf("cannot %s Node %q: %w", verb, n.GetName(), err)
	}
	return nil
}

// nodeOf reads the target's Node, which proves to be its.
func nodeOf(ctx context.Context, k kubernetes.Interface, t Target) (*corev1.Node, error) {
	n, err := k.CoreV1().Nodes().Get(ctx, t.Node, metav1.GetOptions{})
	if err != nil {
		return nil, err
	}
	return n, proveNode(t, n)
}

// proveNode returns an error if the Node tells that it is another machine than the target. A Node that tells nothing is
// known by its name, which the survey found.
func proveNode(t Target, n *corev1.Node) error {
	if uuid := n.Status.NodeInfo.SystemUUID; uuid != "" && t.UUID != "" && !strings.EqualFold(uuid, t.UUID) {
		return &IdentityError{Name: t.Name, Want: t.UUID, Got: uuid}
	}
	return nil
}
