package talosmachine

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	"github.com/crossplane/crossplane-runtime/v2/pkg/resource"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/removal"
	"github.com/maesh/provider-ichor/internal/disruption"
	"github.com/maesh/provider-ichor/internal/kube/clusterlock"
	"github.com/maesh/provider-ichor/internal/kube/optimistic"
)

// A finalizer keeps a TalosMachine until its machine was removed, or was given up while that could still be undone. It is
// the only thing of ours that Crossplane calls when a machine is given up by taking Delete out of its management policies.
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

// RemoveFinalizer from the TalosMachine, unless its removal is past the point of no return and not at its end.
func (f *finalizer) RemoveFinalizer(ctx context.Context, obj resource.Object) error {
	mg, ok := obj.(*v1alpha1.TalosMachine)
	if !ok {
		return fmt.Errorf("cannot remove the finalizer of a %T: not a TalosMachine", obj)
	}
	if meta.FinalizerExists(mg, v1alpha1.FinalizerMachine) {
		if err := f.recordFailedChange(ctx, mg); err != nil {
			return err
		}
		if err := f.letGo(ctx, mg); err != nil {
			return err
		}
	}
	f.forget(mg.GetUID())
	return f.api.RemoveFinalizer(ctx, mg)
}

// letGo ends whatever holds the object.
func (f *finalizer) letGo(ctx context.Context, mg *v1alpha1.TalosMachine) error {
	record, err := mg.RemovalRecord()
	if err != nil {
		return err
	}
	holder := holderOf(mg, purposeRemoval)
	if !mg.Spec.ForProvider.Approved || (record != nil && record.Completed) {
		return f.locks.Release(ctx, clusterOf(mg), holder)
	}
	if !mg.LeftAlone() {
		return errors.New("the removal of the machine was not completed")
	}
	return f.giveUp(ctx, mg, record, holder)
}

// giveUp ends what was begun with a machine that is to be left as it is, if it can still be undone.
func (f *finalizer) giveUp(
	ctx context.Context,
	mg *v1alpha1.TalosMachine,
	record *v1alpha1.RemovalRecord,
	holder clusterlock.Holder,
) error {
	lock, err := f.locks.HeldBy(ctx, clusterOf(mg), holder)
	if err != nil {
		return err
	}
	cordoned := record != nil || mg.Status.AtProvider.Cordoned
	if lock == nil && !cordoned {
		return nil // Nothing was begun.
	}
	if accepted(mg) {
		return f.locks.Release(ctx, clusterOf(mg), holder)
	}
	if (lock != nil && lock.Irreversible) || (record != nil && record.Reset) || f.actor.Running(disruptionOf(mg, purposeRemoval)) {
		return tooLate(mg)
	}
	if lock != nil {
		// So that another process in the middle of a pass does nothing more to the machine.
		if err := f.locks.TakeOver(ctx, clusterOf(mg), holder); err != nil {
			return err
		}
	}
	return f.callOff(ctx, mg, cordoned)
}

// callOff undoes a removal, or a reboot, that was begun.
func (f *finalizer) callOff(ctx context.Context, mg *v1alpha1.TalosMachine, cordoned bool) error {
	e, err := f.connector.open(ctx, mg)
	if err != nil {
		return err
	}
	if e.cluster == nil {
		return f.locks.Release(ctx, clusterOf(mg), holderOf(mg, purposeRemoval))
	}
	facts, err := f.survey.Cluster(ctx, clusterOf(mg), idOf(mg))
	if err != nil {
		return fmt.Errorf("cannot tell whether the removal can still be called off: %w", err)
	}
	if removal.Irreversible(facts, idOf(mg)) {
		return tooLate(mg)
	}
	err = f.runner.Undo(ctx, e.work(mg, purposeRemoval), cordoned)
	if ie := (*disruption.IrreversibleError)(nil); errors.As(err, &ie) {
		return tooLate(mg)
	}
	if err != nil {
		return fmt.Errorf("cannot undo what was done to %q (bring the Kubernetes API of its cluster back. "+
			"Or, to leave it as it is, set the annotation %s: %q): %w", mg.GetName(), v1alpha1.AnnotationAcceptUnwipedDisk, mg.PinnedUUID(), err)
	}
	return nil
}

// accepted reports whether a person accepts in writing that the machine's disk is not wiped.
func accepted(mg *v1alpha1.TalosMachine) bool {
	uuid := mg.GetAnnotations()[v1alpha1.AnnotationAcceptUnwipedDisk]
	return uuid != "" && strings.EqualFold(uuid, mg.PinnedUUID())
}

func tooLate(mg *v1alpha1.TalosMachine) error {
	return fmt.Errorf("the removal of %q is past the point of no return and cannot be called off. "+
		"Put Delete back into spec.managementPolicies, "+
		"and it finishes. Or accept that the disk is not wiped: set the annotation %s: "+
		"%q", mg.GetName(), v1alpha1.AnnotationAcceptUnwipedDisk, mg.PinnedUUID())
}
