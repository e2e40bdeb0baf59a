package gitops

import (
	"fmt"
	"maps"
	"slices"
	"testing"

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
	all := map[string]sample{}
	maps.Copy(all, machineSamples())
	maps.Copy(all, clusterSamples())
	maps.Copy(all, topologySamples())
	maps.Copy(all, rolloutSamples())
	maps.Copy(all, operationSamples())
	return all
}

func machineSamples() map[string]sample {
	kind := v1alpha1.TalosMachineKind
	ready, synced := yes("Ready", "Available", ""), yes("Synced", "ReconcileSuccess", "")
	inSync := yes("ConfigApplied", "InSync", "The machine runs the desired configuration")
	lost := no("Reachable", "Unreachable", "cannot reach")
	lastKnown := func(reason xpv2.ConditionReason) change {
		return condition("ConfigApplied", "Unknown", reason, "The machine is unreachable")
	}
	wasNode := func(u *unstructured.Unstructured) { set(u, "cp-1", "status", "atProvider", "nodeName") }
	return map[string]sample{
		"MachineNotSeen": {kind, object(kind), progressing, "The provider has not reconciled the resource yet", inProgress},
		"MachineReady":   {kind, object(kind, ready, synced, inSync), healthy, "", current},
		"MachineNotApproved": {
			kind,
			object(kind, no("Ready", "AwaitingApproval", "The machine is not approved"), synced),
			progressing,
			"AwaitingApproval: The machine is not approved",
			inProgress,
		},
		"MachineInstalling": {
			kind, object(kind, no("Ready", "Unavailable", "cannot reach"), no("Synced", "ReconcileError", "cannot reach"), lost),
			progressing, "Unavailable: cannot reach", inProgress,
		},
		"MachineDead": {
			kind,
			object(
				kind,
				no("Ready", "Unavailable", "cannot reach"),
				no("Synced", "ReconcileError", "cannot reach"),
				lost,
				lastKnown("LastKnown"),
				wasNode,
			),
			degraded,
			"Unavailable: cannot reach",
			inProgress,
		},
		"MachineRebooting": {
			kind, object(kind, no("Ready", "Unavailable", "cannot reach"), synced, lost, lastKnown("Rebooting"), wasNode),
			progressing, "Rebooting: The machine is unreachable", inProgress,
		},
		"MachineRebootWaits": {
			kind,
			object(kind, ready, synced, no("ConfigApplied", "WaitingForLock", "cp-2 holds it")),
			progressing,
			"WaitingForLock: cp-2 holds it",
			inProgress,
		},
		"MachineConfigRejected": {
			kind,
			object(kind, ready, synced, no("ConfigApplied", "ConfigRejected", "unknown keys")),
			degraded,
			"ConfigRejected: unknown keys",
			failed,
		},
		"MachineNotUpgraded": {
			kind,
			object(kind, ready, synced, no("ConfigApplied", "VersionDiffers", "v1.12.4")),
			degraded,
			"VersionDiffers: v1.12.4",
			failed,
		},
		"MachineForeign": {
			kind,
			object(kind, no("Ready", "Unavailable", ""), synced, no("Reachable", "ForeignCluster", "another PKI")),
			degraded,
			"ForeignCluster: another PKI",
			failed,
		},
		"MachineCannotBeRead": {
			kind,
			object(kind, ready, no("Synced", "ReconcileError", "boom"), inSync),
			degraded,
			"ReconcileError: boom",
			inProgress,
		},
		"MachinePaused": {kind, object(kind, ready, no("Synced", "ReconcilePaused", ""), inSync), suspended, "Paused: the resource " +
			"is not reconciled", inProgress},
		"MachineChanged": {kind, object(kind, ready, synced, inSync, changed), progressing, "The provider has not reconciled the latest " +
			"change yet", inProgress},
		"MachineDeleteAsked": {kind, object(kind, ready, synced, inSync, deleted), progressing, "Deleting: the provider has not reported " +
			"the removal status yet", inProgress},
		"MachineDraining": {
			kind,
			object(kind, ready, synced, inSync, deleted, yes("Removal", "Drain", "Node cp-1 is drained")),
			progressing,
			"Drain: Node cp-1 is drained",
			inProgress,
		},
		"MachineDrainBlocked": {
			kind,
			object(kind, ready, synced, inSync, deleted, no("Removal", "DrainBlocked", "budget web")),
			progressing,
			"DrainBlocked: budget web",
			inProgress,
		},
		"MachineRefused": {
			kind,
			object(kind, ready, synced, inSync, deleted, no("Removal", "QuorumWouldBreak", "1 of 2")),
			degraded,
			"QuorumWouldBreak: 1 of 2",
			failed,
		},
		"MachineNotWiped": {
			kind,
			object(kind, ready, synced, inSync, deleted, no("Removal", "DiskNotWiped", "accept it")),
			degraded,
			"DiskNotWiped: accept it",
			failed,
		},
		"MachineOfTeardown": {
			kind,
			object(kind, no("Ready", "Teardown", ""), synced, no("Removal", "AwaitingWorkers", "worker-1 first")),
			progressing,
			"AwaitingWorkers: worker-1 first",
			inProgress,
		},
	}
}

