package view

import (
	"slices"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// transientReasons lists the reasons that resolve automatically. Every other reason is shown as a problem, so that a new reason causes a
// false alarm instead of being missed.
var transientReasons = []xpv2.ConditionReason{
	reasons.AwaitingControlPlanes, reasons.Bootstrapping, reasons.AwaitingApproval, reasons.AwaitingCluster, reasons.RemovalResumed,
	reasons.Booting, reasons.AwaitingMembers, reasons.EtcdNotBootstrapped, reasons.RollingOut, reasons.Maintenance,
	reasons.Verifying, reasons.WaitingForTurn, reasons.RolloutPaused, reasons.OutsideWindow, reasons.Drifted, reasons.Staged,
	reasons.NeedsReboot, reasons.LastKnown, reasons.VersionDiffers, reasons.Upgrading, reasons.WaitingForSnapshot, reasons.Rebooting,
	reasons.AwaitingMachines, reasons.ClusterTransitioning, reasons.WaitingForLock, reasons.WaitingForVolumes, reasons.WaitingForAbsence,
	reasons.MachineBusy, reasons.WaitingForReset, reasons.AwaitingWorkers, reasons.AwaitingOtherMachines, reasons.OutcomeUnknown,
	reasons.MoveVirtualIP, reasons.WaitingForAPIServer, reasons.MemberJoining, reasons.WaitingForCapacity, reasons.WaitingForWorkloads,
	reasons.PreparingRemoval, reasons.Prepared, xpv2.ReasonCreating, xpv2.ReasonDeleting, xpv2.ReasonUnavailable,
}

// needsIntervention reports whether a condition requires manual action.
func needsIntervention(c xpv2.Condition) bool {
	return c.Status == corev1.ConditionFalse && c.Reason != "" && !slices.Contains(transientReasons, c.Reason)
}

func problemsOf(c *v1alpha1.TalosCluster, machines []*v1alpha1.TalosMachine, operations []*v1alpha1.TalosOperation) []Problem {
	var found []Problem
	add := func(kind, name string, cs ...xpv2.Condition) {
		for _, c := range cs {
			if needsIntervention(c) && !slices.ContainsFunc(found, func(p Problem) bool { return p.Message == c.Message }) {
				found = append(found, Problem{
					Object: kind + "/" + name, Reason: string(c.Reason), Message: c.Message, Since: utcTime(&c.LastTransitionTime),
				})
			}
		}
	}
	add(v1alpha1.TalosClusterKind, c.GetName(), c.GetCondition(v1alpha1.TypeEtcdHealthy), c.GetCondition(v1alpha1.TypeRemoval),
		c.GetCondition(xpv2.TypeSynced), c.GetCondition(xpv2.TypeReady), c.GetCondition(v1alpha1.TypeManifestsApplied),
		c.GetCondition(v1alpha1.TypeCredentialsPublished))
	if backup := c.GetCondition(v1alpha1.TypeBackedUp); backup.Reason == reasons.SnapshotStale { // Backups are optional, but must not stop.
		add(v1alpha1.TalosClusterKind, c.GetName(), backup)
	}
	for _, m := range machines {
		if !m.Spec.ForProvider.Approved && m.GetDeletionTimestamp() == nil {
			continue // The provider does not act on an unapproved machine, so it cannot be blocked.
		}
		active := activeCondition(m)
		if add(v1alpha1.TalosMachineKind, m.GetName(), active); active.Reason != reasons.Unreachable { // Its reconcile error has the same cause.
			add(v1alpha1.TalosMachineKind, m.GetName(), m.GetCondition(xpv2.TypeSynced))
		}
	}
	for _, o := range operations {
		paused, planned := o.Status.GetCondition(v1alpha1.TypePaused), o.Status.GetCondition(v1alpha1.TypePlanned)
		paused.Message, planned.Message = withCancelCommand(paused.Message, o.GetName()), withCancelCommand(planned.Message, o.GetName())
		switch {
		case o.Status.FinishedAt != nil:
		case paused.Reason == reasons.StepFailed:
			paused.Status = corev1.ConditionFalse
			add(v1alpha1.TalosOperationKind, o.GetName(), paused)
		default:
			add(v1alpha1.TalosOperationKind, o.GetName(), planned)
		}
	}
	return found
}
