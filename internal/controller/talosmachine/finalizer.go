package talosmachine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	"github.com/crossplane/crossplane-runtime/v2/pkg/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/removal"
	"github.com/maesh/provider-ichor/internal/disruption"
	"github.com/maesh/provider-ichor/internal/kube/optimistic"
	"github.com/maesh/provider-ichor/internal/survey"
)

// A finalizer retains a TalosMachine until its machine is removed, or is orphaned while the removal is still reversible. It is the only
// provider code that Crossplane calls for a deleted machine whose management policies lack Delete.
type finalizer struct {
	parts

	api       resource.Finalizer
	connector *connector
}

// AddFinalizer patches a copy, because the response would overwrite the status that this reconcile has observed.
func (f *finalizer) AddFinalizer(ctx context.Context, obj resource.Object) error {
	if meta.FinalizerExists(obj, v1alpha1.FinalizerMachine) {
		return nil
	}
	modified, _ := obj.DeepCopyObject().(client.Object)
	meta.AddFinalizer(modified, v1alpha1.FinalizerMachine)
	return optimistic.Patch(ctx, f.kube, obj, modified)
}

// RemoveFinalizer removes the finalizer, unless the removal is past the point of no return and not complete.
func (f *finalizer) RemoveFinalizer(ctx context.Context, obj resource.Object) error {
	mg, _ := obj.(*v1alpha1.TalosMachine) // The reconciler has only this kind.
	if meta.FinalizerExists(mg, v1alpha1.FinalizerMachine) {
		if err := f.recordFailedChange(ctx, mg); err != nil {
			return err
		}
		if err := f.finalize(ctx, mg); err != nil {
			return err
		}
	}
	f.forget(mg.GetUID())
	return f.api.RemoveFinalizer(ctx, mg)
}

// finalize releases the lock of a completed removal, or orphans the machine. It returns an error if the finalizer must stay.
func (f *finalizer) finalize(ctx context.Context, mg *v1alpha1.TalosMachine) error {
	record, err := mg.RemovalRecord()
	if err != nil {
		return err
	}
	holder := holderOf(mg, purposeRemoval)
	isCompleted := record != nil && record.Completed
	if isCompleted {
		if err := f.confirmRemoval(ctx, mg); err != nil {
			return err
		}
	}
	if !mg.Spec.ForProvider.Approved || isCompleted {
		return f.locks.Release(ctx, mg.ClusterKey(), holder)
	}
	if !mg.LeftAlone() {
		return errors.New("the removal of the machine is not complete")
	}
	return f.orphan(ctx, mg, record)
}

// confirmRemoval records a completed removal in the TalosCluster, so that a restore can delete the Node again, a topology can delete the
// VM, and an unwiped machine is recognized if it returns.
func (f *finalizer) confirmRemoval(ctx context.Context, mg *v1alpha1.TalosMachine) error {
	return f.updateCluster(ctx, mg, func(c *v1alpha1.TalosCluster) error {
		if name := mg.Status.AtProvider.NodeName; name != "" || mg.GetAnnotations()[v1alpha1.AnnotationJoined] != "" {
			c.AddRemovedNode(cmp.Or(name, mg.ShortHostname()), ptr.Deref(mg.GetDeletionTimestamp(), metav1.Time{}).Time)
		}
		switch m := survey.SpecFacts(mg); {
		case m.HasVM:
			c.AddRemovedMachine(string(mg.GetUID()))
		case m.UUID != "" && (m.Disposable || isUnwipedDiskAccepted(mg)):
			c.AddUnwiped(m.UUID)
		default:
			c.RemoveUnwiped(m.UUID)
		}
		return nil
	})
}

// orphan cancels any disruption in progress on a machine that is being orphaned, if the disruption is still reversible.
func (f *finalizer) orphan(ctx context.Context, mg *v1alpha1.TalosMachine, record *v1alpha1.RemovalRecord) error {
	holder := holderOf(mg, purposeRemoval)
	lock, err := f.locks.HeldBy(ctx, mg.ClusterKey(), holder)
	if err != nil {
		return err
	}
	cordoned := record != nil || mg.Status.AtProvider.Cordoned
	if lock == nil && !cordoned {
		return nil // No disruption has started.
	}
	if isUnwipedDiskAccepted(mg) {
		return f.locks.Release(ctx, mg.ClusterKey(), holder)
	}
	if (lock != nil && lock.Irreversible) || (record != nil && record.Reset) || f.actor.Running(disruptionOf(mg, purposeRemoval)) {
		return irreversibleRemovalError(mg)
	}
	if lock != nil {
		// Take over the lock, so that a reconcile in another process makes no further changes to the machine.
		if err := f.locks.TakeOver(ctx, mg.ClusterKey(), holder); err != nil {
			return err
		}
	}
	return f.undoDisruption(ctx, mg, cordoned)
}

// undoDisruption reverts a removal or a reboot that has started.
func (f *finalizer) undoDisruption(ctx context.Context, mg *v1alpha1.TalosMachine, cordoned bool) error {
	e, err := f.connector.open(ctx, mg)
	if err != nil {
		return err
	}
	if e.cluster == nil {
		return f.locks.Release(ctx, mg.ClusterKey(), holderOf(mg, purposeRemoval))
	}
	facts, err := f.survey.Cluster(ctx, mg.ClusterKey(), idOf(mg))
	if err != nil {
		return fmt.Errorf("cannot check whether the removal can still be canceled: %w", err)
	}
	if removal.Irreversible(facts, idOf(mg)) {
		return irreversibleRemovalError(mg)
	}
	err = f.runner.Undo(ctx, e.newWork(mg, purposeRemoval), cordoned)
	if ie := (*disruption.IrreversibleError)(nil); errors.As(err, &ie) {
		return irreversibleRemovalError(mg)
	}
	if err == nil {
		return nil
	}
	accept := ""
	if !mg.Spec.ForProvider.Reset.Disposable {
		accept = fmt.Sprintf(". Or, to leave the machine in its current state, set the annotation %s: %q",
			v1alpha1.AnnotationAcceptUnwipedDisk, mg.PinnedUUID())
	}
	return fmt.Errorf("cannot undo the changes to %q (restore access to the Kubernetes API of its cluster%s): %w", mg.GetName(), accept, err)
}

// isUnwipedDiskAccepted reports whether a user has acknowledged with an annotation that the machine's disk is not wiped. A
// disposable machine does not count, because the result skips every etcd check.
func isUnwipedDiskAccepted(mg *v1alpha1.TalosMachine) bool {
	uuid := mg.GetAnnotations()[v1alpha1.AnnotationAcceptUnwipedDisk]
	return uuid != "" && strings.EqualFold(uuid, mg.PinnedUUID())
}

func irreversibleRemovalError(mg *v1alpha1.TalosMachine) error {
	accept := ""
	if !mg.Spec.ForProvider.Reset.Disposable {
		accept = fmt.Sprintf(". Or accept that the disk is not wiped: set the annotation %s: %q",
			v1alpha1.AnnotationAcceptUnwipedDisk, mg.PinnedUUID())
	}
	return fmt.Errorf("the removal of %q is past the point of no return and cannot be canceled. Add Delete to "+
		"spec.managementPolicies again to complete the removal%s", mg.GetName(), accept)
}