func clusterSamples() map[string]sample {
	kind := v1alpha1.TalosClusterKind
	ready, synced := yes("Ready", "Available", ""), yes("Synced", "ReconcileSuccess", "")
	return map[string]sample{
		"ClusterReady": {
			kind,
			object(kind, ready, synced, no("Transitioning", "StableControlPlaneCount", ""), yes("EtcdHealthy", "AllMembersHealthy", "")),
			healthy,
			"",
			current,
		},
		"ClusterBootstrapping": {kind, object(kind, no("Ready", "Bootstrapping", "sent to cp-1"), synced), progressing, "Bootstrapping: " +
			"sent to cp-1", inProgress},
		"ClusterTransitioning": {
			kind,
			object(kind, ready, synced, yes("Transitioning", "EvenControlPlaneCount", "4")),
			progressing,
			"EvenControlPlaneCount: 4",
			inProgress,
		},
		"ClusterMemberJoining": {
			kind, object(kind, ready, synced, no("EtcdHealthy", reasons.MemberJoining, "cp-3")), progressing, "MemberJoining: cp-3", current,
		},
		"ClusterOneMemberSick": {kind, object(kind, ready, synced, no("EtcdHealthy", "Degraded", "cp-3")), degraded, "Degraded: cp-3", current},
		"ClusterWithoutQuorum": {kind, object(kind, no("Ready", "QuorumLost", "1 of 3"), synced), degraded, "QuorumLost: 1 of 3", failed},
		"ClusterGoingDown": {
			kind,
			object(kind, synced, deleted, no("Removal", "AwaitingMachines", "3 left")),
			progressing,
			"AwaitingMachines: 3 left",
			inProgress,
		},
		"ClusterWithoutPKI": {kind, object(kind, synced, deleted, no("Removal", "PKIMissing", "restore it")), degraded, "PKIMissing: " +
			"restore it", failed},
	}
}

