package taloscluster

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/connect"
	"github.com/maesh/provider-ichor/internal/snapshotstore"
	"github.com/maesh/provider-ichor/internal/test/kit"
)

// TestSnapshots follows the default schedule through a stalled, a canceled, a lost and an undecryptable snapshot.
func TestSnapshots(t *testing.T) {
	w := newWorld(t, newCluster(func(c *v1alpha1.TalosCluster) { c.SetCreationTimestamp(metav1.NewTime(testNow)) }))
	data, _ := bundle(t, 0)
	must(t, w.api.Create(t.Context(), pkiSecret(data, noted(v1alpha1.AnnotationSavedPKI, connect.PKIDigest(data)))))
	dir, c := t.TempDir(), w.cluster(t.Context())
	store := snapshotstore.NewRepository(snapshotstore.Directory(dir), "prod", snapshotstore.Keys{})
	j := snapshotJob{kube: w.api, uncached: w.api, pkiStore: &pkiStore{uncached: w.api}, clock: w.clock, poll: time.Hour}
	j.open = func(context.Context, *v1alpha1.TalosCluster) (*snapshotstore.Repository, error) { return store, nil }
	var operations v1alpha1.TalosOperationList
	expect := func(elapsed time.Duration, count int, reason xpv2.ConditionReason) time.Duration {
		t.Helper()
		w.clock.Step(elapsed)
		after, err := j.run(t.Context(), c)
		must(t, errors.Join(err, w.api.List(t.Context(), &operations)))
		if got := c.GetCondition(v1alpha1.TypeBackedUp); len(operations.Items) != count || got.Reason != reason {
			t.Fatalf("got %d operations and %s (%s), want %d and %s", len(operations.Items), got.Reason, got.Message, count, reason)
		}
		return after
	}
	finish := func(phase v1alpha1.OperationPhase) {
		t.Helper()
		o, record := &operations.Items[len(operations.Items)-1], v1alpha1.OperationRecord{Phase: phase}
		if o.SetCreationTimestamp(metav1.NewTime(w.clock.Now())); phase == v1alpha1.OperationSucceeded {
			record.Snapshot = &v1alpha1.SnapshotObservation{Name: o.GetName(), TakenAt: o.GetCreationTimestamp()}
			_, err := store.Take(t.Context(), snapshotstore.Snapshot{Name: o.GetName()}, func(_ context.Context, to io.Writer) error {
				_, err := to.Write(kit.EtcdSnapshot("data"))
				return err
			})
			must(t, errors.Join(err, c.SetLastSnapshot(*record.Snapshot)))
		}
		must(t, o.SetOperationRecord(record))
		must(t, w.api.Update(t.Context(), o))
	}
	expect(0, 0, reasons.NoSnapshot)
	c.SetConditions(xpv2.Available())
	expect(0, 1, reasons.NoSnapshot)
	finish(v1alpha1.OperationSucceeded)
	if after := expect(0, 1, reasons.SnapshotCurrent); w.clock.Now().Add(after).Format(time.TimeOnly) != "06:00:00" {
		t.Errorf("the next run is after %s", after)
	}
	expect(time.Hour, 2, reasons.SnapshotCurrent)
	expect(24*time.Hour, 2, reasons.SnapshotStale)
	finish(v1alpha1.OperationCancelled)
	expect(time.Hour, 2, reasons.SnapshotStale)
	expect(5*time.Hour, 3, reasons.SnapshotStale)
	finish(v1alpha1.OperationSucceeded)
	expect(time.Minute, 3, reasons.SnapshotCurrent)

	must(t, os.RemoveAll(filepath.Join(dir, "prod")))
	meta.AddAnnotations(c, map[string]string{meta.AnnotationKeyReconciliationPaused: "true"})
	expect(0, 3, reasons.NoSnapshot)
	meta.RemoveAnnotations(c, meta.AnnotationKeyReconciliationPaused)
	expect(0, 4, reasons.NoSnapshot)

	w.clock.Step(time.Minute)
	keys, err := snapshotstore.Keys{}.WithBundle(lostBundle{})
	must(t, err)
	store = snapshotstore.NewRepository(snapshotstore.Directory(dir), "prod", keys)
	finish(v1alpha1.OperationSucceeded)
	expect(0, 4, reasons.SnapshotCurrent)
	store = snapshotstore.NewRepository(snapshotstore.Directory(dir), "prod", snapshotstore.Keys{})
	expect(0, 5, reasons.NoSnapshot)
}

type lostBundle struct{}

func (lostBundle) EncryptionSecret() string { return "lost" }
func (lostBundle) BootstrapTokenID() string { return "lost" }

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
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
