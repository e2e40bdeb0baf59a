// Package handover moves the resources of a cluster to another management cluster. The copies stay paused until the originals are gone,
// and each step observes before it acts. It must never delete a resource whose deletion would change a machine or a VM.
//
//	copy      create paused copies in the target
//	freeze    make the TalosCluster and its TalosMachines observe-only in the source, and update the copies
//	release   wait until the topology has orphaned its VMs, and delete the originals
//	activate  resume the VMs, then the TalosCluster and its TalosMachines, then the topology
//	finish    delete the PKI Secret in the source, and the mark on the copy
package handover

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/connect"
	"github.com/maesh/provider-ichor/internal/ichorctl/progress"
	"github.com/maesh/provider-ichor/internal/kube/manifest"
)

// interval is the pause between two reads of all resources.
const interval = 500 * time.Millisecond

// A Handover moves one cluster.
type Handover struct {
	From, To client.Client
	Cluster  client.ObjectKey
	Log      *progress.Log
	// Confirm shows the resources to move. Nothing is written unless it returns nil.
	Confirm func(ctx context.Context, plan []string) error

	// mark has the UIDs of the namespace kube-system and of the root in the source.
	mark string
}

// ErrDone means that only the target has the cluster.
var ErrDone = errors.New("the target already manages the cluster")

// Run moves the cluster, or continues an interrupted handover.
func (h *Handover) Run(ctx context.Context) error {
	source, err := readTree(ctx, h.From, h.Cluster)
	if err != nil {
		return fmt.Errorf("cannot read the source: %w", err)
	}
	target, err := readTree(ctx, h.To, h.Cluster)
	if err != nil {
		return fmt.Errorf("cannot read the target: %w", err)
	}
	if err := h.begin(ctx, source, target); err != nil {
		return err
	}
	for _, step := range []struct {
		subject string
		run     func(context.Context) error
	}{{"source", h.release}, {"target", h.activate}, {"source", h.finish}} {
		if err := h.Log.AwaitEvery(ctx, interval, step.subject, step.run); err != nil {
			return err
		}
	}
	return nil
}

// begin runs the checks, and asks the user. Both are skipped once the source has stopped changing the machines.
func (h *Handover) begin(ctx context.Context, source, target tree) error {
	system := &corev1.Namespace{}
	if err := h.From.Get(ctx, client.ObjectKey{Name: metav1.NamespaceSystem}, system); err != nil {
		return fmt.Errorf("cannot identify the source: %w", err)
	}
	if h.mark = string(system.UID) + "/"; len(source) > 0 {
		h.mark += string(source.root().GetUID())
	}
	switch {
	case len(source)+len(target) == 0:
		return fmt.Errorf("neither management cluster has the cluster %s", h.Cluster)
	case len(target) == 0:
		return h.confirm(ctx, source)
	case len(source) > 0 && target.root().GetUID() == source.root().GetUID():
		return errors.New("the source and the target are the same management cluster")
	case origin(target.root()) == "" && len(source) == 0:
		return ErrDone
	case origin(target.root()) == "":
		return fmt.Errorf("the target already has %s. Delete or orphan it there first", manifest.Name(target.root()))
	case !strings.HasPrefix(origin(target.root()), string(system.UID)+"/"):
		return errors.New("the copies in the target come from another source. Run the command with the kubeconfig of that source")
	}
	return h.continueWith(ctx, source, target.root())
}

// continueWith checks the source of an interrupted handover. Its root has another kind while the rest of a topology is being deleted.
func (h *Handover) continueWith(ctx context.Context, source tree, copied object) error {
	switch {
	case len(source) == 0, source.root().GetKind() != copied.GetKind():
		h.mark = origin(copied)
		return nil
	case origin(copied) != h.mark:
		return fmt.Errorf("the source has a new %s, which is not the one that was copied. Orphan and delete it there, and keep GitOps from "+
			"creating it again", manifest.Name(source.root()))
	case slices.ContainsFunc(source, isFrozen) || meta.WasDeleted(source.root()):
		return nil
	}
	return h.confirm(ctx, source)
}

func (h *Handover) confirm(ctx context.Context, source tree) error {
	inputs, err := readInputs(ctx, h.From, source)
	if err != nil {
		return err
	}
	if err := errors.Join(h.checkSource(ctx, source), h.checkTarget(ctx, source, inputs)); err != nil {
		return err
	}
	var plan []string
	for _, o := range source.copied() {
		plan = append(plan, "move "+manifest.Name(o))
	}
	for _, o := range inputs {
		plan = append(plan, "copy "+manifest.Name(o))
	}
	if err := h.Confirm(ctx, plan); err != nil {
		return err
	}
	return h.Log.Await(ctx, "target", func(ctx context.Context) error { return progress.Retry(h.copy(ctx, source)) })
}

// finish removes the keys from the source, after the target has shown that it has them.
func (h *Handover) finish(ctx context.Context) error {
	key := client.ObjectKey{Namespace: h.Cluster.Namespace, Name: connect.PKISecretName(h.Cluster.Name)}
	original, copied := &corev1.Secret{}, &corev1.Secret{}
	if err := errors.Join(client.IgnoreNotFound(h.From.Get(ctx, key, original)), h.To.Get(ctx, key, copied)); err != nil {
		return progress.Retry(err)
	}
	if original.Data != nil {
		if !reflect.DeepEqual(original.Data, copied.Data) {
			return fmt.Errorf("the Secret %s differs between the two clusters. Copy it to the target, and run the command again", key)
		}
		err := h.From.Delete(ctx, original.DeepCopy())
		if err == nil {
			err = patch(ctx, h.From, original, fields{"metadata": fields{"finalizers": nil}})
		}
		if client.IgnoreNotFound(err) != nil {
			return progress.Retry(err)
		}
	}
	target, err := readTree(ctx, h.To, h.Cluster)
	if err != nil || len(target) == 0 {
		return progress.Retry(err)
	}
	return progress.Retry(annotate(ctx, h.To, target.root(), v1alpha1.AnnotationHandover, nil))
}
