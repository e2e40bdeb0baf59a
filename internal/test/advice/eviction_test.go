package advice

import (
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	clienttesting "k8s.io/client-go/testing"
)

// runReturningPod runs a pod on w-1. Each eviction replaces it with a new pod on the same Node.
func (w *world) runReturningPod(ignoreCordon func(*corev1.Pod)) {
	add := func() {
		w.run("w-1", "operator", ignoreCordon, func(p *corev1.Pod) { p.CreationTimestamp = metav1.NewTime(w.clock.Now()) })
	}
	add()
	w.turn()
	w.Kube.PrependReactor("create", "pods", func(clienttesting.Action) (bool, runtime.Object, error) {
		w.deletePod("operator")
		add()
		return true, nil, nil
	})
}

func TestDrainIgnoresReturningPod(t *testing.T) {
	for name, ignoreCordon := range map[string]func(*corev1.Pod){
		"Toleration": func(p *corev1.Pod) { p.Spec.Tolerations = []corev1.Toleration{{Operator: corev1.TolerationOpExists}} },
		"NodeName": func(p *corev1.Pod) {
			p.ManagedFields = []metav1.ManagedFieldsEntry{{FieldsV1: metav1.NewFieldsV1(`{"f:spec":{"f:nodeName":{}}}`)}}
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			w.grown(1, "cp-1", "w-1")
			w.runReturningPod(ignoreCordon)
			w.reboots("weekly")
			w.await("w-1 has rebooted", succeeded("weekly"))
			w.remove("w-1")
			w.await("w-1 is removed", gone("w-1"))
		})
	}
}

// runDatabase runs a single-replica database on w-1, whose operator manages a budget that allows no disruption.
func (w *world) runDatabase() {
	w.run("w-1", "db", func(p *corev1.Pod) { p.OwnerReferences[0].APIVersion = "db.example.org/v1" })
	w.budget = 1
	w.must(w.Kube.Tracker().Create(budgets, &policyv1.PodDisruptionBudget{
		Namespace: "default", Name: "db",
		Spec: policyv1.PodDisruptionBudgetSpec{Selector: &metav1.LabelSelector{MatchLabels: map[string]string{"app": "db"}}},
	}, "default"))
}

var evictionStories = []story{{
	name: "BudgetOfOperator", begin: worker((*world).runDatabase), told: removalOf("w-1"), ends: gone("w-1"),
	ways: []follow{{
		words: "do not edit the budget. Resumes automatically when the operator has another healthy replica",
		do:    func(w *world, _ string) { w.budget = 0 },
	}},
}}

// TestRemovalFinishesWithDeadKubelet removes a worker whose Talos API responds. Only its kubelet could end its pods and unmount its volumes.
func TestRemovalFinishesWithDeadKubelet(t *testing.T) {
	w := newWorld(t)
	composing(1, unchanged, "cp-1")(w)
	const node, gracePeriod = cluster + "-w-1", 5 * time.Minute
	w.run(node, "web")
	w.must(w.Kube.Tracker().Add(&storagev1.VolumeAttachment{
		Name: "data", Spec: storagev1.VolumeAttachmentSpec{NodeName: node},
	}))
	w.nodeReady(node, corev1.ConditionUnknown)
	var deadline time.Time
	w.Kube.PrependReactor("create", "pods", func(clienttesting.Action) (bool, runtime.Object, error) {
		deadline = w.clock.Now().Add(gracePeriod)
		w.deletePod("web")
		w.run(node, "web", func(p *corev1.Pod) { p.DeletionTimestamp = &metav1.Time{Time: deadline} })
		return true, nil, nil
	})
	w.removals("w-1")
	w.await("w-1 is reset", func(w *world) bool { return w.box("w-1").Stage != running })
	if deadline.IsZero() || w.clock.Now().Before(deadline) {
		t.Errorf("w-1 was reset at %s, before the grace period of its pod ended at %s", w.clock.Now(), deadline)
	}
	w.await("w-1 and its Node are gone", func(w *world) bool { return gone(node)(w) && w.Node(node) == nil })
}
