package talosoperation

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/fakecluster"
)

// pauseRollout of the cluster, as a rollback needs it.
func (w *world) pauseRollout(why string) {
	w.t.Helper()
	c := w.cluster()
	c.Spec.ForProvider.Rollout.Paused = why
	w.must(w.mgmt.Update(context.Background(), c))
}

// upgraded has a machine run another Talos than before.
func (w *world) upgraded(m *fakecluster.Machine) {
	w.t.Helper()
	m.Talos, m.Earlier = "v1.13.10", "v1.13.9"
	mg := &v1alpha1.TalosMachine{}
	w.must(w.mgmt.Get(context.Background(), types.NamespacedName{Namespace: namespace, Name: m.Name}, mg))
	mg.Status.AtProvider.TalosVersion, mg.Status.AtProvider.EarlierTalosVersion = m.Talos, m.Earlier
	w.must(w.mgmt.Status().Update(context.Background(), mg))
}

// TestFailedMachineStopsOperation: a machine that boots the newer Talos again ends the operation before the next one has its turn. A person who has set the
// annotation that the message names sees it go on with that machine, once.
func TestFailedMachineStopsOperation(t *testing.T) {
	w := newWorld(t, 3, v1alpha1.TalosOperationSpec{
		Kind: v1alpha1.OperationRollback, Targets: v1alpha1.OperationTargets{Machines: []string{"cp-2", "cp-3"}},
	})
	w.pauseRollout("the new one is slow")
	for _, m := range w.Machines {
		w.upgraded(m)
	}
	w.Machine("cp-2").FallsBack = true
	failed := w.until("it has failed", w.is(v1alpha1.OperationFailed))
	w.rests()
	w.wantBoots("cp-1 0, cp-2 1, cp-3 0, w-1 0")
	if c := failed.Status.GetCondition(v1alpha1.TypeSucceeded); c.Status != corev1.ConditionFalse || c.Reason != reasons.OperationFailed ||
		!strings.Contains(
			c.Message,
			"cp-2 still runs Talos v1.13.10 after the rollback",
		) || !strings.Contains(c.Message, v1alpha1.AnnotationRetry) {
		t.Errorf("it says %+v", c)
	}
	w.pass()
	w.wantBoots("cp-1 0, cp-2 1, cp-3 0, w-1 0")

	w.Machine("cp-2").FallsBack = false
	w.change(func(op *v1alpha1.TalosOperation) {
		op.SetAnnotations(with(op.GetAnnotations(), v1alpha1.AnnotationRetry, "today"))
	})
	w.DieAt = len(w.Writes) + 1 // The provider stops after it has recorded the retry, and before it updates the status.
	op := w.until("it is over", w.is(v1alpha1.OperationSucceeded))
	w.rests()
	w.wantBoots("cp-1 0, cp-2 2, cp-3 1, w-1 0")
	if !op.Status.FinishedAt.After(failed.Status.FinishedAt.Time) {
		t.Errorf("it was over at %s, and had failed at %s", op.Status.FinishedAt, failed.Status.FinishedAt)
	}
}

func with(annotations map[string]string, key, value string) map[string]string {
	annotations[key] = value
	return annotations
}

// TestDeadline: what was parked for too long reboots nobody any more, and a machine that is down by then comes up first.
func TestDeadline(t *testing.T) {
	limit := int64(time.Hour.Seconds())
	for name, tc := range map[string]struct {
		machines  int
		when      string
		wantBoots string
	}{
		"Parked": {4, "", "cp-1 0, cp-2 0, cp-3 0, cp-4 0, w-1 0"},
		"Down":   {3, "cp-2: Reboot", "cp-1 0, cp-2 1, cp-3 0, w-1 0"},
	} {
		t.Run(name, func(t *testing.T) {
			spec := everybody(v1alpha1.OperationReboot)
			spec.ActiveDeadlineSeconds = &limit
			w := newWorld(t, tc.machines, spec)
			w.OnWrite = func(what string) {
				if what == tc.when {
					w.clock.Step(time.Hour)
				}
			}
			if tc.when == "" {
				w.until("it is parked", w.is(v1alpha1.OperationPaused))
				w.clock.Step(time.Hour)
			}
			op := w.until("it has failed", w.is(v1alpha1.OperationFailed))
			w.rests()
			w.wantBoots(tc.wantBoots)
			if !strings.Contains(op.Status.Message, "did not finish within 3600 seconds") {
				t.Errorf("it says %q", op.Status.Message)
			}
		})
	}
}

