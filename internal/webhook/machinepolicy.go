package webhook

import (
	"context"
	"fmt"

	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/webhook/admission"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/machinepolicy"
	"github.com/maesh/provider-ichor/internal/identify"
	"github.com/maesh/provider-ichor/internal/survey"
)

// policyValidator rejects machines that violate a machine policy, before any other check. A machine that predates the policy can still be
// edited, because the controller does not act on it.
type policyValidator struct {
	admission.Validator[*v1alpha1.TalosMachine]

	reader client.Reader
}

// ValidateCreate rejects a machine that violates a machine policy.
func (v *policyValidator) ValidateCreate(ctx context.Context, m *v1alpha1.TalosMachine) (admission.Warnings, error) {
	if err := v.check(ctx, m); err != nil {
		return nil, err
	}
	return v.Validator.ValidateCreate(ctx, m)
}

// ValidateUpdate rejects a change of an address or a pin that violates a machine policy.
func (v *policyValidator) ValidateUpdate(ctx context.Context, before, m *v1alpha1.TalosMachine) (admission.Warnings, error) {
	if identify.Of(before.Spec.ForProvider) != identify.Of(m.Spec.ForProvider) {
		if err := v.check(ctx, m); err != nil {
			return nil, err
		}
	}
	return v.Validator.ValidateUpdate(ctx, before, m)
}

func (v *policyValidator) check(ctx context.Context, m *v1alpha1.TalosMachine) error {
	policies, declared, err := survey.PolicyInputs(ctx, v.reader, m)
	if err != nil {
		return err
	}
	if violation := machinepolicy.Check(policies, declared); violation != nil {
		return fmt.Errorf("%s: %w", reasons.MachineNotAllowed, violation)
	}
	return nil
}
