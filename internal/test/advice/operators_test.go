package advice

import (
	"errors"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

const (
	roleLabel, componentLabel = "cnpg.io/instanceRole", "longhorn.io/component"
	instanceManager           = "instance-manager"
)

func (w *world) isCordoned(node string) bool { return w.Node(node).Spec.Unschedulable }

// keepRunning starts a pod again whenever its Node is schedulable.
func (w *world) keepRunning(node, name string, changes ...func(*corev1.Pod)) {
	w.run(node, name, changes...)
	w.controllers = append(w.controllers, func() {
		if w.pod(name) == nil && !w.isCordoned(node) {
			w.run(node, name, changes...)
		}
	})
}

// setBudget creates or deletes a budget that allows no disruption of the pods with a label.
func (w *world) setBudget(name, label, value string, exists bool) {
	if _ = w.Kube.Tracker().Delete(budgets, "default", name); exists { // It may not exist.
		w.must(w.Kube.Tracker().Add(&policyv1.PodDisruptionBudget{
			Namespace: "default", Name: name,
			Spec: policyv1.PodDisruptionBudgetSpec{Selector: &metav1.LabelSelector{MatchLabels: map[string]string{label: value}}},
		}))
	}
}

func labeled(label, value string) func(*corev1.Pod) {
	return func(p *corev1.Pod) {
		p.Labels[label], p.OwnerReferences[0].APIVersion = value, "operator.example.org/v1"
	}
}

// runCloudNativePG runs a primary whose budget never allows an eviction. After w.repair has added a replica, the operator switches over
// when the Node is cordoned.
func (w *world) runCloudNativePG(node string) {
	hasReplica := false
	w.repair = func() { hasReplica = true }
	w.run(node, "pg-"+node, labeled(roleLabel, "primary"))
	w.setBudget("pg-primary", roleLabel, "primary", true)
	w.controllers = append(w.controllers, func() {
		if p := w.pod("pg-" + node); p != nil && hasReplica && w.isCordoned(node) {
			p.Labels[roleLabel] = "replica"
			w.setReady(p, true)
		}
	})
}

// runLonghorn runs an instance manager and the pod "files" with a volume. The budget is deleted only while the Node is cordoned, no volume
// is attached, and the Node does not have the last replica. w.repair adds a replica.
func (w *world) runLonghorn(node string, hasLastReplica bool) {
	w.repair = func() { hasLastReplica = false }
	w.keepRunning(node, instanceManager, labeled(componentLabel, instanceManager))
	w.keepRunning(node, "files", mounting("files"))
	source := corev1.PersistentVolumeSource{CSI: &corev1.CSIPersistentVolumeSource{Driver: "driver.longhorn.io"}}
	w.must(errors.Join(
		w.Kube.Tracker().Add(&corev1.PersistentVolume{
			Name: "files", Spec: corev1.PersistentVolumeSpec{PersistentVolumeSource: source},
		}),
		w.Kube.Tracker().Add(&corev1.PersistentVolumeClaim{
			Namespace: "default", Name: "files", Spec: corev1.PersistentVolumeClaimSpec{VolumeName: "files"},
		})))
	w.controllers = append(w.controllers, func() {
		w.setBudget(instanceManager, componentLabel, instanceManager, !w.isCordoned(node) || w.pod("files") != nil || hasLastReplica)
	})
	w.turn()
}

// runRook runs an OSD. Its budget lets the first OSD go, and Ceph is then unhealthy until that pod runs again.
func (w *world) runRook(node string) {
	w.keepRunning(node, "osd")
	w.requireHealthyStorage()
	w.controllers = append(w.controllers, func() { w.setStorage(map[bool]string{true: "complete", false: "degraded"}[w.pod("osd") != nil]) })
	w.turn()
}

func (w *world) setDrain(machine string, d v1alpha1.MachineDrain) {
	w.editMachine(machine, func(m *v1alpha1.TalosMachine) { m.Spec.ForProvider.Drain = d })
}

func skipping(apps ...string) (d v1alpha1.MachineDrain) {
	d.Skip = &v1alpha1.DrainSkip{}
	for _, app := range apps {
		d.Skip.Pods = append(d.Skip.Pods, v1alpha1.PodSelector{MatchLabels: map[string]string{"app": app}})
	}
	return d
}

var shortDrain = &metav1.Duration{Duration: time.Minute}

// blockRollout changes w-1 while an operator blocks its drain.
func blockRollout(run func(w *world)) func(w *world) {
	return patching("w-1", func(w *world) {
		w.setDrain("w-1", v1alpha1.MachineDrain{Timeout: shortDrain})
		w.keepRunning("w-1", "web", mounting("other-storage"))
		run(w)
	}, "cp-1", "w-1")
}

// isChangedOnce reports whether w-1 has its change, and the retries have not evicted the unrelated pod.
func isChangedOnce(w *world) bool { return applied("w-1")(w) && w.evictions["web"] == 2 }

const whenEvictable = "Resumes automatically when those pods can be evicted"

var operatorStories = []story{
	{
		name: "SingleInstance", begin: func(w *world) { blockRollout(func(w *world) { w.runCloudNativePG("w-1") })(w); w.wait(30) },
		told: configOf("w-1"), ends: isChangedOnce, ways: []follow{{words: "default/pg-w-1. " + whenEvictable, do: repairAPI}},
	},
	{
		name: "LastReplica", begin: func(w *world) { blockRollout(func(w *world) { w.runLonghorn("w-1", true) })(w); w.wait(30) },
		told: configOf("w-1"), ends: isChangedOnce, ways: []follow{{words: instanceManager + ". " + whenEvictable, do: repairAPI}},
	},
	{
		name: "SkippedPodHasVolume",
		begin: func(w *world) {
			w.grown(1, "cp-1", "w-1")
			w.runLonghorn("w-1", false)
			w.setDrain("w-1", skipping("files"))
			w.reboots("weekly")
		},
		told: saidBy("weekly"), ends: succeeded("weekly"),
		ways: []follow{
			{
				words: "pod default/files has one and is not evicted. Add the instance manager to drain.skip.pods, so that the volume stops with the machine",
				do:    func(w *world, _ string) { w.setDrain("w-1", skipping("files", instanceManager)) },
			},
		},
	},
	{
		name: "TwoBudgets",
		begin: func(w *world) {
			w.grown(1, "cp-1", "w-1")
			w.runCloudNativePG("w-1")
			w.setBudget("second", roleLabel, "primary", true)
			w.reboots("weekly")
		},
		told: saidBy("weekly"), ends: succeeded("weekly"),
		ways: []follow{{words: "Kubernetes evicts no pod with two budgets: delete one of them", do: func(w *world, _ string) {
			w.setBudget("second", "", "", false)
			w.repair()
		}}},
	},
}

// TestPostponedDrainsBackOff blocks two workers for half an hour. Without a delay, each would be cordoned about eight times.
func TestPostponedDrainsBackOff(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.grown(1, "cp-1", "w-1", "w-2")
	for _, name := range []string{"w-1", "w-2"} {
		w.setDrain(name, v1alpha1.MachineDrain{Timeout: shortDrain})
		w.runCloudNativePG(name)
		w.keepRunning(name, "web-"+name)
		w.patch(name)
	}
	w.wait(120)
	for _, name := range []string{"w-1", "w-2"} {
		if r, _ := w.machine(name).ChangeRecord(); r.Postponements < 3 || r.Postponements > 5 || w.evictions["web-"+name] != 1 {
			t.Errorf("%s was drained %d times, and its other pod was evicted %d times", name, r.Postponements, w.evictions["web-"+name])
		}
	}
}

// TestProceedIgnoresCheckThatDrainBreaks has a single database instance beside an OSD.
func TestProceedIgnoresCheckThatDrainBreaks(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	blockRollout(func(w *world) {
		w.setDrain("w-1", v1alpha1.MachineDrain{Timeout: shortDrain, AfterTimeout: v1alpha1.DrainProceed})
		w.runRook("w-1")
		w.runCloudNativePG("w-1")
	})(w)
	w.await("w-1 is changed", func(w *world) bool { return w.evictions["osd"] == 1 && applied("w-1")(w) })
}
