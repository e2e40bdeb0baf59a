package advice

import (
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// TestDrainSettings checks which workflows complete while a single-replica database blocks the drain.
func TestDrainSettings(t *testing.T) {
	proceed := v1alpha1.MachineDrain{Timeout: &metav1.Duration{Duration: 2 * time.Minute}, AfterTimeout: v1alpha1.DrainProceed}
	skip := func(s v1alpha1.PodSelector) v1alpha1.MachineDrain {
		return v1alpha1.MachineDrain{Skip: &v1alpha1.DrainSkip{Pods: []v1alpha1.PodSelector{s}}}
	}
	reboot := func(w *world) { w.reboots("weekly") }
	afterCordon := func(do func(w *world)) func(w *world) {
		return func(w *world) {
			reboot(w)
			w.await("w-1 is cordoned", func(w *world) bool { return w.Node("w-1").Spec.Unschedulable })
			do(w)
		}
	}
	for name, tc := range map[string]struct {
		drain    v1alpha1.MachineDrain
		start    func(w *world)
		restarts bool
	}{
		"Default":            {start: reboot},
		"Skip":               {drain: skip(v1alpha1.PodSelector{MatchLabels: map[string]string{"app": "db"}}), start: reboot, restarts: true},
		"SkipOtherNamespace": {drain: skip(v1alpha1.PodSelector{Namespace: "other"}), start: reboot},
		"SkipWithoutFields":  {drain: skip(v1alpha1.PodSelector{}), start: reboot},
		"ProceedWithReboot":  {drain: proceed, start: reboot, restarts: true},
		"ProceedWithRollout": {drain: proceed, start: func(w *world) { w.patch("w-1") }, restarts: true},
		"ProceedWithRemoval": {drain: proceed, start: func(w *world) { w.remove("w-1") }},
		"ProceedWithReset":   {drain: proceed, start: func(w *world) { w.operate("reset", v1alpha1.OperationReset, nil) }},
		"ProceedWithHold": {drain: proceed, start: afterCordon(func(w *world) {
			w.annotate("w-1", v1alpha1.AnnotationHoldPrefix+"storage", "rebuilding")
		})},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t)
			w.grown(1, "cp-1", "w-1")
			w.runDatabase()
			w.editMachine("w-1", func(m *v1alpha1.TalosMachine) { m.Spec.ForProvider.Drain = tc.drain })
			tc.start(w)
			w.wait(20)
			if got := w.box("w-1").Boots > 0; got != tc.restarts {
				t.Errorf("w-1 restarted: %t, want %t\n%s", got, tc.restarts, w.state())
			}
		})
	}
}
