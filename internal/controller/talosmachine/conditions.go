package talosmachine

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/crossplane/crossplane-runtime/v2/pkg/conditions"
	"github.com/crossplane/crossplane-runtime/v2/pkg/event"
	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/clock"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/guard"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/metrics"
)

// Reasons of events.
const (
	eventRemoval       event.Reason = "MachineRemoval"
	eventRemovalWaits  event.Reason = "MachineRemovalWaits"
	eventReboot        event.Reason = "MachineReboot"
	eventRebootWaits   event.Reason = "MachineRebootWaits"
	eventUpgrade       event.Reason = "MachineUpgrade"
	eventConfigChanged event.Reason = "ChangedMachineConfig"
	// eventConfigReverted warns: the declaration is wrong, or the machine is.
	eventConfigReverted event.Reason = "RevertedMachineConfig"
	eventRejoin         event.Reason = "MachineRejoins"
)

// A marker shows decisions: it is the only place that turns them into conditions, events and metrics. The recorder holds
// back what says nothing new, so a wait is one event however long it lasts.
type marker struct {
	record event.Recorder
	clock  clock.PassiveClock
}

func mark(mg *v1alpha1.TalosMachine, t xpv2.ConditionType, s corev1.ConditionStatus, r xpv2.ConditionReason, message string) {
	conditions.ObservedGenerationPropagationManager{}.For(mg).MarkConditions(xpv2.Condition{
		Type: t, Status: s, Reason: r, Message: message, LastTransitionTime: metav1.Now(),
	})
}

// keepSince gives each condition that says the same as before its time back. Observe says that a machine differs, and Update what it waits
// for. If that counted as a transition, thousands that wait would be written in every pass, and nobody could tell since when they do.
func keepSince(mg *v1alpha1.TalosMachine, before []xpv2.Condition) {
	for i, c := range mg.Status.Conditions {
		if same := slices.IndexFunc(before, c.Equal); same >= 0 {
			mg.Status.Conditions[i].LastTransitionTime = before[same].LastTransitionTime
		}
	}
}

// waiting shows a removal that waits, at a step or before one.
func (m *marker) waiting(mg *v1alpha1.TalosMachine, o step.Outcome) {
	mark(mg, v1alpha1.TypeRemoval, corev1.ConditionFalse, xpv2.ConditionReason(o.Reason), o.Message)
	m.step(mg, cmp.Or(string(o.Step), string(o.Reason)), o.Message, o.Irreversible)
	m.record.Event(mg, event.Normal(eventRemovalWaits, fmt.Sprintf("%s: %s", o.Reason, o.Message)))
}

// refused shows a removal that a guard refuses. Crossplane makes an event of the refusal, which is returned as an error.
func (m *marker) refused(mg *v1alpha1.TalosMachine, o step.Outcome) {
	reason := xpv2.ConditionReason(o.Reason)
	if was := mg.GetCondition(v1alpha1.TypeRemoval); was.Status != corev1.ConditionFalse || was.Reason != reason {
		metrics.Refusal(string(reason))
	}
	message := o.Message
	if r, ok := errors.AsType[*guard.Refusal](o.Cause); ok && meta.WasDeleted(mg) && !o.Irreversible && !r.CoversPolicies {
		// The ways out of a refusal lead to the removal. Whoever deleted the object by mistake needs another one.
		message += " If the deletion was a mistake, take Delete out of spec.managementPolicies. " +
			"Only the object is deleted then, and you can create it again."
	}
	mark(mg, v1alpha1.TypeRemoval, corev1.ConditionFalse, reason, message)
	m.step(mg, string(reason), message, o.Irreversible)
}

// acted shows a step that a removal has taken.
func (m *marker) acted(mg *v1alpha1.TalosMachine, o step.Outcome) {
	name := string(o.Step)
	if !m.isAt(mg, o.Step) {
		metrics.Removal(name)
	}
	mark(mg, v1alpha1.TypeRemoval, corev1.ConditionTrue, xpv2.ConditionReason(name), o.Message)
	m.step(mg, name, o.Message, o.Irreversible)
	m.record.Event(mg, event.Normal(eventRemoval, o.Message))
}

// failing shows a step that a removal could not take. Crossplane makes an event of the error, which is returned.
func (m *marker) failing(mg *v1alpha1.TalosMachine, o step.Outcome) {
	mark(mg, v1alpha1.TypeRemoval, corev1.ConditionFalse, xpv2.ConditionReason(o.Step), o.Message)
	m.step(mg, string(o.Step), o.Message, o.Irreversible)
}

// isAt reports whether the pass before this one left the removal at a step.
func (m *marker) isAt(mg *v1alpha1.TalosMachine, s step.Step) bool {
	was := mg.Status.AtProvider.Removal
	return was != nil && was.Step == string(s)
}

// overdue says how long the step of a removal may take, if it has taken longer.
func (m *marker) overdue(mg *v1alpha1.TalosMachine, s step.Step, limit time.Duration) string {
	if !m.isAt(mg, s) || m.clock.Since(mg.Status.AtProvider.Removal.Since.Time) <= limit {
		return ""
	}
	return fmt.Sprintf(". This has taken longer than %s", limit)
}

// underWay shows that the machine is leaving etcd.
func (m *marker) underWay(mg *v1alpha1.TalosMachine) {
	const message = "The machine is leaving etcd. This takes up to nine minutes; then the other members tell whether it did."
	mark(mg, v1alpha1.TypeRemoval, corev1.ConditionTrue, reasons.LeaveEtcd, message)
	m.step(mg, reasons.LeaveEtcd, message, true)
}

// removed shows a machine whose removal is done.
func (m *marker) removed(mg *v1alpha1.TalosMachine) {
	const message = "The machine was removed from its cluster"
	mark(mg, v1alpha1.TypeRemoval, corev1.ConditionTrue, reasons.Removed, message)
	m.step(mg, reasons.Removed, message, true)
}

// step writes where a removal is into the status. The time changes only when the step does. What a removal would be told is
// said no more once there is one: it would be what was true before.
func (m *marker) step(mg *v1alpha1.TalosMachine, step, message string, irreversible bool) {
	if meta.WasDeleted(mg) {
		mg.Status.Conditions = slices.DeleteFunc(mg.Status.Conditions, func(c xpv2.Condition) bool { return c.Type == v1alpha1.TypeRemovable })
	}
	since := metav1.NewTime(m.clock.Now().Truncate(time.Second))
	if was := mg.Status.AtProvider.Removal; was != nil && was.Step == step {
		since = was.Since
	}
	o := &v1alpha1.RemovalObservation{Step: step, Since: since, Irreversible: irreversible, Message: message}
	if r, err := mg.RemovalRecord(); err == nil && r != nil {
		o.MemberID = r.MemberID
	}
	mg.Status.AtProvider.Removal = o
}
