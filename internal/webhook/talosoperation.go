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

// ValidateCreate rejects an operation that cannot start for a permanent reason. An operation that must wait for an odd control plane
// count is admitted with a warning, because it holds no lock while it waits.
func (v *operationValidator) ValidateCreate(ctx context.Context, op *v1alpha1.TalosOperation) (admission.Warnings, error) {
	if !op.Spec.Kind.Disturbs() || len(spec.Steps[op.Spec.Kind]) == 0 {
		return nil, nil // API objects alone cannot show whether a cluster-wide operation is blocked.
	}
	cluster := types.NamespacedName{Namespace: op.GetNamespace(), Name: op.Spec.ClusterRef.Name}
	f, err := v.survey.Objects(ctx, cluster)
	if err != nil {
		return nil, fmt.Errorf("cannot determine whether TalosOperation %q may start: %w", op.GetName(), err)
	}
	others, err := survey.Operations(ctx, v.reader, cluster, nil)
	if err != nil {
		return nil, err
	}
	machines := &v1alpha1.TalosMachineList{}
	if err := v.reader.List(ctx, machines, client.InNamespace(op.GetNamespace())); err != nil {
		return nil, fmt.Errorf("cannot list TalosMachines in namespace %q: %w", op.GetNamespace(), err)
	}
	targets, missing, err := spec.Targets(op, machines.Items)
	if err != nil {
		return nil, err
	}
	if err := checkRecordSize(op.Spec.Kind, targets); err != nil {
		return nil, err
	}
	requested := operation.Operation{Missing: missing, Down: spec.Steps[op.Spec.Kind]}
	for _, m := range targets {
		requested.Targets = append(requested.Targets, facts.MachineID(m.GetUID()))
	}
	r := operation.CheckObjects(f, requested, others)
	if r != nil && r.Reason == reasons.ClusterTransitioning {
		return admission.Warnings{r.Error()}, nil
	}
	return nil, refusalError(r)
}

const (
	// maxRecordSize leaves 16 KiB of the 256 KiB that Kubernetes allows for the annotations of an object.
	maxRecordSize = 240 << 10
	// entrySize is the size of the record of one finished machine, without its name. Kinds other than Reboot can add targetSize.
	entrySize, targetSize = 170, 80
)

// checkRecordSize rejects an operation whose progress would not fit into its annotation. It would stop halfway and could keep the lock.
func checkRecordSize(kind v1alpha1.OperationKind, targets []*v1alpha1.TalosMachine) error {
	size, each := 0, entrySize
	if kind != v1alpha1.OperationReboot {
		each += targetSize
	}
	for i, m := range targets {
		if size += each + len(m.GetName()); size > maxRecordSize {
			return fmt.Errorf("the operation targets %d machines, but its progress record can only hold %d (%d KiB). Split it into several "+
				"operations",
				len(targets), i, maxRecordSize>>10)
		}
	}
	return nil
}

// ValidateUpdate rejects a cancellation that would have no effect. The CRD schema enforces the immutable fields.
func (*operationValidator) ValidateUpdate(_ context.Context, before, op *v1alpha1.TalosOperation) (admission.Warnings, error) {
	if op.Spec.Cancel && !before.Spec.Cancel && before.IsRotationCommitted() {
		return nil, refusalError(operation.RefuseCancel(op.GetName()))
	}
	return nil, nil
}

// ValidateDelete rejects a deletion that would not end the operation. Otherwise the object remains until the current machine has finished.
func (*operationValidator) ValidateDelete(_ context.Context, op *v1alpha1.TalosOperation) (admission.Warnings, error) {
	if op.GetDeletionTimestamp() == nil && op.IsRotationCommitted() {
		return nil, refusalError(operation.RefuseCancel(op.GetName()))
	}
	return nil, nil
}
