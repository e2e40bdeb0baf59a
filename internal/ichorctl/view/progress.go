package view

import (
	"cmp"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// These are the displayed removal steps in order. Substeps are shown as their parent step.
var (
	controlPlaneSteps = []string{
		reasons.Record,
		reasons.Cordon,
		reasons.Drain,
		reasons.MoveLeadership,
		reasons.LeaveEtcd,
		reasons.Reset,
		reasons.DeleteNode,
		reasons.Release,
	}
	workerSteps = []string{reasons.Record, reasons.Cordon, reasons.Drain, reasons.Reset, reasons.DeleteNode, reasons.Release}
)

// parentSteps maps substeps and wait reasons to the displayed step. A removal that has not started has no step.
var parentSteps = map[string]string{
	reasons.DrainBlocked:       reasons.Drain,
	reasons.WaitingForVolumes:  reasons.Drain,
	reasons.Held:               reasons.Drain,
	reasons.Prepared:           reasons.Drain,
	reasons.MoveVirtualIP:      reasons.MoveLeadership,
	reasons.RemoveMember:       reasons.LeaveEtcd,
	reasons.WaitingForAbsence:  reasons.LeaveEtcd,
	reasons.WaitingForCapacity: reasons.LeaveEtcd,
	reasons.MachineBusy:        reasons.Reset,
	reasons.WaitingForReset:    reasons.Reset,
	reasons.DiskNotWiped:       reasons.Reset,
	reasons.KeptOut:            reasons.Reset,
	reasons.Removed:            reasons.Release,
}

// removalOf returns the removal progress of a machine, or nil if the machine is not being removed.
func removalOf(m *v1alpha1.TalosMachine) *Removal {
	cond := m.GetCondition(v1alpha1.TypeRemoval)
	if !m.IsLeaving() || cond.Reason == "" {
		return nil
	}
	at := cmp.Or(m.Status.AtProvider.Removal, &v1alpha1.RemovalObservation{Step: string(cond.Reason), Since: cond.LastTransitionTime})
	r := &Removal{Steps: workerSteps, Irreversible: at.Irreversible, Since: utcTime(&at.Since)}
	if m.Spec.ForProvider.Role == v1alpha1.RoleControlPlane {
		r.Steps = controlPlaneSteps
	}
	r.Step = cmp.Or(parentSteps[at.Step], at.Step)
	switch {
	case r.Step == reasons.Record && at.Irreversible: // The reset is recorded too.
		r.Step = reasons.Reset
	case m.Status.AtProvider.Cordoned && !at.Irreversible && (r.Step == reasons.Record || !slices.Contains(r.Steps, r.Step)):
		r.Step = reasons.Drain
	case slices.Contains(r.Steps, r.Step):
	case at.Irreversible: // The reason maps to no step. The removal is past the point of no return, and the reset is not complete.
		r.Step = reasons.Reset
	default:
		r.Step = ""
	}
	switch {
	case at.Irreversible:
	case m.GetDeletionTimestamp() == nil:
		r.Cancel = "To cancel it, revert the edit of the topology that has requested it"
	case VMResource(m) == "" && !m.Spec.ForProvider.Reset.Disposable:
		r.Cancel = "To cancel it, remove Delete from spec.managementPolicies of the TalosMachine, which deletes only that object"
	}
	return r
}

// removableOf returns whether a machine could be removed now. It returns nil if this is not known yet or the machine is already being
// removed.
func removableOf(m *v1alpha1.TalosMachine) *Plan {
	cond := m.GetCondition(v1alpha1.TypeRemovable)
	if cond.Reason == "" || m.IsLeaving() {
		return nil
	}
	p := &Plan{Verdict: v1alpha1.PlanBlocked, Reason: string(cond.Reason), Message: cond.Message}
	if cond.Status == corev1.ConditionTrue || cond.Reason == reasons.NotAllowed { // Each removal starts with that confirmation.
		p.Verdict = v1alpha1.PlanReady
	}
	return p
}

func turnsOf(o *v1alpha1.TalosOperation) []Turn {
	var turns []Turn
	for _, t := range o.Status.Turns {
		turns = append(turns, Turn{Machine: t.Machine, Began: utcTime(&t.Began), Ended: utcTime(t.Ended), Failed: t.Failed})
	}
	return turns
}

// maxEvents limits the events that are shown per cluster. Kubernetes retains events for an hour, and a large cluster produces too many to
// read.
const maxEvents = 60

// objectNames returns the kind/name of a cluster, its machines and its operations.
func objectNames(c *v1alpha1.TalosCluster, machines []*v1alpha1.TalosMachine, operations []*v1alpha1.TalosOperation) map[string]bool {
	names := map[string]bool{v1alpha1.TalosClusterKind + "/" + c.GetName(): true}
	for _, m := range machines {
		names[v1alpha1.TalosMachineKind+"/"+m.GetName()] = true
	}
	for _, o := range operations {
		names[v1alpha1.TalosOperationKind+"/"+o.GetName()] = true
	}
	return names
}

// eventsOf returns the latest events of the given objects, newest first.
func eventsOf(all []corev1.Event, about map[string]bool) []Event {
	var found []Event
	for i := range all {
		e := &all[i]
		object := e.InvolvedObject.Kind + "/" + e.InvolvedObject.Name
		if !about[object] {
			continue
		}
		found = append(found, Event{
			At: lastSeen(e), Object: object, Reason: e.Reason, Message: strings.TrimSpace(e.Message), Warning: e.Type == corev1.EventTypeWarning,
			Count: timesSeen(e),
		})
	}
	slices.SortFunc(found, func(a, b Event) int {
		return cmp.Or(b.At.Compare(a.At), cmp.Compare(a.Object, b.Object), cmp.Compare(a.Reason, b.Reason), cmp.Compare(a.Message, b.Message))
	})
	return found[:min(len(found), maxEvents)]
}

// lastSeen returns the time of the last occurrence of an event. Clients record it in either the legacy timestamp fields or the event
// series.
func lastSeen(e *corev1.Event) time.Time {
	last := ptr.Deref(e.Series, corev1.EventSeries{}).LastObservedTime
	all := []time.Time{e.CreationTimestamp.Time, e.FirstTimestamp.Time, e.LastTimestamp.Time, e.EventTime.Time, last.Time}
	return slices.MaxFunc(all, time.Time.Compare).UTC()
}

func timesSeen(e *corev1.Event) int {
	if e.Series != nil {
		return int(e.Series.Count)
	}
	return max(1, int(e.Count))
}
