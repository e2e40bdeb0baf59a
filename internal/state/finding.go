package state

import (
	"cmp"
	"slices"
	"time"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// drainPatience is how long pods may take to become ready, so that their budget allows the next eviction.
const drainPatience = 10 * time.Minute

// A reporter builds the findings of one object.
type reporter struct {
	object  string
	status  *xpv2.ConditionedStatus
	updated time.Time
}

func newReporter(kind, name string, status *xpv2.ConditionedStatus) reporter {
	r := reporter{object: kind + "/" + name, status: status}
	for i := range status.Conditions {
		r.updated = latest(r.updated, status.Conditions[i].LastTransitionTime.Time)
	}
	return r
}

func latest(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}

// of returns the finding for a condition, whatever its status.
func (r reporter) of(t xpv2.ConditionType) Finding {
	c := r.status.GetCondition(t)
	return Finding{
		Object: r.object, Reason: string(c.Reason), Message: c.Message, Class: reasons.ClassOf(c.Reason), Since: c.LastTransitionTime.Time,
		Updated: r.updated,
	}
}

// unless returns the finding for a condition that does not have the good status.
func (r reporter) unless(t xpv2.ConditionType, good corev1.ConditionStatus) Finding {
	if r.status.GetCondition(t).Status == good {
		return Finding{}
	}
	return r.of(t)
}

func (r reporter) unlessTrue(t xpv2.ConditionType) Finding { return r.unless(t, corev1.ConditionTrue) }

// unreconciled returns a finding if the other conditions do not describe the given generation.
func (r reporter) unreconciled(generation int64) Finding {
	switch synced := r.status.GetCondition(xpv2.TypeSynced); {
	case synced.Reason == xpv2.ReasonReconcilePaused:
		f := r.of(xpv2.TypeSynced)
		f.Message = "The object is not reconciled. To resume, remove its annotation crossplane.io/paused, or set its spec.managementPolicies"
		return f
	case len(r.status.Conditions) == 0, synced.ObservedGeneration != 0 && synced.ObservedGeneration < generation:
		return NotReconciled(r.object)
	}
	return Finding{}
}

// NotReconciled returns the finding for an object whose status describes an earlier spec.
func NotReconciled(object string) Finding {
	return Finding{
		Object: object, Reason: reasons.NotReconciled, Class: reasons.Advancing, Activity: "Reconciling the latest spec",
		Message: "The latest spec has not been reconciled yet",
	}
}

// because returns the finding with a more specific reason, unless that is empty.
func (f Finding) because(reason string) Finding {
	f.Reason = cmp.Or(reason, f.Reason)
	f.Class = reasons.ClassOf(f.Reason)
	return f
}

// withDrain returns the finding with the class that the blockers of a drain call for. A drain without blockers has timed out.
func (f Finding) withDrain(d *v1alpha1.BlockedDrain) Finding {
	switch {
	case f.Reason != reasons.DrainBlocked:
	case d == nil || slices.ContainsFunc(d.Blockers, func(b v1alpha1.DrainBlocker) bool { return b.Permanent }):
		f.Class = reasons.Blocked
	default:
		f.Patience = drainPatience
	}
	return f
}

// worst returns the first finding with the highest class.
func worst(all ...Finding) Finding {
	return slices.MaxFunc(all, func(a, b Finding) int { return cmp.Compare(a.Class, b.Class) })
}
