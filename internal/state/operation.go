package state

import (
	"cmp"

	corev1 "k8s.io/api/core/v1"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// OfOperation returns the finding of an operation. A finished operation has none, because its machines report any damage.
func OfOperation(o *v1alpha1.TalosOperation) Finding {
	r := newReporter(v1alpha1.TalosOperationKind, o.GetName(), &o.Status.ConditionedStatus)
	if o.Status.FinishedAt != nil {
		return Finding{}
	}
	for _, t := range o.Status.Turns {
		r.updated = latest(r.updated, cmp.Or(t.Ended, &t.Began).Time)
	}
	f := r.unless(v1alpha1.TypePaused, corev1.ConditionFalse)
	if f.IsSettled() {
		f = r.unlessTrue(v1alpha1.TypePlanned).withDrain(o.Status.BlockedDrain)
	}
	if f.IsSettled() {
		f = Finding{Object: r.object, Message: o.Status.Message, Updated: r.updated}.because(reasons.OperationRunning)
		if o.Spec.Kind == v1alpha1.OperationRotateCA || o.Spec.Kind == v1alpha1.OperationReinstall {
			f.Class = reasons.Queued // The machines do the work.
		}
	}
	f.Activity = "Running operation " + o.GetName()
	return f
}

// Operated returns the names of the machines that unfinished operations may have made unavailable.
func Operated(all []*v1alpha1.TalosOperation) map[string]bool {
	names := map[string]bool{}
	for _, o := range all {
		isDisruptive := o.Status.FinishedAt == nil && o.Status.BlockedDrain == nil && o.Spec.Kind != v1alpha1.OperationDefragment
		for _, t := range o.Status.Turns {
			if isDisruptive && t.Ended == nil {
				names[t.Machine] = true
			}
		}
	}
	return names
}
