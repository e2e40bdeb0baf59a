package taloscluster

import (
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/connect"
)

// TestSnapshots: one is asked for when it is due, never two at once, and one that was called off has its next turn at the next time.
func TestSnapshots(t *testing.T) {
	w := newWorld(t, newCluster(func(c *v1alpha1.TalosCluster) {
		c.SetCreationTimestamp(metav1.NewTime(testNow))
		c.Spec.ForProvider.Snapshots = &v1alpha1.SnapshotSchedule{Schedule: "0 */6 * * *", Keep: 7}
	}))
	begun := controlPlanes(3)
	pass := func() {
		t.Helper()
		e, c := w.external(&surveys{}, nil), w.cluster(t.Context())
		do, err := e.snapshotTask(t.Context(), c, begun)
		if err == nil && do != nil {
			_, err = do(t.Context(), c)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	asked := func(want int) []v1alpha1.TalosOperation {
		t.Helper()
		l := &v1alpha1.TalosOperationList{}
		if err := w.api.List(t.Context(), l); err != nil {
			t.Fatal(err)
		}
		if len(l.Items) != want {
			t.Fatalf("there are %d operations, want %d", len(l.Items), want)
		}
		return l.Items
	}
	pass()
	asked(0) // It is 5 o'clock.
	w.clock.Step(time.Hour)
	pass()
	first := &asked(1)[0]
	if s := first.Spec; s.Kind != v1alpha1.OperationSnapshot || s.Snapshot.Keep != 7 || s.ClusterRef.Name != testCluster ||
		s.TTLSecondsAfterFinished == nil {
		t.Errorf("what is asked for: %+v", s)
	}
	w.clock.Step(24 * time.Hour)
	pass()
	asked(1) // That one is still on its way.

	first.SetCreationTimestamp(metav1.NewTime(w.clock.Now()))
	if err := first.SetOperationRecord(v1alpha1.OperationRecord{Phase: v1alpha1.OperationCancelled}); err != nil {
		t.Fatal(err)
	}
	if err := w.api.Update(t.Context(), first); err != nil {
		t.Fatal(err)
	}
	pass()
	asked(1)
	w.clock.Step(6 * time.Hour)
	pass()
	asked(2)
}

// TestRestoreFrom: a cluster that is to begin with a snapshot has that restored, and is never sent Bootstrap.
func TestRestoreFrom(t *testing.T) {
	w := newWorld(t, newCluster(importing("bundle"), func(c *v1alpha1.TalosCluster) {
		c.Spec.ForProvider.RestoreFrom = &v1alpha1.SnapshotReference{Snapshot: "nightly"}
	}))
	data, id := bundle(t, 0)
	if err := w.api.Create(t.Context(), secret("bundle", connect.PKISecretKey, data)); err != nil {
		t.Fatal(err)
	}
	r := w.reconciler()
	for range 20 {
		if _, err := w.pass(r); err != nil {
			t.Fatal(err)
		}
	}
	l := &v1alpha1.TalosOperationList{}
	if err := w.api.List(t.Context(), l); err != nil || len(l.Items) != 1 || len(w.sends) > 0 {
		t.Fatalf("%d operations, %v; Bootstrap was sent: %v", len(l.Items), err, w.sends)
	}
	if s := l.Items[0].Spec; s.Kind != v1alpha1.OperationRestore || s.Restore.Snapshot != "nightly" || s.Restore.ClusterID != id {
		t.Errorf("what is asked for: %+v", s)
	}
	if l.Items[0].GetName() == testCluster+"-restore" {
		t.Error("the restore of an earlier cluster of this name would stand in its way")
	}
}
