package v1alpha1

import (
	"slices"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
)

// TearingDown reports whether the cluster is being torn down: its object is being deleted, it has AnnotationAllowDelete, and its
// management policies allow deletion. The quorum guards are skipped only in this state. A self-managed cluster is never torn down.
func (c *TalosCluster) TearingDown() bool {
	return c.GetDeletionTimestamp() != nil && c.GetAnnotations()[AnnotationAllowDelete] == "true" &&
		allowsDelete(c.GetManagementPolicies()) && !c.Status.AtProvider.SelfManaged
}

// MayDelete reports whether the management policies allow a teardown when the TalosCluster is deleted.
func (c *TalosCluster) MayDelete() bool { return allowsDelete(c.GetManagementPolicies()) }

// LeftAlone reports whether the management policies orphan the machine. An orphaned machine is not reset when its object is deleted or
// its cluster is torn down.
func (m *TalosMachine) LeftAlone() bool { return !allowsDelete(m.GetManagementPolicies()) }

// CanPrepareRemoval reports whether the machine has a removal that can start before the deletion of its object.
func (m *TalosMachine) CanPrepareRemoval() bool {
	p := m.GetManagementPolicies() // The API server defaults missing policies to all actions.
	return m.Spec.ForProvider.Approved && (p == nil || slices.Contains(p, xpv2.ManagementActionAll) ||
		(allowsDelete(p) && slices.Contains(p, xpv2.ManagementActionUpdate)))
}

// IsPreparingRemoval reports whether AnnotationPrepareRemoval has an effect.
func (m *TalosMachine) IsPreparingRemoval() bool {
	notes := m.GetAnnotations()
	return notes[AnnotationPrepareRemoval] == "true" && notes[AnnotationAllowDelete] == "true" && m.GetDeletionTimestamp() == nil &&
		m.CanPrepareRemoval()
}

// IsLeaving reports whether the object is being deleted, or the removal of its machine is being prepared.
func (m *TalosMachine) IsLeaving() bool {
	return m.GetDeletionTimestamp() != nil || m.IsPreparingRemoval()
}

// allowsDelete reports whether the policies include deletion. In Crossplane, an empty list pauses the resource.
func allowsDelete(p xpv2.ManagementPolicies) bool {
	return slices.Contains(p, xpv2.ManagementActionAll) || slices.Contains(p, xpv2.ManagementActionDelete)
}
