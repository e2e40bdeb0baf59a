package ratelimit

import (
	"slices"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// underway reports whether something is going on with an object that others, or people, wait for. Whatever holds the lock of a cluster is
// among them: a machine that is removed, changed or brought up, a cluster that is, or an operation.
func underway(o client.Object) bool {
	if o.GetDeletionTimestamp() != nil {
		return true
	}
	switch o := o.(type) {
	case *v1alpha1.TalosMachine:
		return machineUnderway(o)
	case *v1alpha1.TalosCluster:
		return o.GetCondition(xpv2.TypeReady).Status != corev1.ConditionTrue
	case *v1alpha1.TalosOperation:
		return o.Status.FinishedAt == nil
	}
	return false
}

// begun are the reasons of a machine that has its turn.
var begun = []xpv2.ConditionReason{reasons.Verifying, reasons.Rebooting, reasons.Upgrading}

// machineUnderway: a machine that merely does not answer is no more urgent than those that do. A whole site of them keeps each pass for as
// long as a connection may take, and would have everybody else wait.
func machineUnderway(m *v1alpha1.TalosMachine) bool {
	removal, err := m.RemovalRecord()
	if err != nil || removal != nil && !removal.Completed {
		return true
	}
	change, err := m.ChangeRecord()
	if err != nil || change.Change != "" && change.Outcome == "" {
		return true
	}
	// Also one that has kept its change, until it gives the lock back. Thousands may wait in the same state for new labels of their Nodes.
	if m.Status.AtProvider.Config.State == v1alpha1.ConfigTrying && slices.Contains(begun, m.GetCondition(v1alpha1.TypeConfigApplied).Reason) {
		return true
	}
	return m.Spec.ForProvider.Approved && m.GetCondition(xpv2.TypeReady).Status != corev1.ConditionTrue &&
		m.GetCondition(v1alpha1.TypeReachable).Status != corev1.ConditionFalse
}
