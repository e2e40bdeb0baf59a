package probe

import (
	"context"

	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// StartOperation creates an operation, and confirms it if it destroys data.
func StartOperation(ctx context.Context, kube client.Writer, op *v1alpha1.TalosOperation) error {
	if err := kube.Create(ctx, op); err != nil || !op.Spec.Kind.Destroys() {
		return err
	}
	return kube.Patch(ctx, op, client.RawPatch(types.MergePatchType, op.ConfirmationPatch()))
}