func topologySamples() map[string]sample {
	const kind = "TalosTopologyClaim"
	base := []change{
		yes("Synced", "ReconcileSuccess", ""),
		yes("Ready", "Available", ""),
		yes("Valid", "Valid", ""),
		yes("ClusterReady", "Available", ""),
		yes(
			"MachinesReady",
			"AllReady",
			"",
		),
		yes("MachinesUpToDate", "AllUpToDate", ""),
		yes("MachinesListed", "AllListed", ""),
		no("Removal", "NothingToRemove", ""),
		yes("DeletionProtected", "Protected", ""),
	}
	observed := func(offset int64) change {
		return yes("ClaimObserved", "SpecMatches", fmt.Sprintf("Generation %d", object(kind).GetGeneration()+offset))
	}
	with := func(more ...change) *unstructured.Unstructured {
		return object(kind, slices.Concat(base, []change{observed(0)}, more)...)
	}
	const notReconciled = "Crossplane has not reconciled the latest change yet"
	return map[string]sample{
		"TopologyNotSeen": {kind, object(kind), progressing, "Crossplane has not reconciled the resource yet", inProgress},
		"TopologyReady":   {kind, with(), healthy, "", current},
		"TopologyChanged": {kind, with(changed), progressing, notReconciled, inProgress},
		"ClaimUnobserved": {kind, object(kind, base...), progressing, notReconciled, inProgress},
		"WithoutClaim":    {"TalosTopology", object("TalosTopology", base...), healthy, "", current},
		"ClaimOnlySynced": {kind, with(observed(-1)), progressing, notReconciled, inProgress},
		"ClaimCorrected":  {kind, with(observed(-1), no("Valid", "Invalid", "no count")), progressing, notReconciled, inProgress},
		"ClaimUnreadable": {
			kind, with(condition("ClaimObserved", "Unknown", "FatalError", ""), no("Valid", "Invalid", "x")), degraded, "Invalid: x", failed,
		},
		"ClaimDiffers": {kind, with(no("ClaimObserved", "SpecDiffers", "not yet")), progressing, notReconciled, inProgress},
		"TopologyComesUp": {
			kind,
			with(no("Ready", "Creating", ""), no("ClusterReady", "Bootstrapping", "sent to cp-1")),
			progressing,
			"Bootstrapping: sent to cp-1",
			inProgress,
		},
		"TopologyRollsOut":   {kind, with(no("MachinesUpToDate", "Behind", "cp-2")), progressing, "Behind: cp-2", inProgress},
		"TopologyFailed":     {kind, with(no("MachinesUpToDate", "UpdateFailed", "cp-2")), degraded, "UpdateFailed: cp-2", failed},
		"TopologyVMFailed":   {kind, with(no("VMsReady", "VMFailed", "quota")), degraded, "VMFailed: quota", failed},
		"TopologyAddsVM":     {kind, with(no("VMsReady", "Provisioning", "w-1")), progressing, "Provisioning: w-1", inProgress},
		"TopologyVMsRun":     {kind, with(yes("VMsReady", "Running", "")), healthy, "", current},
		"TopologySplit":      {kind, with(no("ClusterReady", "EtcdSplit", "cp-2")), degraded, "EtcdSplit: cp-2", failed},
		"TopologyAlarm":      {kind, with(no("ClusterReady", "EtcdAlarm", "NOSPACE")), degraded, "EtcdAlarm: NOSPACE", failed},
		"TopologyWithoutPKI": {kind, with(no("ClusterReady", "PKIMissing", "prod")), degraded, "PKIMissing: prod", failed},
		"TopologyMachineOut": {kind, with(no("MachinesReady", "NotReady", "cp-2")), progressing, "NotReady: cp-2", inProgress},
		"TopologyInvalid": {kind, with(no("Valid", "Invalid", "Nothing is changed: no count")), degraded, "Invalid: Nothing is changed: " +
			"no count", failed},
		"TopologyKeeps":      {kind, with(no("MachinesListed", "KeptUnlisted", "cp-2 is kept")), degraded, "KeptUnlisted: cp-2 is kept", failed},
		"TopologyRemoves":    {kind, with(yes("Removal", "Removing", "cp-2: Drain")), progressing, "Removing: cp-2: Drain", inProgress},
		"TopologyWaits":      {kind, with(no("Removal", "AwaitingAdditions", "cp-4")), progressing, "AwaitingAdditions: cp-4", inProgress},
		"TopologyRefused":    {kind, with(no("Removal", "Refused", "cp-2: NoLeader")), degraded, "Refused: cp-2: NoLeader", failed},
		"TopologyBelowCount": {kind, with(no("Removal", "BelowCount", "2 of 3")), degraded, "BelowCount: 2 of 3", failed},
		"TopologyNoQuorum":   {kind, with(no("ClusterReady", "QuorumLost", "1 of 3")), degraded, "QuorumLost: 1 of 3", failed},
		"TopologyPaused": {
			kind,
			with(no("Synced", "ReconcilePaused", "")),
			suspended,
			"Paused: the resource is not reconciled",
			inProgress,
		},
		"TopologyDeleted": {kind, with(deleted), progressing, "Deleting: each TalosMachine reports its removal status", inProgress},
	}
}

