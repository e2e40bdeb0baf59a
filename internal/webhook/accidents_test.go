package webhook

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

func patchAs(t *testing.T, manager string, o client.Object, patch string) error {
	t.Helper()
	return api.Patch(t.Context(), o, client.RawPatch(types.MergePatchType, []byte(patch)), client.FieldOwner(manager))
}

func TestNamespaceDeletion(t *testing.T) {
	ns := &corev1.Namespace{Name: newNamespace(t)}
	expectAdmitted(t, api.Delete(t.Context(), ns, client.DryRunAll))
	create(t, newCluster(ns.Name, "prod", 1))
	expectRefusal(t, api.Delete(t.Context(), ns), `has TalosCluster "prod"`)
}

func TestEditsThatFluxReverts(t *testing.T) {
	ns := newNamespace(t)
	c, m, op := newCluster(ns, "prod", 1), newMachine(ns, "cp-1"), newOperation(ns, "weekly", "cp-1")
	create(t, c, m, op)
	for _, tc := range []struct {
		object client.Object
		patch  string
	}{
		{m, `{"metadata":{"annotations":{"hold.ichor.maesh.dev/storage":"rebuilding"}}}`},
		{m, `{"metadata":{"annotations":{"ichor.maesh.dev/accept-unwiped-disk":"uuid"}}}`},
		{c, `{"spec":{"forProvider":{"rollout":{"paused":"freeze"}}}}`},
		{op, `{"spec":{"paused":true}}`},
		{op, `{"spec":{"confirm":"uid"}}`},
	} {
		expectAdmitted(t, patchAs(t, "kubectl-label", tc.object, `{"metadata":{"labels":{"kustomize.toolkit.fluxcd.io/name":"clusters"}}}`))
		expectRefusal(t, patchAs(t, "kubectl-patch", tc.object, tc.patch), "--field-manager=ichorctl")
		expectAdmitted(t, patchAs(t, "ichorctl", tc.object, tc.patch))
	}
	expectAdmitted(t, patchAs(t, "kubectl-annotate", m, `{"metadata":{"annotations":{"hold.ichor.maesh.dev/storage":null,"note":"a"}}}`))
}

func TestSwappedRotationCannotBeCanceled(t *testing.T) {
	op := newOperation(newNamespace(t), "rotate")
	op.Spec.Kind, op.Spec.Authority = v1alpha1.OperationRotateCA, "Talos"
	expectAdmitted(t, op.SetOperationRecord(v1alpha1.OperationRecord{Replaces: "old", Rotation: v1alpha1.RotationCommitted}))
	create(t, op)
	expectRefusal(t, patchAs(t, "user", op, `{"spec":{"cancel":true}}`), reasons.NotCancelable)
	expectRefusal(t, api.Delete(t.Context(), op), reasons.NotCancelable)
	expectAdmitted(t, patchAs(t, "user", op, `{"spec":{"paused":true}}`))
}

// TestPreparationIsCheckedLikeDeletion checks that an unfinished operation stops the removal of a control plane before its drain.
func TestPreparationIsCheckedLikeDeletion(t *testing.T) {
	ns := newNamespace(t)
	fourth := newMachine(ns, "cp-4", allowed)
	create(t, newCluster(ns, "prod", 3), newMachine(ns, "cp-1"), newMachine(ns, "cp-2"), newMachine(ns, "cp-3"), fourth)
	weekly, prepare := newOperation(ns, "weekly", "cp-1"), `{"metadata":{"annotations":{"ichor.maesh.dev/prepare-removal":"true"}}}`
	expectAdmitted(t, api.Create(t.Context(), weekly))
	expectRefusal(t, patchAs(t, "user", fourth, prepare), reasons.OperationUnfinished)
	expectAdmitted(t, api.Delete(t.Context(), weekly))
	expectAdmitted(t, patchAs(t, "user", fourth, prepare))
}
