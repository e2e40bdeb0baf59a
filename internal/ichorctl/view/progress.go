package view

import (
	"cmp"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// Steps of a removal that people are shown, in their order. What belongs to one step is told as that.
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

// partOf is the step that a wait belongs to. A removal that waits for its turn has not begun, and is at none.
var partOf = map[string]string{
	reasons.DrainBlocked:      reasons.Drain,
	reasons.WaitingForVolumes: reasons.Drain,
	reasons.Held:              reasons.Drain,
	reasons.RemoveMember:      reasons.LeaveEtcd,
	reasons.WaitingForAbsence: reasons.LeaveEtcd,
	reasons.MachineBusy:       reasons.Reset,
	reasons.WaitingForReset:   reasons.Reset,
	reasons.DiskNotWiped:      reasons.Reset,
	reasons.KeptOut:           reasons.Reset,
	reasons.Removed:           reasons.Release,
}

// removalOf says how far the removal of a machine is; nil if it is not removed.
func removalOf(m *v1alpha1.TalosMachine) *Removal {
	says := m.GetCondition(v1alpha1.TypeRemoval)
	if m.GetDeletionTimestamp() == nil || says.Reason == "" {
		return nil
	}
	at := cmp.Or(m.Status.AtProvider.Removal, &v1alpha1.RemovalObservation{Step: string(says.Reason), Since: says.LastTransitionTime})
	r := &Removal{Steps: workerSteps, Irreversible: at.Irreversible, Since: moment(&at.Since)}
	if m.Spec.ForProvider.Role == v1alpha1.RoleControlPlane {
		r.Steps = controlPlaneSteps
	}
	r.Step = cmp.Or(partOf[at.Step], at.Step)
	switch {
	case slices.Contains(r.Steps, r.Step):
	case at.Irreversible: // What it waits for names no step. It is past the point of no return, and not blank yet.
		r.Step = reasons.Reset
	default:
		r.Step = ""
	}
	return r
}

// removableOf says what a removal of a machine would be told now; nil if that was not looked at, or if there is a removal.
func removableOf(m *v1alpha1.TalosMachine) *Plan {
	says := m.GetCondition(v1alpha1.TypeRemovable)
	if says.Reason == "" || m.GetDeletionTimestamp() != nil {
		return nil
	}
	p := &Plan{Verdict: v1alpha1.PlanBlocked, Reason: string(says.Reason), Message: says.Message}
	if says.Status == corev1.ConditionTrue {
		p.Verdict = v1alpha1.PlanReady
	}
	return p
}

func planOf(o *v1alpha1.TalosOperation) *Plan {
	if o.Status.Plan == nil {
		return nil
	}
	p := Plan(*o.Status.Plan)
	return &p
}

func turnsOf(o *v1alpha1.TalosOperation) []Turn {
	var turns []Turn
	for _, t := range o.Status.Turns {
		turns = append(turns, Turn{Machine: t.Machine, Began: moment(&t.Began), Ended: moment(t.Ended), Failed: t.Failed})
	}
	return turns
}

// shownEvents is how many events of a cluster are shown. Kubernetes keeps them for an hour, and those of a large one are too many to read.
const shownEvents = 60

// about names a cluster and all that belongs to it, as kind/name.
func about(c *v1alpha1.TalosCluster, machines []*v1alpha1.TalosMachine, operations []*v1alpha1.TalosOperation) map[string]bool {
	names := map[string]bool{v1alpha1.TalosClusterKind + "/" + c.GetName(): true}
	for _, m := range machines {
		names[v1alpha1.TalosMachineKind+"/"+m.GetName()] = true
	}
	for _, o := range operations {
		names[v1alpha1.TalosOperationKind+"/"+o.GetName()] = true
	}
	return names
}

// eventsOf are the last events about some objects, as kind/name, the latest first.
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
	return found[:min(len(found), shownEvents)]
}

// lastSeen is when an event happened last. There are two ways to write that down, and clients use either.
func lastSeen(e *corev1.Event) time.Time {
	at := e.CreationTimestamp.Time
	for _, t := range []time.Time{e.FirstTimestamp.Time, e.LastTimestamp.Time, e.EventTime.Time} {
		if t.After(at) {
			at = t
		}
	}
	if e.Series != nil && e.Series.LastObservedTime.After(at) {
		at = e.Series.LastObservedTime.Time
	}
	return at.UTC()
}

func timesSeen(e *corev1.Event) int {
	if e.Series != nil {
		return int(e.Series.Count)
	}
	return max(1, int(e.Count))
}
