package talosoperation

import (
	"context"
	"errors"
	"io"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/kube/requeue"
	"github.com/maesh/provider-ichor/internal/kube/shard"
	"github.com/maesh/provider-ichor/internal/snapshotstore"
	"github.com/maesh/provider-ichor/internal/test/kit"
	"github.com/maesh/provider-ichor/internal/test/lab"
)

func snapshots(keep int) v1alpha1.TalosOperationSpec {
	return v1alpha1.TalosOperationSpec{Kind: v1alpha1.OperationSnapshot, Snapshot: &v1alpha1.SnapshotParameters{Keep: keep}}
}

func (w *world) cluster() *v1alpha1.TalosCluster {
	w.t.Helper()
	l := &v1alpha1.TalosClusterList{}
	w.must(w.mgmt.List(w.t.Context(), l))
	return &l.Items[0]
}

// TestSnapshot: a snapshot is kept while the number of control planes is even, too, and disturbs nobody.
func TestSnapshot(t *testing.T) {
	w := newWorld(t, 4, snapshots(2))
	op := w.until("it is over", w.is(v1alpha1.OperationSucceeded))
	s := op.Status.Snapshot
	if s == nil || s.Machine != "cp-2" || s.Size == 0 {
		t.Fatalf("it says %+v", op.Status)
	}
	kept, err := w.kept.Get(t.Context(), s.Name)
	w.must(err)
	var data strings.Builder
	w.must(w.kept.Read(t.Context(), kept, &data))
	if !strings.Contains(data.String(), "the database of cp-2") {
		t.Error("it has something else in it")
	}
	if last, err := w.cluster().LastSnapshot(); err != nil || last == nil || last.Name != s.Name {
		t.Errorf("the cluster knows of %+v, %v", last, err)
	}
	w.rests()
	w.wantBoots("cp-1 0, cp-2 0, cp-3 0, cp-4 0, w-1 0")
	if i := slices.IndexFunc(w.Writes, func(what string) bool { return !strings.HasPrefix(what, "management: ") }); i >= 0 {
		t.Errorf("it changed something: %q", w.Writes[i])
	}
}

var weeklyRequest = reconcile.Request{Namespace: namespace, Name: weekly}

// Hundreds of clusters can start a snapshot at once, and each poll reads the API server and the store.
func TestNewOperationIsPolledOftenWithinALimit(t *testing.T) {
	w := newWorld(t, 3, snapshots(0))
	for range 3 {
		res, err := w.Reconcile(t.Context(), weeklyRequest)
		if w.quiet(); err != nil || res.RequeueAfter > 2*time.Second {
			t.Errorf("got the delay %s and the error %v, want at most 2s", res.RequeueAfter, err)
		}
	}
	delays := make([]time.Duration, 1000)
	for i := range delays {
		delays[i] = w.hints.Delay(0)
	}
	if !slices.Contains(delays, requeue.Interval) {
		t.Error("a thousand operations were all polled early")
	}
}

// A stalledStore accepts no file until its caller gives up.
type stalledStore struct {
	snapshotstore.Store

	reached chan struct{}
}

func (s stalledStore) Put(ctx context.Context, _ string, _ io.Reader) error {
	s.reached <- struct{}{}
	<-ctx.Done()
	return ctx.Err()
}

func TestDeletionCancelsTheTransferInAShard(t *testing.T) {
	w, store := newWorld(t, 3, snapshots(0)), stalledStore{snapshotstore.Directory(t.TempDir()), make(chan struct{}, 1)}
	w.kept = snapshotstore.NewRepository(store, "prod", snapshotstore.Keys{})
	s, err := shard.Parse("!shard")
	w.must(err)
	reconcileOnce := func() { _, err := w.inShard(s).Reconcile(t.Context(), weeklyRequest); w.must(err) }
	w.must(lab.Poll(t.Context(), "the transfer starts", time.Minute, time.Millisecond, lab.Holds(func() bool {
		reconcileOnce()
		return len(store.reached) > 0
	})))
	w.must(w.mgmt.Delete(t.Context(), w.operation()))
	reconcileOnce()
	w.quiet()
}

