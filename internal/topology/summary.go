package topology

import (
	"cmp"
	"slices"
	"time"

	fnv1 "github.com/crossplane/function-sdk-go/proto/v1"

	"github.com/maesh/provider-ichor/apis/reasons"
	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/planner"
	"github.com/maesh/provider-ichor/internal/state"
)

// summarize returns the state of the topology: that of its cluster, and the work that has not reached the cluster yet.
func summarize(in *Input, p Plan, conditions []*fnv1.Condition) v1alpha1.Summary {
	cluster := v1alpha1.Summary{State: v1alpha1.StateChanging}
	if c := in.Cluster.Object; c != nil {
		cluster = state.Published(c)
	}
	object := cmp.Or(in.Owner.ClaimKind, in.Owner.Kind) + "/" + in.Owner.Base()
	var all []state.Finding
	if in.Owner.Unsynced {
		all = append(all, state.NotReconciled(object))
	}
	for _, c := range conditions {
		f := findingOf(in, p, c)
		if f.Object = object; cluster.State == v1alpha1.StateHealthy { // Otherwise the cluster explains any lack of progress.
			f.Updated = in.lastUpdate()
		}
		all = append(all, f)
	}
	for _, v := range vmStatuses(in, p) {
		f := state.Finding{Object: v.Resource, Reason: v.State, Message: v.Message, Class: reasons.ClassOf(v.State)}
		switch f.Activity = "Creating a VM for " + machineName(in, v.Machine); {
		case v.State == topology.ReasonDeleting && v.Message != "":
			f.Class = reasons.Delayed
		case v.State == topology.ReasonDeleting: // The cluster reports the removal of its machine.
			f.Class = reasons.Queued
		}
		all = append(all, f)
	}
	for _, c := range classProblems(in, p) {
		all = append(all, state.Finding{Object: object, Reason: c.Reason, Message: c.Message, Class: reasons.ClassOf(c.Reason)})
	}
	return state.Combine(cluster, state.Summarize(all, in.Summary, in.Now))
}

// findingOf returns what a condition of the topology adds to the state of its cluster.
func findingOf(in *Input, p Plan, c *fnv1.Condition) state.Finding {
	f := state.Finding{Reason: c.GetReason(), Message: c.GetMessage(), Class: reasons.ClassOf(c.GetReason())}
	switch t := c.GetType(); {
	case t == topology.TypeRemoval && p.SpecErr == nil:
		f.Class, f.Activity = reasons.ClassOf(cmp.Or(p.Removal.Cause, f.Reason)), "Removing "+machineName(in, p.Removal.Machine)
	case c.GetStatus() == fnv1.Status_STATUS_CONDITION_TRUE:
		return state.Finding{}
	case t == topology.TypeValid, t == topology.TypeMachinesListed:
	case t == topology.TypeVMsReady && f.Reason == topology.ReasonReplacing && p.Removal.Step == planner.Nothing:
	case t == topology.TypeClusterReady && !in.Cluster.Exists && p.SpecErr == nil:
	case t == topology.TypeMachinesReady, t == topology.TypeMachinesUpToDate: // The cluster has the causes.
		f.Class = reasons.Queued
	default:
		return state.Finding{}
	}
	return f
}

// needsPoll reports whether the state is about to change without an event.
func needsPoll(s v1alpha1.Summary) bool {
	return s.State == v1alpha1.StateChanging ||
		slices.ContainsFunc(s.Problems, func(p v1alpha1.Problem) bool {
			return p.State == v1alpha1.StateWaiting && reasons.ClassOf(p.Reason) != reasons.Waiting
		})
}

// lastUpdate returns when the topology or its cluster last changed a condition.
func (in *Input) lastUpdate() (last time.Time) {
	for _, c := range slices.Concat(in.Conditions, in.Cluster.Object.Status.Conditions) {
		if c.LastTransitionTime.After(last) {
			last = c.LastTransitionTime.Time
		}
	}
	return last
}
