package act

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"strings"
	"time"

	"github.com/siderolabs/talos/pkg/machinery/constants"
	corev1 "k8s.io/api/core/v1"
	kerrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/guard"
	"github.com/maesh/provider-ichor/internal/decide/step"
)

// cordon marks the target's Node unschedulable and annotates it with the disruption, so that the provider undoes only its own cordons. A
// Node that is already cordoned is left unchanged.
func (a *Actor) cordon(ctx context.Context, lock Lock, d step.Act, t Target, k kubernetes.Interface) error {
	if err := a.checkPermitAndLock(ctx, lock, d, t); err != nil {
		return err
	}
	n, err := getNode(ctx, k, t)
	if err != nil {
		return fmt.Errorf("cannot cordon Node %q: %w", t.Node, err)
	}
	if n.Spec.Unschedulable {
		return nil
	}
	return patchNode(ctx, k, n, "cordon", true, map[string]any{
		v1alpha1.AnnotationCordonedBy: t.By.String(), v1alpha1.AnnotationCordonedAt: a.clock.Now().UTC().Format(time.RFC3339),
	})
}

// takeOut replaces any cordon of the target's Node with one that no workflow removes.
func (a *Actor) takeOut(ctx context.Context, lock Lock, d step.Act, t Target, k kubernetes.Interface, isDrained bool) error {
	if err := a.checkPermitAndLock(ctx, lock, d, t); err != nil {
		return err
	}
	n, err := getNode(ctx, k, t)
	if err != nil {
		return fmt.Errorf("cannot cordon Node %q: %w", t.Node, err)
	}
	mark := facts.CordonedOut
	if isDrained {
		mark = facts.DrainedOut
	}
	set := map[string]any{v1alpha1.AnnotationOutOfService: mark}
	notes := n.GetAnnotations()
	owner := cmp.Or(notes[v1alpha1.AnnotationCordonedBy], notes[v1alpha1.AnnotationOutOfService], notes[constants.AnnotationCordonedKey])
	if n.Spec.Unschedulable && owner == "" {
		set[v1alpha1.AnnotationKeepCordon] = "true"
	}
	return patchNode(ctx, k, n, "cordon", true, set)
}

// ReturnToService undoes takeOut, unless a workflow has cordoned the Node since. A user's cordon stays. It needs no lock or permit.
func ReturnToService(ctx context.Context, k kubernetes.Interface, node string) error {
	n, err := k.CoreV1().Nodes().Get(ctx, node, metav1.GetOptions{})
	if err != nil {
		return fmt.Errorf("cannot uncordon Node %q: %w", node, err)
	}
	notes := n.GetAnnotations()
	if notes[v1alpha1.AnnotationOutOfService] == "" || notes[v1alpha1.AnnotationCordonedBy] != "" {
		return nil
	}
	isKept := n.Spec.Unschedulable && notes[v1alpha1.AnnotationKeepCordon] != ""
	return patchNode(ctx, k, n, "uncordon", isKept, map[string]any{v1alpha1.AnnotationOutOfService: nil, v1alpha1.AnnotationKeepCordon: nil})
}

// Uncordon removes every cordon that the provider set for a machine in f, and no other cordon. It is not disruptive, so it needs no lock
// or permit. A Node that a user has cordoned again keeps the provider's annotation until Uncordon removes that cordon too.
func Uncordon(ctx context.Context, k kubernetes.Interface, f facts.Cluster, id facts.MachineID) error {
	list, err := k.CoreV1().Nodes().List(ctx, metav1.ListOptions{})
	if err != nil {
		return fmt.Errorf("cannot list Nodes: %w", err)
	}
	var errs []error
	for i := range list.Items {
		if n := &list.Items[i]; isCordonedFor(f, id, n) {
			errs = append(errs, patchNode(ctx, k, n, "uncordon", false, nil))
		}
	}
	return errors.Join(errs...)
}

// isCordonedFor reports whether the provider cordoned a Node for this machine. The cordon annotation does not name the machine if it
// comes from an operation, or from an object that predates a restore. The Node is then identified by its UUID, or by the name that
// the survey found if the UUID does not identify it.
func isCordonedFor(f facts.Cluster, id facts.MachineID, n *corev1.Node) bool {
	signature := n.GetAnnotations()[v1alpha1.AnnotationCordonedBy]
	m, _ := f.Machine(id)
	own, _ := m.Node.Get()
	isOwn := own.Name == n.GetName()
	if uuid := n.Status.NodeInfo.SystemUUID; uuid != "" && own.MachineID == "" && m.HardwareAddress == "" {
		isOwn = strings.EqualFold(uuid, guard.Pinned(m))
	}
	return facts.CordonOwner(signature) == id || (f.OwnsCordon(id, signature) && isOwn)
}

// patchNode changes the cordon and its annotation atomically. A cordon without the annotation would never be removed, and an annotation
// without a cordon would later undo a user's cordon. The patch also removes Talos's own cordon annotation, because a leftover one would
// make Talos uncordon the Node during the drain. Uncordoning a deleted Node is not an error.
func patchNode(ctx context.Context, k kubernetes.Interface, n *corev1.Node, verb string, unschedulable bool, set map[string]any) error {
	annotations := map[string]any{v1alpha1.AnnotationCordonedBy: nil, v1alpha1.AnnotationCordonedAt: nil, constants.AnnotationCordonedKey: nil}
	maps.Copy(annotations, set)
	patch, err := json.Marshal(map[string]any{
		"metadata": map[string]any{"resourceVersion": n.GetResourceVersion(), "annotations": annotations},
		"spec":     map[string]any{"unschedulable": unschedulable},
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

// getNode reads the target's Node and verifies its identity.
func getNode(ctx context.Context, k kubernetes.Interface, t Target) (*corev1.Node, error) {
	n, err := k.CoreV1().Nodes().Get(ctx, t.Node, metav1.GetOptions{})
	if err != nil {
		return nil, err
	}
	return n, verifyNode(t, n)
}

// verifyNode returns an error if the Node reports a different machine ID or system UUID than the target. A Node without a UUID is
// identified by the name that the survey found.
func verifyNode(t Target, n *corev1.Node) error {
	switch info := n.Status.NodeInfo; {
	case t.NodeMachineID != "" && info.MachineID != t.NodeMachineID:
		return fmt.Errorf("another kubelet has registered the Node: its machine ID is %q, not %q", info.MachineID, t.NodeMachineID)
	case t.NodeMachineID == "" && info.SystemUUID != "" && t.UUID != "" && !strings.EqualFold(info.SystemUUID, t.UUID):
		return &IdentityError{Name: t.Name, Want: t.UUID, Got: info.SystemUUID}
	}
	return nil
}