// TestSnapshotWithoutStore: without a place for it nothing is kept, and the operation says where to name one. It goes on by itself then.
func TestSnapshotWithoutStore(t *testing.T) {
	w := newWorld(t, 3, snapshots(0))
	w.shut = errors.New("set spec.snapshots")
	op := w.until("it says why", w.is(v1alpha1.OperationPaused))
	if c := op.Status.GetCondition(v1alpha1.TypePaused); c.Reason != reasons.StepFailed || !strings.Contains(c.Message, "spec.snapshots") {
		t.Errorf("it says %+v", c)
	}
	w.shut = nil
	w.until("it is over", w.is(v1alpha1.OperationSucceeded))
}

// TestTruncatedSnapshotIsRetaken: a snapshot that is not whole is none, and is taken again.
func TestTruncatedSnapshotIsRetaken(t *testing.T) {
	w := newWorld(t, 3, snapshots(0))
	w.Machine("cp-2").CutsOff = true
	op := w.until("it says why", w.is(v1alpha1.OperationPaused))
	if all, err := w.kept.List(t.Context()); err != nil || len(all.Snapshots) != 0 || !strings.Contains(op.Status.Message, "is truncated") {
		t.Errorf("%d snapshots were kept, %v; it says %s", len(all.Snapshots), err, op.Status.Message)
	}
	w.Machine("cp-2").CutsOff = false
	w.until("it is over", w.is(v1alpha1.OperationSucceeded))
}

// TestSnapshotDuringSplit has a restored cp-1, and two machines that have returned with their old data.
func TestSnapshotDuringSplit(t *testing.T) {
	w := newWorld(t, 3, snapshots(1))
	data, err := kit.EtcdDatabase{}.Snapshot()
	w.must(err)
	w.store(snapshotstore.Snapshot{Name: nightly, Rotates: true}, data)
	old, restored := w.MemberList(), w.Machine("cp-1")
	restored.ReplaceEtcd()
	restored.Database.Revision, w.Machine("cp-2").Database.Revision = 7, 900
	w.Machine("cp-2").OldCluster, w.Machine("cp-3").OldCluster = old, old
	w.annotateCluster(v1alpha1.AnnotationBootstrapped, restored.UUID)
	if s := w.until("it is over", w.is(v1alpha1.OperationSucceeded)).Status.Snapshot; s.Machine != "cp-1" || s.Revision != 7 {
		t.Errorf("the snapshot is %+v, want revision 7 of cp-1", s)
	}
	if _, err := w.kept.Get(t.Context(), nightly); err != nil {
		t.Errorf("the earlier snapshot was pruned: %v", err)
	}
}

// TestRetention checks that an automatic snapshot, such as the one before an upgrade, uses the retention count of the cluster.
func TestRetention(t *testing.T) {
	for name, tc := range map[string]struct {
		keep     int
		restores string
		want     int
	}{"Default": {want: 28}, "More": {keep: 200, want: 31}, "NeededByRestore": {keep: 2, restores: "29", want: 3}} {
		t.Run(name, func(t *testing.T) {
			automatic := v1alpha1.SnapshotOperation(client.ObjectKey{}, time.Time{})
			automatic.Spec.TTLSecondsAfterFinished = nil
			w := newWorld(t, 1, automatic.Spec)
			w.change(func(op *v1alpha1.TalosOperation) { op.SetLabels(automatic.GetLabels()) })
			c := w.cluster()
			c.Spec.ForProvider.Snapshots = &v1alpha1.SnapshotSchedule{Keep: tc.keep}
			w.must(w.mgmt.Update(t.Context(), c))
			w.create(&v1alpha1.TalosOperation{
				Namespace: namespace, Name: "restore",
				Spec: v1alpha1.TalosOperationSpec{Restore: &v1alpha1.RestoreParameters{Snapshot: tc.restores}},
			})
			for i := range 30 {
				s := snapshotstore.Snapshot{
					Name:    strconv.Itoa(i),
					TakenAt: w.clock.Now().AddDate(0, 0, -i-1),
					Rotates: true,
					Series:  snapshotstore.Automatic,
				}
				w.store(s, kit.EtcdSnapshot("data"))
			}
			w.until("it has succeeded", w.is(v1alpha1.OperationSucceeded))
			if l, err := w.kept.List(t.Context()); err != nil || len(l.Snapshots) != tc.want {
				t.Errorf("the store has %d snapshots, want %d; error: %v", len(l.Snapshots), tc.want, err)
			}
		})
	}
}

func (w *world) store(s snapshotstore.Snapshot, data []byte) {
	w.t.Helper()
	_, err := w.kept.Take(w.t.Context(), s, func(_ context.Context, to io.Writer) error {
		_, err := to.Write(data)
		return err
	})
	w.must(err)
}
