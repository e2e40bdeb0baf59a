package webhook

import (
	"context"
	"fmt"
	"strings"

	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/webhook/admission"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/deleteguard"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/guard"
	"github.com/maesh/provider-ichor/internal/decide/operation"
	"github.com/maesh/provider-ichor/internal/survey"
	"github.com/maesh/provider-ichor/internal/validation"
)

// An objectSurveyor reads the desired state of a cluster from the management cluster.
type objectSurveyor interface {
	Objects(ctx context.Context, cluster types.NamespacedName) (facts.Cluster, error)
	// MachineObject reads the cluster of a machine without reading the other machines.
	MachineObject(ctx context.Context, m *v1alpha1.TalosMachine) (facts.Cluster, error)
}

type machineValidator struct {
	configs *validation.Validator
	reader  client.Reader
	survey  objectSurveyor
	// cache lists the TalosMachines of a cluster. If it is nil, reader does.
	cache *survey.Indexed
	// findDuplicates returns the names of other TalosMachines that refer to the same machine.
	findDuplicates func(context.Context, *v1alpha1.TalosMachine) ([]string, error)
}

// ValidateCreate rejects an invalid address, a duplicate machine, and a configuration that Talos would reject.
func (v *machineValidator) ValidateCreate(ctx context.Context, m *v1alpha1.TalosMachine) (admission.Warnings, error) {
	if err := v.validate(ctx, m); err != nil {
		return nil, err
	}
	return v.validateConfig(ctx, nil, m)
}

// ValidateUpdate runs the same checks as ValidateCreate, and rejects the approval of a duplicate. It does not validate the
// configuration of an approved machine that is being deleted, because that must not block its removal. The preparation of a removal is
// checked like a deletion.
func (v *machineValidator) ValidateUpdate(ctx context.Context, before, m *v1alpha1.TalosMachine) (admission.Warnings, error) {
	a, b := before.Spec.ForProvider, m.Spec.ForProvider
	hasMoved := a.Site != b.Site || a.Address != b.Address || a.MaintenanceAddress != b.MaintenanceAddress
	if hasMoved || a.UUID != b.UUID || a.HardwareAddress != b.HardwareAddress || a.Approved != b.Approved {
		corrected := m
		if hasMoved {
			// The UUID in the status was observed at the old address, which may belong to a different machine.
			corrected = m.DeepCopy()
			corrected.Status.AtProvider.UUID = ""
		}
		if err := v.validate(ctx, corrected); err != nil {
			return nil, err
		}
	}
	if isBeingRemoved(before) {
		return nil, nil
	}
	if m.IsPreparingRemoval() && !before.IsPreparingRemoval() && m.IsApprovedControlPlane(m.ClusterName()) {
		if _, err := v.ValidateDelete(ctx, m); err != nil {
			return nil, err
		}
	}
	return v.validateConfig(ctx, before, m)
}

// isBeingRemoved reports whether an approved machine is being deleted. An unapproved machine has no removal to correct, and a finalizer can
// keep it in deletion indefinitely.
func isBeingRemoved(m *v1alpha1.TalosMachine) bool {
	return m.GetDeletionTimestamp() != nil && m.Spec.ForProvider.Approved
}

// ValidateDelete rejects a deletion that was not explicitly allowed or that would leave too few control planes.
func (v *machineValidator) ValidateDelete(ctx context.Context, m *v1alpha1.TalosMachine) (admission.Warnings, error) {
	if m.GetDeletionTimestamp() != nil || m.LeftAlone() {
		return nil, nil // The deletion is already in progress, or it does not affect the machine.
	}
	record, err := m.RemovalRecord()
	if err != nil {
		return nil, err
	}
	if record != nil && record.Completed {
		return nil, nil // The cluster teardown has already removed the machine.
	}
	if m.ClusterName() == "" {
		// The cluster selector was never resolved, so there is no cluster to survey.
		allowed := m.GetAnnotations()[v1alpha1.AnnotationAllowDelete] == "true"
		return nil, refusalError(deleteguard.CheckDelete("TalosMachine", m.GetName(), allowed))
	}
	cluster := m.ClusterKey()
	f, err := v.readDeleteFacts(ctx, cluster, m)
	if err != nil {
		return nil, fmt.Errorf("cannot determine whether TalosMachine %q may be deleted: %w", m.GetName(), err)
	}
	if r := deleteguard.CheckAdmission(f, facts.MachineID(m.GetUID())); r != nil {
		return nil, refusalError(r)
	}
	target, _ := f.Machine(facts.MachineID(m.GetUID()))
	if f.Teardown || !target.IsApprovedControlPlane() || (record != nil && m.IsPreparingRemoval()) {
		return nil, nil // An operation that was created during the preparation waits for the lock of this removal.
	}
	others, err := survey.Operations(ctx, v.reader, cluster, nil)
	if err != nil {
		return nil, err
	}
	return nil, refusalError(operation.BlocksRemoval(f, target, others))
}

// readDeleteFacts reads the facts that are needed to validate a deletion. A worker does not affect quorum, so the other machines are not
// read. Reading thousands of machines could exceed the webhook timeout and block all deletions.
func (v *machineValidator) readDeleteFacts(
	ctx context.Context,
	cluster types.NamespacedName,
	m *v1alpha1.TalosMachine,
) (facts.Cluster, error) {
	if m.Spec.ForProvider.Role == v1alpha1.RoleWorker {
		return v.survey.MachineObject(ctx, m)
	}
	return v.survey.Objects(ctx, cluster)
}

func (v *machineValidator) validate(ctx context.Context, m *v1alpha1.TalosMachine) error {
	if err := validation.CheckAddresses(m.Spec.ForProvider); err != nil {
		return err
	}
	others, err := v.findDuplicates(ctx, m)
	if err != nil {
		return fmt.Errorf("cannot check TalosMachine %q for duplicates: %w", m.GetName(), err)
	}
	if len(others) > 0 {
		return fmt.Errorf("spec.forProvider.address %q or spec.forProvider.uuid %q is already used by TalosMachine %s. Correct the "+
			"wrong value, or remove the other TalosMachine first. If different machines have the same UUID, set spec.forProvider.hardwareAddress",
			m.Spec.ForProvider.Address, m.Spec.ForProvider.UUID, strings.Join(others, ", "))
	}
	return nil
}

// refusalError prefixes a refusal with its reason, so that users and scripts can match the reason in kubectl output.
func refusalError(r *guard.Refusal) error {
	if r == nil {
		return nil
	}
	return fmt.Errorf("%s: %w", r.Reason, r)
}
