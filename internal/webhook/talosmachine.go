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
	"github.com/maesh/provider-ichor/internal/talos/address"
)

// An objectSurveyor reads the objects of the management cluster that say how a cluster is declared.
type objectSurveyor interface {
	Objects(ctx context.Context, cluster types.NamespacedName) (facts.Cluster, error)
	// MachineObject reads the cluster of a machine, and no other machine.
	MachineObject(ctx context.Context, m *v1alpha1.TalosMachine) (facts.Cluster, error)
}

type machineValidator struct {
	judge  *judge
	reader client.Reader
	survey objectSurveyor
	// twins names the other TalosMachines that are the same machine.
	twins func(context.Context, *v1alpha1.TalosMachine) ([]string, error)
}

// ValidateCreate refuses an address that cannot be one, a machine that is declared already, and a configuration that Talos would
// refuse.
func (v *machineValidator) ValidateCreate(ctx context.Context, m *v1alpha1.TalosMachine) (admission.Warnings, error) {
	if err := v.validate(ctx, m); err != nil {
		return nil, err
	}
	return v.configuration(ctx, nil, m)
}

// ValidateUpdate refuses the same as ValidateCreate, and the approval of a duplicate. It admits every change of an approved machine that
// is being deleted, so that a removal can always be corrected.
func (v *machineValidator) ValidateUpdate(ctx context.Context, before, m *v1alpha1.TalosMachine) (admission.Warnings, error) {
	a, b := before.Spec.ForProvider, m.Spec.ForProvider
	if isBeingRemoved(before) {
		return nil, nil
	}
	if a.Address != b.Address || a.UUID != b.UUID || a.Approved != b.Approved {
		corrected := m
		if a.Address != b.Address {
			// What was seen last was seen at the address that is being corrected, perhaps because it was another machine.
			corrected = m.DeepCopy()
			corrected.Status.AtProvider.UUID = ""
		}
		if err := v.validate(ctx, corrected); err != nil {
			return nil, err
		}
	}
	return v.configuration(ctx, before, m)
}

// isBeingRemoved reports whether an approved machine is being deleted. An unapproved machine has no removal to correct, and a finalizer can
// keep it in deletion indefinitely.
func isBeingRemoved(m *v1alpha1.TalosMachine) bool {
	return m.GetDeletionTimestamp() != nil && m.Spec.ForProvider.Approved
}

// ValidateDelete refuses a delete that nobody allowed, and one that would leave too few control planes.
func (v *machineValidator) ValidateDelete(ctx context.Context, m *v1alpha1.TalosMachine) (admission.Warnings, error) {
	if m.GetDeletionTimestamp() != nil || m.LeftAlone() {
		return nil, nil // Nothing changes, or nothing will be touched.
	}
	record, err := m.RemovalRecord()
	if err != nil {
		return nil, err
	}
	if record != nil && record.Completed {
		return nil, nil // The machine was removed already, by the teardown of its cluster.
	}
	if m.ClusterName() == "" {
		// Its selector was never resolved, so it was never a machine of any cluster, and there is none to survey.
		if r := deleteguard.CheckDelete("TalosMachine", m.GetName(), m.GetAnnotations()[v1alpha1.AnnotationAllowDelete] == "true"); r != nil {
			return nil, refusal(r)
		}
		return nil, nil
	}
	cluster := types.NamespacedName{Namespace: m.GetNamespace(), Name: m.ClusterName()}
	f, err := v.objects(ctx, cluster, m)
	if err != nil {
		return nil, fmt.Errorf("cannot tell whether TalosMachine %q may be deleted: %w", m.GetName(), err)
	}
	if r := deleteguard.CheckAdmission(f, facts.MachineID(m.GetUID())); r != nil {
		return nil, refusal(r)
	}
	is, _ := f.Machine(facts.MachineID(m.GetUID()))
	if f.Teardown || !is.IsApprovedControlPlane() {
		return nil, nil
	}
	others, err := survey.Operations(ctx, v.reader, cluster, nil)
	if err != nil {
		return nil, err
	}
	if r := operation.BlocksRemoval(f, is, others); r != nil {
		return nil, refusal(r)
	}
	return nil, nil
}

// objects are what the delete of a machine is judged by. With a worker go no votes, so the others do not matter. To read ten thousand of
// them takes longer than an API server waits for a webhook, and without its answer nobody can delete anything.
func (v *machineValidator) objects(ctx context.Context, cluster types.NamespacedName, m *v1alpha1.TalosMachine) (facts.Cluster, error) {
	if m.Spec.ForProvider.Role == v1alpha1.RoleWorker {
		return v.survey.MachineObject(ctx, m)
	}
	return v.survey.Objects(ctx, cluster)
}

func (v *machineValidator) validate(ctx context.Context, m *v1alpha1.TalosMachine) error {
	if err := checkAddress(m.Spec.ForProvider.Address); err != nil {
		return err
	}
	others, err := v.twins(ctx, m)
	if err != nil {
		return fmt.Errorf("cannot tell whether TalosMachine %q is declared already: %w", m.GetName(), err)
	}
	if len(others) > 0 {
		return fmt.Errorf("spec.forProvider.address %q or spec.forProvider.uuid %q is already that of TalosMachine %s. "+
			"Correct the wrong one, or remove the other TalosMachine first",
			m.Spec.ForProvider.Address, m.Spec.ForProvider.UUID, strings.Join(others, ", "))
	}
	return nil
}

// checkAddress refuses what cannot be the address of one machine.
func checkAddress(text string) error {
	if _, err := address.Parse(text); err != nil {
		return fmt.Errorf("cannot use spec.forProvider.address %q: %w", text, err)
	}
	return nil
}

// refusal is a refusal as kubectl shows it: with its reason, which people and programs can match.
func refusal(r *guard.Refusal) error { return fmt.Errorf("%s: %w", r.Reason, r) }