// TestCompletedOperationSucceedsAfterDeadline: an operation whose machines all had their turns has succeeded, however late somebody looks at it.
func TestCompletedOperationSucceedsAfterDeadline(t *testing.T) {
	limit, spec := int64(time.Hour.Seconds()), on(v1alpha1.OperationReboot, "w-1")
	spec.ActiveDeadlineSeconds = &limit
	w := newWorld(t, 1, spec)
	w.until("the machine had its turn", func(op *v1alpha1.TalosOperation) bool {
		return len(op.Status.Turns) == 1 && op.Status.Turns[0].Ended != nil
	})
	w.clock.Step(time.Hour)
	w.pass()
	if op := w.operation(); op.Status.Phase != v1alpha1.OperationSucceeded {
		t.Errorf("it is %s: %s", op.Status.Phase, op.Status.Message)
	}
}

// TestInvalidOperationIsRejected: what can never begin is over at once, so that it keeps nothing else from its turn.
func TestInvalidOperationIsRejected(t *testing.T) {
	for name, spec := range map[string]v1alpha1.TalosOperationSpec{
		"NoSuchMachine": {Kind: v1alpha1.OperationReboot, Targets: v1alpha1.OperationTargets{Machines: []string{"cp-9"}}, Paused: true},
		"ControlPlane":  {Kind: v1alpha1.OperationReset, Targets: v1alpha1.OperationTargets{Machines: []string{"cp-1"}}},
		"AnotherID":     {Kind: v1alpha1.OperationRestore, Restore: &v1alpha1.RestoreParameters{ClusterID: "another"}},
		"Etcd":          {Kind: v1alpha1.OperationRotateCA, Authority: "Etcd"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, 3, spec)
			if spec.Kind == v1alpha1.OperationRotateCA {
				withPKI(t, w)
			}
			cluster := w.cluster()
			meta.SetExternalName(cluster, "the-cluster")
			w.must(w.mgmt.Update(t.Context(), cluster))
			w.pass()
			op := w.operation()
			if c := op.Status.GetCondition(v1alpha1.TypeSucceeded); op.Status.Phase != v1alpha1.OperationRejected || op.Status.FinishedAt == nil ||
				c.Reason != reasons.OperationRejected || c.Message == "" || op.Status.Plan.WayOut == "" {
				t.Errorf("it says %+v", op.Status)
			}
			w.rests()
			w.wantBoots("cp-1 0, cp-2 0, cp-3 0, w-1 0")
		})
	}
}

// TestProviderShutdownIsReported: once the provider was told to stop, an operation says that nobody takes it any further, until somebody does.
func TestProviderShutdownIsReported(t *testing.T) {
	w := newWorld(t, 3, everybody(v1alpha1.OperationReboot))
	w.until("it runs", w.is(v1alpha1.OperationRunning))
	stopped, stop := context.WithCancel(t.Context())
	stop()
	w.must(shutdownReporter{reader: w.mgmt, kube: w.mgmt, clock: w.clock}.Start(stopped))
	if c := w.operation().Status.GetCondition(v1alpha1.TypePaused); c.Reason != reasons.ShuttingDown || c.Status != corev1.ConditionTrue {
		t.Errorf("it says %+v", c)
	}
	w.start()
	w.until("it is over", w.is(v1alpha1.OperationSucceeded))
}
