package talosmachine

import (
	"context"
	"fmt"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/connect"
	"github.com/maesh/provider-ichor/internal/decide/machinepolicy"
	"github.com/maesh/provider-ichor/internal/identify"
	"github.com/maesh/provider-ichor/internal/survey"
)

// checkMayReceive returns an error unless the machine may receive a configuration, which contains the cluster's keys. The machine must
// match the currently approved spec, and the machine policy must allow it. Both are read uncached, because the cache may lack a corrected
// address, and the object may predate the policy.
func (e *external) checkMayReceive(ctx context.Context, mg *v1alpha1.TalosMachine) error {
	now := &v1alpha1.TalosMachine{}
	if err := e.reader.Get(ctx, client.ObjectKeyFromObject(mg), now); err != nil {
		return fmt.Errorf("cannot get the TalosMachine: %w", err)
	}
	if err := identify.Recipient(now).CheckUnchanged(identify.Recipient(mg)); err != nil {
		return err
	}
	policies, machine, err := survey.PolicyInputs(ctx, e.reader, now)
	if err != nil {
		return err
	}
	if violation := machinepolicy.Check(policies, machine); violation != nil {
		return &conditionError{error: fmt.Errorf("cannot configure the machine: %w", violation), config: reasons.MachineNotAllowed}
	}
	return nil
}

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
