package advice

import (
	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// setPaused adds or removes the Crossplane pause annotation.
func (w *world) setPaused(o client.Object, isPaused bool) {
	w.t.Helper()
	edit(w, o, func(o client.Object) {
		if meta.RemoveAnnotations(o, meta.AnnotationKeyReconciliationPaused); isPaused {
			meta.AddAnnotations(o, map[string]string{meta.AnnotationKeyReconciliationPaused: "true"})
		}
	})
}

func (w *world) setPolicies(name string, policies ...xpv2.ManagementAction) {
	w.editMachine(name, func(m *v1alpha1.TalosMachine) { m.SetManagementPolicies(policies) })
}

// wait runs the controllers for a number of reconciles.
func (w *world) wait(reconciles int) {
	for range reconciles {
		w.turn()
	}
}

// expectUntouched runs the controllers for three minutes, and fails if a machine restarts or its Node is cordoned.
func (w *world) expectUntouched(name string) {
	w.t.Helper()
	boots := w.box(name).Boots
	for range 12 {
		w.turn()
		if b := w.box(name); b.Boots != boots || b.Stage != running || w.Node(b.Hostname()).Spec.Unschedulable {
			w.t.Fatalf("%s was disrupted:\n%s", name, w.state())
		}
	}
}

// requireHealthyStorage adds a rollout check that passes after setStorage("complete").
func (w *world) requireHealthyStorage() {
	w.editCluster(func(c *v1alpha1.TalosCluster) {
		c.Spec.ForProvider.Rollout.Checks = []v1alpha1.RolloutCheck{{
			APIVersion: "v1", Kind: "ConfigMap", Namespace: "storage", Name: "health", Expression: "object.data.replicas == 'complete'",
		}}
	})
}

func (w *world) setStorage(state string) {
	_ = w.objects.Tracker().Delete(corev1.SchemeGroupVersion.WithResource("configmaps"), "storage", "health") // It may not exist yet.
	w.must(w.objects.Tracker().Add(&unstructured.Unstructured{Object: map[string]any{
		"apiVersion": "v1", "kind": "ConfigMap", "metadata": map[string]any{"namespace": "storage", "name": "health"},
		"data": map[string]any{"replicas": state},
	}}))
}

var checkRemediations = []follow{
	{words: "Resumes automatically when the check passes", do: func(w *world, _ string) { w.setStorage("complete") }},
	{words: "remove the check", do: func(w *world, _ string) {
		w.editCluster(func(c *v1alpha1.TalosCluster) { c.Spec.ForProvider.Rollout.Checks = nil })
	}},
}

const removePause = "Remove its crossplane.io/paused annotation"

// policyStories cover management policies, the pause annotation and rollout checks.
var policyStories = []story{
	{
		name: "ResetOfObserveOnlyMachine",
		begin: func(w *world) {
			w.grown(1, "cp-1", "w-1")
			w.setPolicies("w-1", xpv2.ManagementActionObserve)
			w.operate("reset", v1alpha1.OperationReset, nil)
		},
		told: refusal, ends: succeeded("reset"),
		ways: []follow{{words: "Add Update and Delete to its spec.managementPolicies", do: func(w *world, _ string) {
			w.setPolicies("w-1", xpv2.ManagementActionObserve, xpv2.ManagementActionUpdate, xpv2.ManagementActionDelete)
			w.operate("reset", v1alpha1.OperationReset, nil)
		}}},
	},
	{
		name: "MachinePausedDuringReset",
		begin: func(w *world) {
			w.grown(1, "cp-1", "w-1")
			w.operate("reset", v1alpha1.OperationReset, nil)
			w.await("w-1 is cordoned", func(w *world) bool { return w.Node("w-1").Spec.Unschedulable })
			w.setPaused(w.machine("w-1"), true)
			w.wait(2)
			w.expectUntouched("w-1")
		},
		told: saidBy("reset"), ends: succeeded("reset"),
		ways: []follow{{words: removePause, do: func(w *world, _ string) { w.setPaused(w.machine("w-1"), false) }}},
	},
	{
		name: "ClusterPaused",
		begin: func(w *world) {
			w.grown(1, "cp-1", "w-1")
			w.setPaused(w.cluster(), true)
			w.reboots("weekly")
			w.expectUntouched("w-1")
		},
		told: saidBy("weekly"), ends: succeeded("weekly"),
		ways: []follow{{words: removePause, do: func(w *world, _ string) { w.setPaused(w.cluster(), false) }}},
	},
	{
		name: "OperationPausedByAnnotation",
		begin: func(w *world) {
			w.grown(1, "cp-1", "w-1")
			w.reboots("weekly")
			w.setPaused(w.operation("weekly"), true)
			w.expectUntouched("w-1")
		},
		told: saidBy("weekly"), ends: succeeded("weekly"),
		ways: []follow{{words: removePause + " to resume", do: func(w *world, _ string) { w.setPaused(w.operation("weekly"), false) }}},
	},
	{
		name: "RebootWhileStorageRebuilds",
		begin: func(w *world) {
			w.grown(1, "cp-1", "w-1", "w-2")
			w.requireHealthyStorage()
			w.setStorage("complete")
			w.operate("weekly", v1alpha1.OperationReboot, func(s *v1alpha1.TalosOperationSpec) { s.Targets.Machines = []string{"w-1", "w-2"} })
			w.await("w-1 has rebooted", func(w *world) bool { return w.box("w-1").Boots > 0 })
			w.setStorage("degraded")
			w.expectUntouched("w-2")
		},
		told: saidBy("weekly"), ends: succeeded("weekly"), ways: checkRemediations,
	},
	{
		name: "RemovalWhileStorageRebuilds",
		begin: func(w *world) {
			w.grown(1, "cp-1", "w-1")
			w.requireHealthyStorage()
			w.remove("w-1")
			w.expectUntouched("w-1")
		},
		told: removalOf("w-1"), ends: gone("w-1"), ways: checkRemediations,
	},
}
