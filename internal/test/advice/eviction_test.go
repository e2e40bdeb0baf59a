package advice

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	clienttesting "k8s.io/client-go/testing"
)

// runOperatorPod runs a pod that tolerates every taint on w-1. Each eviction replaces it with a new pod on the same Node.
func (w *world) runOperatorPod() {
	add := func() {
		w.run("w-1", "operator", func(p *corev1.Pod) {
			p.CreationTimestamp = metav1.NewTime(w.clock.Now())
			p.Spec.Tolerations = []corev1.Toleration{{Operator: corev1.TolerationOpExists}}
		})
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
	w := newWorld(t)
	w.grown(1, "cp-1", "w-1")
	w.runOperatorPod()
	w.reboots("weekly")
	w.await("w-1 has rebooted", succeeded("weekly"))
}

// runDatabase runs a single-replica database on w-1, whose operator manages a budget that allows no disruption.
func (w *world) runDatabase() {
	w.run("w-1", "db", func(p *corev1.Pod) { p.OwnerReferences[0].APIVersion = "db.example.org/v1" })
	w.budget = 1
	w.must(w.Kube.Tracker().Create(budgets, &policyv1.PodDisruptionBudget{
		ObjectMeta: metav1.ObjectMeta{Namespace: "default", Name: "db"},
		Spec:       policyv1.PodDisruptionBudgetSpec{Selector: &metav1.LabelSelector{MatchLabels: map[string]string{"app": "db"}}},
	}, "default"))
}

var evictionStories = []story{{
	name: "BudgetOfOperator", begin: worker((*world).runDatabase), told: removalOf("w-1"), ends: gone("w-1"),
	ways: []follow{{
		words: "do not edit the budget. Resumes automatically when the operator has another healthy replica",
		do:    func(w *world, _ string) { w.budget = 0 },
	}},
}}
