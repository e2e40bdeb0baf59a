package advice

import (
	"slices"
	"strings"
	"testing"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

func ofWorkers(s *v1alpha1.TalosOperationSpec) {
	s.Targets = v1alpha1.OperationTargets{Role: v1alpha1.RoleWorker}
}

func confirmAsTold(w *world, _ string) {
	w.editOperation("weekly", func(s *v1alpha1.TalosOperationSpec) { s.Confirm = string(w.operation("weekly").GetUID()) })
}

func resetWith(confirmation string) func(*world) {
	return func(w *world) {
		w.grown(1, "cp-1", "w-1")
		w.operate("weekly", v1alpha1.OperationReset, func(s *v1alpha1.TalosOperationSpec) { ofWorkers(s); s.Confirm = confirmation })
		w.expectUntouched("w-1")
	}
}

func TestResetSparesLaterMachine(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	resetWith("")(w)
	w.add("w-2")
	w.await("w-2 has joined", ready("w-2"))
	confirmAsTold(w, "")
	w.await("the reset has finished", succeeded("weekly"))
	if got := w.operation("weekly").Status.Plan.Targets; w.box("w-2").Stage != running || !slices.Equal(got, []string{"w-1"}) {
		t.Errorf("got the targets %q:\n%s", got, w.state())
	}
}

// TestOperationsLeaveNoQueueEntry checks that a worker which an operation has stopped does not delay the next one.
func TestOperationsLeaveNoQueueEntry(t *testing.T) {
	for _, kind := range []v1alpha1.OperationKind{v1alpha1.OperationShutdown, v1alpha1.OperationReset} {
		t.Run(string(kind), func(t *testing.T) {
			t.Parallel()
			w := newWorld(t)
			w.grown(1, "cp-1", "w-1", "w-2")
			w.operate("weekly", kind, ofWorkers)
			w.await("the operation has finished", func(w *world) bool {
				if message := saidBy("weekly")(w); strings.Contains(message, "queued") {
					t.Fatal(message)
				}
				w.markStoppedNodes()
				return succeeded("weekly")(w)
			})
		})
	}
}

// markStoppedNodes marks the Nodes of the machines that are off, as Kubernetes does.
func (w *world) markStoppedNodes() {
	for _, b := range w.Machines {
		if b.Down != "" {
			w.losePower(b)
		}
	}
}

// drainForShutdown starts a shutdown of w-1, and waits until its drain is blocked.
func drainForShutdown(w *world) {
	w.grown(1, "cp-1", "w-1")
	w.blockDrain("w-1")
	w.operate("weekly", v1alpha1.OperationShutdown, nil)
	w.await("the drain is blocked", func(w *world) bool { return w.operation("weekly").Status.BlockedDrain != nil })
}

func isShutDown(w *world) bool {
	w.markStoppedNodes()
	return succeeded("weekly")(w) && w.box("w-1").Down != ""
}

func TestShutdownContinuesAfterPowerCut(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	drainForShutdown(w)
	w.reboot("w-1")
	w.wait(8)
	w.deletePod("bare")
	w.await("the machine is off", isShutDown)
}

func TestOperationInDeletedNamespaceUncordons(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	drainForShutdown(w)
	w.terminating = true
	w.must(w.Delete(t.Context(), w.lease()))
	w.kubectlDelete(w.operation("weekly"))
	w.await("the operation is gone", func(w *world) bool { return !w.get(&v1alpha1.TalosOperation{}, "weekly") })
	if w.Node("w-1").Spec.Unschedulable {
		t.Error("the Node is still cordoned")
	}
}

func TestUnconfirmedOperationDelaysNoOther(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	resetWith("")(w)
	w.wait(2)
	w.operate("zz-later", v1alpha1.OperationReboot, func(*v1alpha1.TalosOperationSpec) {})
	w.await("the later operation succeeds", succeeded("zz-later"))
}

func startRotation(w *world) {
	rotating(func(*world) {})(w)
	w.await("the rotation has started", func(w *world) bool { return isRotating(w.operation("authority")) })
}

func powerOnAndRetry(w *world, told string) {
	w.reboot("w-1")
	w.nodeReady("w-1", "True")
	w.await("w-1 is ready", ready("w-1"))
	tryAgain("weekly", func(*box) {})(w, told)
}

var confirmStories = []story{
	{
		name: "NotConfirmed", begin: resetWith(""), told: saidBy("weekly"), ends: succeeded("weekly"),
		ways: []follow{{words: "Review status.plan, and set spec.confirm to", do: confirmAsTold}},
	},
	{
		name: "CreatedAgain", begin: resetWith("earlier"), told: saidBy("weekly"),
		ways: []follow{
			{
				words: "delete it, also from Git", do: func(w *world, _ string) { w.kubectlDelete(w.operation("weekly")) },
				ends: func(w *world) bool { return !w.get(&v1alpha1.TalosOperation{}, "weekly") },
			},
			{words: "Otherwise create it without spec.confirm", ends: succeeded("weekly"), do: func(w *world, told string) {
				w.kubectlDelete(w.operation("weekly"))
				w.operate("weekly", v1alpha1.OperationReset, func(s *v1alpha1.TalosOperationSpec) { s.Confirm = "" })
				confirmAsTold(w, told)
			}},
		},
	},
	{
		name: "ShutdownUnconfirmed", told: saidBy("weekly"), ends: isShutDown,
		begin: func(w *world) {
			drainForShutdown(w)
			w.losePower(w.box("w-1"))
			w.deletePod("bare")
		},
		ways: []follow{{words: "so it may still be running. Check its console", do: powerOnAndRetry}},
	},
	{
		name: "StartedAfterShutdown", told: saidBy("weekly"), ends: isShutDown,
		begin: func(w *world) {
			w.grown(1, "cp-1", "w-1")
			w.operate("weekly", v1alpha1.OperationShutdown, nil)
			w.await("w-1 is off", func(w *world) bool { return w.box("w-1").Down != "" })
			w.reboot("w-1")
		},
		ways: []follow{{words: "Check the power settings of the machine", do: tryAgain("weekly", func(*box) {})}},
	},
	{
		name: "RotationNotCancelable", told: refusal, ends: succeeded("weekly"),
		begin: func(w *world) {
			startRotation(w)
			w.await("phase Swap has started", func(w *world) bool { return w.operation("authority").IsRotationCommitted() })
			w.editOperation("authority", func(s *v1alpha1.TalosOperationSpec) { s.Cancel = true })
		},
		ways: []follow{{words: "set spec.paused to true. Other operations can run meanwhile", do: func(w *world, _ string) {
			w.editOperation("authority", func(s *v1alpha1.TalosOperationSpec) { s.Paused = true })
			w.reboots("weekly")
		}}},
	},
	{
		name: "SecondRotation", told: saidBy("again"),
		begin: func(w *world) { startRotation(w); w.turn(); w.rotates("again", "Talos") },
		ends:  func(w *world) bool { return isRotating(w.operation("again")) },
		ways:  []follow{{words: "Resumes automatically when that rotation finishes"}},
	},
}

// isRotating reports whether an operation has started a CA rotation and has not finished.
func isRotating(o *v1alpha1.TalosOperation) bool {
	r, err := o.OperationRecord()
	return err == nil && r.Replaces != "" && r.Phase == ""
}