// rolloutSamples returns clusters and machines that are healthy except for one condition.
func rolloutSamples() map[string]sample {
	cluster, machine := v1alpha1.TalosClusterKind, v1alpha1.TalosMachineKind
	with := func(kind string, more ...change) *unstructured.Unstructured {
		return object(kind, append([]change{yes("Ready", "Available", ""), yes("Synced", "ReconcileSuccess", "")}, more...)...)
	}
	rolling, sick := no("RolledOut", reasons.RollingOut, "1 of 3"), no("EtcdHealthy", "Degraded", "cp-3")
	unread := condition("ConfigApplied", "Unknown", reasons.ConfigUnknown, "")
	all := map[string]sample{
		"ClusterRolledOut":           {cluster, with(cluster, yes("RolledOut", reasons.AllUpdated, "")), healthy, "", current},
		"ClusterRollsOut":            {cluster, with(cluster, rolling), progressing, "RollingOut: 1 of 3", inProgress},
		"ClusterRebootsControlPlane": {cluster, with(cluster, rolling, sick), progressing, "RollingOut: 1 of 3", inProgress},
		"MachineConfigUnknown":       {machine, with(machine, unread), progressing, "ConfigUnknown", inProgress},
	}
	for _, failure := range []struct {
		kind      string
		condition xpv2.ConditionType
		reasons   []xpv2.ConditionReason
	}{
		{cluster, "RolledOut", []xpv2.ConditionReason{reasons.Reverted, reasons.VersionDiffers, "RolloutStopped"}},
		{cluster, "Ready", []xpv2.ConditionReason{"EtcdSplit", reasons.EtcdAlarm, reasons.PKIMissing}},
		{machine, "ConfigApplied", []xpv2.ConditionReason{reasons.Reverted, reasons.RolledBack, "RolloutStopped", reasons.MachineNotAllowed}},
		{machine, "ConfigApplied", []xpv2.ConditionReason{reasons.KeyNotEnrolled, reasons.LastKeyFailed}},
		{machine, "Ready", []xpv2.ConditionReason{reasons.DiskLost, reasons.InstallStalled, reasons.ReturnedUnwiped}},
	} {
		for _, reason := range failure.reasons {
			o := with(failure.kind, no(failure.condition, reason, "cp-2"))
			all[failure.kind+string(reason)] = sample{failure.kind, o, degraded, string(reason) + ": cp-2", failed}
		}
	}
	return all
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

// TestRemovalWaitReasonsMapToHealth proves that both tools know what a removal may wait for by itself. What they do not know needs a person.
func TestRemovalWaitReasonsMapToHealth(t *testing.T) {
	argo, flux := loadLua(t), loadExpressions(t)
	goOn := []xpv2.ConditionReason{
		reasons.ClusterTransitioning, reasons.WaitingForLock, reasons.DrainBlocked, reasons.OutcomeUnknown,
		reasons.WaitingForVolumes, reasons.Held, reasons.WaitingForAbsence, reasons.MachineBusy,
		reasons.WaitingForReset, reasons.AwaitingWorkers, reasons.AwaitingOtherMachines, reasons.MoveVirtualIP, reasons.WaitingForAPIServer,
		reasons.CheckUnmet, reasons.RolloutPaused,
	}
	needPeople := []xpv2.ConditionReason{
		reasons.MachineUnreachable, reasons.DiskNotWiped, reasons.NodeUnknown, reasons.NotAllowed,
		reasons.LastControlPlane, reasons.BelowDeclaredCount, reasons.OtherMemberUnhealthy, "NeverHeardOf",
	}
	kind := v1alpha1.TalosMachineKind
	check := func(reason xpv2.ConditionReason, wantArgo, wantFlux string) {
		o := object(kind, yes("Synced", "ReconcileSuccess", ""), deleted, no(v1alpha1.TypeRemoval, reason, "why"))
		if got, _ := argo.health(t, o); got != wantArgo {
			t.Errorf("Argo CD says %s of a removal that waits because of %s, want %s", got, reason, wantArgo)
		}
		if got := flux.status(t, o); got != wantFlux {
			t.Errorf("Flux says %s of a removal that waits because of %s, want %s", got, reason, wantFlux)
		}
	}
	for _, r := range goOn {
		check(r, progressing, inProgress)
	}
	for _, r := range needPeople {
		check(r, degraded, failed)
	}
}
