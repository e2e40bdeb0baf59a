package webhook

import (
	"testing"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

func newOperation(namespace, name string, machines ...string) *v1alpha1.TalosOperation {
	return &v1alpha1.TalosOperation{
		Namespace: namespace, Name: name,
		Spec: v1alpha1.TalosOperationSpec{
			Kind: v1alpha1.OperationReboot, ClusterRef: v1alpha1.ClusterReference{Name: "prod"},
			Targets: v1alpha1.OperationTargets{Machines: machines},
		},
	}
}

// TestOperations: what can never begin is refused at once, and so is a second one beside another. What was asked for does not change.
func TestOperations(t *testing.T) {
	ns := newNamespace(t)
	create(t, newCluster(ns, "prod", 3), newMachine(ns, "cp-1"), newMachine(ns, "cp-2"), newMachine(ns, "cp-3"))

	expectRefusal(
		t,
		api.Create(t.Context(), newOperation(ns, "weekly", "cp-9")),
		reasons.NoTargets,
		"no machine named cp-9",
		"Create a new operation",
	)
	both := newOperation(ns, "both", "cp-1")
	both.Spec.Targets.Role = v1alpha1.RoleWorker
	expectRefusal(t, api.Create(t.Context(), both), "set exactly one of machines, role and selector")

	weekly := newOperation(ns, "weekly", "cp-1", "cp-2")
	expectAdmitted(t, api.Create(t.Context(), weekly))
	expectRefusal(t, api.Create(t.Context(), newOperation(ns, "other", "cp-3")),
		reasons.OperationUnfinished, "TalosOperation weekly (Reboot) is not finished (phase Pending)", "set its spec.cancel to true")

	changed := weekly.DeepCopy()
	changed.Spec.Targets.Machines = []string{"cp-3"}
	expectRefusal(t, api.Update(t.Context(), changed), "cannot be changed: create another operation")
	weekly.Spec.Paused = true
	expectAdmitted(t, api.Update(t.Context(), weekly))
	weekly.Spec.Cancel = true
	expectAdmitted(t, api.Update(t.Context(), weekly))
	weekly.Spec.Cancel = false
	expectRefusal(t, api.Update(t.Context(), weekly), "cancel cannot be unset")
}

// TestDeferredOperationDoesNotBlockControlPlaneRemoval: a fourth control plane was approved, and an operation waits because of that. It holds nothing,
// so the fourth can be removed. One that waits for anything else keeps its cluster as it is.
func TestDeferredOperationDoesNotBlockControlPlaneRemoval(t *testing.T) {
	ns := newNamespace(t)
	fourth := newMachine(ns, "cp-4", allowed)
	create(t, newCluster(ns, "prod", 3), newMachine(ns, "cp-1"), newMachine(ns, "cp-2"), newMachine(ns, "cp-3"), fourth)
	weekly := newOperation(ns, "weekly", "cp-1")
	expectAdmitted(t, api.Create(t.Context(), weekly))

	weekly.Status.Phase = v1alpha1.OperationPaused
	setDeferred := func(isDeferred bool) {
		t.Helper()
		weekly.Status.Deferred = isDeferred
		if err := api.Status().Update(t.Context(), weekly); err != nil {
			t.Fatal(err)
		}
	}
	setDeferred(false)
	expectRefusal(t, api.Delete(t.Context(), fourth), reasons.OperationUnfinished, "weekly (Reboot) is not finished (phase Paused)")
	setDeferred(true)
	expectAdmitted(t, api.Delete(t.Context(), fourth))
}
