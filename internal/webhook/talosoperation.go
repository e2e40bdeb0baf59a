package webhook

import (
	"context"
	"fmt"

	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/webhook/admission"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/operation"
	"github.com/maesh/provider-ichor/internal/spec"
	"github.com/maesh/provider-ichor/internal/survey"
)

type operationValidator struct {
	reader client.Reader
	survey objectSurveyor
}

// ValidateCreate refuses an operation that could not begin for a reason that does not go away by itself. What waits for an odd number of
// control planes is let through with a warning: it holds nothing meanwhile.
func (v *operationValidator) ValidateCreate(ctx context.Context, op *v1alpha1.TalosOperation) (admission.Warnings, error) {
	if !op.Spec.Kind.Disturbs() || len(spec.Steps[op.Spec.Kind]) == 0 {
		return nil, nil // What stands in the way of what is for the whole cluster no object can tell.
	}
	cluster := types.NamespacedName{Namespace: op.GetNamespace(), Name: op.Spec.ClusterRef.Name}
	f, err := v.survey.Objects(ctx, cluster)
	if err != nil {
		return nil, fmt.Errorf("cannot tell whether TalosOperation %q may begin: %w", op.GetName(), err)
	}
	others, err := survey.Operations(ctx, v.reader, cluster, nil)
	if err != nil {
		return nil, err
	}
	machines := &v1alpha1.TalosMachineList{}
	if err := v.reader.List(ctx, machines, client.InNamespace(op.GetNamespace())); err != nil {
		return nil, fmt.Errorf("cannot list the TalosMachines of namespace %q: %w", op.GetNamespace(), err)
	}
	targets, missing, err := spec.Targets(op, machines.Items)
	if err != nil {
		return nil, err
	}
	if err := checkRecordSize(targets); err != nil {
		return nil, err
	}
	asked := operation.Operation{Missing: missing, Down: spec.Steps[op.Spec.Kind]}
	for _, m := range targets {
		asked.Targets = append(asked.Targets, facts.MachineID(m.GetUID()))
	}
	r := operation.CheckObjects(f, asked, others)
	if r != nil && r.Reason == reasons.ClusterTransitioning {
		return admission.Warnings{r.Error()}, nil
	}
	if r != nil {
		return nil, refusal(r)
	}
	return nil, nil
}

const (
	// maxRecordSize leaves 16 KiB of the 256 KiB that Kubernetes allows for the annotations of an object.
	maxRecordSize = 240 << 10
	// turnSize is the size of the record of one finished machine, without its name.
	turnSize = 170
)

// checkRecordSize refuses an operation whose progress would not fit into its annotation. It would stop halfway and could keep the lock.
func checkRecordSize(targets []*v1alpha1.TalosMachine) error {
	size := 0
	for i, m := range targets {
		if size += turnSize + len(m.GetName()); size > maxRecordSize {
			return fmt.Errorf("the operation has %d machines, and its record has room for %d (%d KiB). Split it into several operations",
				len(targets), i, maxRecordSize>>10)
		}
	}
	return nil
}

// ValidateUpdate lets everything through: what must not change is for the schema to say.
func (*operationValidator) ValidateUpdate(context.Context, *v1alpha1.TalosOperation, *v1alpha1.TalosOperation) (admission.Warnings, error) {
	return nil, nil
}

// ValidateDelete lets everything through: the object stays until the machine that has its turn is done.
func (*operationValidator) ValidateDelete(context.Context, *v1alpha1.TalosOperation) (admission.Warnings, error) {
	return nil, nil
}
