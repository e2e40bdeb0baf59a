package ratelimit

import (
	"slices"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// isInProgress reports whether an object has work in progress that users or other objects wait for. This includes every holder of a
// cluster lock: an operation, or a machine or cluster that is being created, updated or removed.
func isInProgress(o client.Object) bool {
	if o.GetDeletionTimestamp() != nil {
		return true
	}
	switch o := o.(type) {
	case *v1alpha1.TalosMachine:
		return isMachineInProgress(o)
	case *v1alpha1.TalosCluster:
		return o.GetCondition(xpv2.TypeReady).Status != corev1.ConditionTrue && !isUnreachable(o)
	case *v1alpha1.TalosOperation:
		return o.Status.FinishedAt == nil
	}
	return false
}

// updatingReasons are the ConfigApplied reasons of a machine that is being updated.
var updatingReasons = []xpv2.ConditionReason{reasons.Verifying, reasons.Rebooting, reasons.Upgrading}

// isMachineInProgress reports whether a machine has work in progress. An unreachable machine is not urgent for that reason alone.
func isMachineInProgress(m *v1alpha1.TalosMachine) bool {
	removal, err := m.RemovalRecord()
	if err != nil || removal != nil && !removal.Completed {
		return true
	}
	change, err := m.ChangeRecord()
	if err != nil || change.Phase().IsRunning() {
		return true
	}
	// A machine that has committed its change stays urgent until it releases the lock. The reason is also checked, because thousands of
	// machines may be in the same state while they wait for new Node labels.
	if m.Status.AtProvider.Config.State == v1alpha1.ConfigTrying &&
		slices.Contains(updatingReasons, m.GetCondition(v1alpha1.TypeConfigApplied).Reason) {
		return true
	}
	return m.Spec.ForProvider.Approved && m.GetCondition(xpv2.TypeReady).Status != corev1.ConditionTrue && !isUnreachable(m)
}
