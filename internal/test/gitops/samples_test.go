package gitops

import (
	"maps"
	"strings"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/maesh/provider-ichor/apis/reasons"
	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// What Argo CD and Flux call the health of an object.
const (
	healthy     = "Healthy"
	progressing = "Progressing"
	degraded    = "Degraded"
	suspended   = "Suspended"

	current    = "Current"
	inProgress = "InProgress"
	failed     = "Failed"
)

// A sample is an object in a state that users meet, and what both tools are to say of it.
type sample struct {
	kind    string
	object  *unstructured.Unstructured
	argo    string
	message string // what Argo CD shows beside it
	flux    string
}

func samples() map[string]sample {
	all := machineSamples()
	maps.Copy(all, stateSamples())
	maps.Copy(all, claimSamples())
	maps.Copy(all, operationSamples())
	return all
}

const (
	notReconciled = "The latest change has not been reconciled yet"
	notManaged    = "Paused: the resource is not reconciled"
)

func machineSamples() map[string]sample {
	kind := v1alpha1.TalosMachineKind
	with := func(more ...change) *unstructured.Unstructured {
		base := []change{yes("Ready", "Available", ""), yes("Synced", "ReconcileSuccess", ""), yes("ConfigApplied", "InSync", "")}
		return object(kind, append(base, more...)...)
	}
	lost := []change{no("Ready", "Unavailable", "cp-2"), no("Reachable", reasons.Unreachable, "cp-2")}
	all := map[string]sample{
		"MachineNotSeen":     {kind, object(kind), progressing, notReconciled, inProgress},
		"MachineReady":       {kind, with(), healthy, "", current},
		"MachineWithoutCNI":  {kind, with(no("Ready", reasons.WaitingForCNI, "cp-2")), healthy, "cp-2", current},
		"MachineUnreachable": {kind, with(lost...), progressing, "Unavailable: cp-2", inProgress},
		"MachineOutOfService": {
			kind,
			with(append(lost, no("InService", reasons.OutOfService, "cp-2"))...),
			healthy,
			"OutOfService: cp-2",
			current,
		},
		"MachinePaused":      {kind, with(no("Synced", "ReconcilePaused", "")), suspended, notManaged, inProgress},
		"MachineChanged":     {kind, with(changed), progressing, notReconciled, inProgress},
		"MachineDeleteAsked": {kind, with(deleted), progressing, notReconciled, inProgress},
		"MachineDraining":    {kind, with(deleted, yes("Removal", "Drain", "cp-2")), progressing, "Drain: cp-2", inProgress},
	}
	type report struct {
		condition xpv2.ConditionType
		reason    xpv2.ConditionReason
	}
	add := func(argo, flux string, reports ...report) {
		for _, r := range reports {
			o := with(no(r.condition, r.reason, "cp-2"))
			if r.condition == v1alpha1.TypeRemoval {
				deleted(o)
			}
			all["Machine"+string(r.reason)] = sample{kind, o, argo, string(r.reason) + ": cp-2", flux}
		}
	}
	add(progressing, inProgress, report{"Ready", reasons.AwaitingApproval}, report{"ConfigApplied", reasons.WaitingForLock},
		report{"Synced", "ReconcileError"}, report{"InService", reasons.LeavingService}, report{"Removal", reasons.DrainBlocked})
	add(degraded, failed, report{"ConfigApplied", reasons.ConfigRejected}, report{"ConfigApplied", reasons.LastKeyFailed},
		report{"Reachable", reasons.ForeignCluster}, report{"Ready", reasons.DiskLost}, report{"Removal", reasons.DiskNotWiped})
	return all
}

// published sets a state, an activity unless that is empty, and problems of the form state/reason.
func published(state v1alpha1.State, activity string, problems ...string) change {
	return func(u *unstructured.Unstructured) {
		if set(u, string(state), "status", "state"); activity != "" {
			set(u, activity, "status", "activity")
		}
		var list []any
		for _, p := range problems {
			state, reason, _ := strings.Cut(p, "/")
			list = append(list, map[string]any{"state": state, "reason": reason, "message": "cp-2"})
			set(u, list, "status", "problems")
		}
	}
}

// stateSamples returns the same states for each kind that publishes one.
func stateSamples() map[string]sample {
	const updating, cni, paused = "Updating cp-2", "Blocked/WaitingForCNI", "Blocked/RolloutPaused"
	all := map[string]sample{}
	for _, kind := range []string{v1alpha1.TalosClusterKind, topology.KindTopology, topology.KindLegacyTopology, topology.KindClaim} {
		with := func(more ...change) *unstructured.Unstructured {
			base := []change{yes("Synced", "ReconcileSuccess", ""), yes("ClaimObserved", "SpecMatches", "Generation 1")}
			return object(kind, append(base, more...)...)
		}
		done := published("Healthy", "")
		for name, s := range map[string]sample{
			"NotSeen":      {kind, object(kind), progressing, notReconciled, inProgress},
			"WithoutState": {kind, with(), progressing, "", inProgress},
			"Healthy":      {kind, with(done), healthy, "Healthy", current},
			"Edited":       {kind, with(done, changed), progressing, notReconciled, inProgress},
			"Corrected":    {kind, with(published("Blocked", "", "Blocked/Reverted"), changed), progressing, notReconciled, inProgress},
			"Deleted":      {kind, with(done, deleted), progressing, "Deleting", inProgress},
			"NotManaged":   {kind, with(done, no("Synced", "ReconcilePaused", "")), suspended, notManaged, inProgress},
			"Changing":     {kind, with(published("Changing", updating)), progressing, updating, inProgress},
			"Waiting":      {kind, with(published("Waiting", "", "Waiting/OutsideWindow")), progressing, "OutsideWindow: cp-2", inProgress},
			"Paused":       {kind, with(published("Blocked", "", paused)), suspended, "RolloutPaused: cp-2", inProgress},
			"Blocked":      {kind, with(published("Blocked", updating, paused, "Blocked/Reverted")), degraded, "Reverted: cp-2", failed},
			"Degraded":     {kind, with(published("Degraded", "", "Degraded/Unreachable")), degraded, "Unreachable: cp-2", failed},
			"WithoutCNI":   {kind, with(published("Blocked", "", cni)), healthy, "WaitingForCNI: cp-2", current},
			"BeforeCNI":    {kind, with(published("Blocked", updating, cni)), progressing, updating, inProgress},
		} {
			all[kind+name] = s
		}
		if kind == topology.KindTopology || kind == topology.KindLegacyTopology {
			all[kind+"Composed"] = sample{kind, with(done, yes("SpecObserved", "SpecMatches", "Generation 1")), healthy, "Healthy", current}
			all[kind+"NoComposition"] = sample{
				kind, with(done, yes("SpecObserved", "SpecMatches", "Generation 0"), no("Synced", "ReconcileError", "none")),
				degraded, "ReconcileError: none", inProgress,
			}
			all[kind+"EditedInAPass"] = sample{
				kind, with(done, yes("SpecObserved", "SpecMatches", "Generation 0")), progressing, notReconciled, inProgress,
			}
		}
	}
	return all
}

// claimSamples returns claims whose state may describe an earlier spec.
func claimSamples() map[string]sample {
	const kind = topology.KindClaim
	with := func(more ...change) *unstructured.Unstructured {
		return object(kind, append([]change{yes("Synced", "ReconcileSuccess", ""), published("Healthy", "")}, more...)...)
	}
	earlier, invalid := yes("ClaimObserved", "SpecMatches", "Generation 0"), no("Valid", "Invalid", "no count")
	return map[string]sample{
		"ClaimUnobserved":  {kind, with(), progressing, notReconciled, inProgress},
		"ClaimOnlySynced":  {kind, with(earlier), progressing, notReconciled, inProgress},
		"ClaimCorrected":   {kind, with(earlier, invalid), progressing, notReconciled, inProgress},
		"ClaimDiffers":     {kind, with(no("ClaimObserved", "SpecDiffers", "not yet")), progressing, notReconciled, inProgress},
		"ClaimNotComposed": {kind, with(condition("ClaimObserved", "Unknown", "FatalError", "down")), degraded, "FatalError: down", inProgress},
		"ClaimUnreadable":  {kind, with(condition("ClaimObserved", "Unknown", "FatalError", ""), invalid), degraded, "Invalid: no count", failed},
	}
}

func operationSamples() map[string]sample {
	kind := v1alpha1.TalosOperationKind
	in := func(phase v1alpha1.OperationPhase, spec map[string]any) *unstructured.Unstructured {
		u := object(kind)
		set(u, map[string]any{"phase": string(phase), "message": "cp-2"}, "status")
		set(u, spec, "spec")
		return u
	}
	none, paused, cancel := map[string]any{}, map[string]any{"paused": true}, map[string]any{"cancel": true}
	return map[string]sample{
		"OperationNotSeen":         {kind, object(kind), progressing, "The provider has not reconciled the operation yet", inProgress},
		"OperationPending":         {kind, in(v1alpha1.OperationPending, none), progressing, "Pending: cp-2", inProgress},
		"OperationRunning":         {kind, in(v1alpha1.OperationRunning, none), progressing, "Running: cp-2", inProgress},
		"OperationWaits":           {kind, in(v1alpha1.OperationPaused, none), progressing, "Paused: cp-2", inProgress},
		"OperationPausedByUser":    {kind, in(v1alpha1.OperationPaused, paused), suspended, "Paused: cp-2", inProgress},
		"OperationSucceeded":       {kind, in(v1alpha1.OperationSucceeded, none), healthy, "Succeeded: cp-2", current},
		"OperationCancelledByUser": {kind, in(v1alpha1.OperationCancelled, cancel), healthy, "Cancelled: cp-2", current},
		"OperationCancelled":       {kind, in(v1alpha1.OperationCancelled, none), degraded, "Cancelled: cp-2", failed},
		"OperationFailed":          {kind, in(v1alpha1.OperationFailed, none), degraded, "Failed: cp-2", failed},
		"OperationRejected":        {kind, in(v1alpha1.OperationRejected, none), degraded, "Rejected: cp-2", failed},
	}
}

// A change of a sample that was looked at once, at its first generation.
type change func(*unstructured.Unstructured)

func object(kind string, changes ...change) *unstructured.Unstructured {
	version := v1alpha1.SchemeGroupVersion.String()
	if kind != v1alpha1.TalosMachineKind && kind != v1alpha1.TalosClusterKind && kind != v1alpha1.TalosOperationKind {
		version = topology.SchemeGroupVersion.String()
	}
	u := &unstructured.Unstructured{Object: map[string]any{"apiVersion": version, "kind": kind}}
	set(u, int64(1), "metadata", "generation")
	for _, c := range changes {
		c(u)
	}
	return u
}

func yes(t xpv2.ConditionType, reason xpv2.ConditionReason, message string) change {
	return condition(t, "True", reason, message)
}

func no(t xpv2.ConditionType, reason xpv2.ConditionReason, message string) change {
	return condition(t, "False", reason, message)
}

// condition replaces the one of its type.
func condition(t xpv2.ConditionType, status string, reason xpv2.ConditionReason, message string) change {
	return func(u *unstructured.Unstructured) {
		c := map[string]any{"type": string(t), "status": status, "reason": string(reason), "observedGeneration": int64(1)}
		if message != "" {
			c["message"] = message
		}
		kept := []any{c}
		before, _, _ := unstructured.NestedSlice(u.Object, "status", "conditions")
		for _, b := range before {
			if b.(map[string]any)["type"] != string(t) {
				kept = append(kept, b)
			}
		}
		set(u, kept, "status", "conditions")
	}
}

func changed(u *unstructured.Unstructured) { set(u, int64(2), "metadata", "generation") }

func deleted(u *unstructured.Unstructured) {
	set(u, "2026-01-01T00:00:00Z", "metadata", "deletionTimestamp")
}

func set(u *unstructured.Unstructured, value any, path ...string) {
	if err := unstructured.SetNestedField(u.Object, value, path...); err != nil {
		panic(err) // A sample that is wrong in itself.
	}
}
