package talosmachine

import (
	"fmt"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/connect"
)

// checkDropIsRecorded returns an error for a control plane while the PKI is in phase Drop of a Kubernetes CA rotation and the TalosCluster
// does not show that phase yet. The configuration is rendered from the PKI, but the rollout order follows the TalosCluster, so the control
// plane would otherwise overtake the workers.
func (e *external) checkDropIsRecorded(mg *v1alpha1.TalosMachine) error {
	b := e.clients.Bundle()
	if b == nil || mg.Spec.ForProvider.Role != v1alpha1.RoleControlPlane || b.Rotation().Label() != connect.KubernetesDrop ||
		e.cluster.GetAnnotations()[v1alpha1.AnnotationRotation] == connect.KubernetesDrop {
		return nil
	}
	return fmt.Errorf("cannot drop the old Kubernetes CA on %q: the RotateCA operation has not recorded phase Drop on TalosCluster %q yet",
		mg.GetName(), e.cluster.GetName())
}
