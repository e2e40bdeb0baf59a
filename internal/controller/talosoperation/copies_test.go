package talosoperation

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/snapshotstore"
	"github.com/maesh/provider-ichor/internal/test/fakecluster"
	"github.com/maesh/provider-ichor/internal/test/kit"
)

const nightly, nightlyRevision = "nightly", 10

// storeNightly stores a regular snapshot.
func (w *world) storeNightly() {
	w.t.Helper()
	data, err := kit.EtcdDatabase{Content: "the nightly snapshot", Revision: nightlyRevision}.Snapshot()
	w.must(err)
	s := snapshotstore.Snapshot{Name: nightly, TakenAt: w.clock.Now().AddDate(0, 0, -1), Revision: nightlyRevision}
	w.store(s, data)
}

// copies returns the latest copy of each machine.
func (w *world) copies() map[string]snapshotstore.Snapshot {
	w.t.Helper()
	all, err := w.kept.List(w.t.Context())
	w.must(err)
	latest := map[string]snapshotstore.Snapshot{}
	for _, s := range slices.Backward(all.Snapshots) {
		if s.Copy.SavedBy != "" {
			latest[s.Machine] = s
		}
	}
	return latest
}

// requireCopiesBeforeWipes fails the test if a machine with etcd data is reset before the store has a readable copy of its revision.
func (w *world) requireCopiesBeforeWipes() {
	w.OnWrite = func(what string) {
		name, isReset := strings.CutSuffix(what, ": Reset")
		if !isReset || w.Machine(name).Member == 0 {
			return
		}
		s, saved := w.copies()[name]
		if !saved || w.kept.Read(w.t.Context(), s, io.Discard) != nil ||
			(s.Revision != 0 && uint64(s.Revision) != max(w.Machine(name).Database.Revision, 1)) {
			w.Violatedf("%s was wiped without a current copy of its etcd data", name)
		}
	}
}

func (w *world) wantRecoveredFrom(content string) {
	w.t.Helper()
	if !slices.ContainsFunc(w.Machines, func(m *fakecluster.Machine) bool { return strings.Contains(m.Snapshot, content) }) {
		w.t.Errorf("etcd was not recovered from %q: %s", content, w.operation().Status.Message)
	}
}

// newOutage returns a cluster with a nightly snapshot that has lost three of five control planes. cp-1 and cp-2 have newer data.
func newOutage(t *testing.T, named string) *world {
	t.Helper()
	spec := toRestore("cp-3", "cp-4", "cp-5")
	spec.Restore.Snapshot = named
	w := newWorld(t, 5, spec)
	w.storeNightly()
	w.Teardown = true
	for _, name := range spec.Restore.Lost {
		w.Machine(name).Unreachable = true
	}
	w.Machine("cp-1").Database.Revision, w.Machine("cp-2").Database.Revision = 20, 30
	w.Machine("cp-3").Database.Revision = nightlyRevision
	w.requireCopiesBeforeWipes()
	return w
}

func (w *world) powerCycle(names ...string) {
	for _, name := range names {
		w.Machine(name).PowerCycle()
	}
}

func truncated(file []byte) ([]byte, error) { return file[:9000], nil }

func TestRestoreSavesSurvivors(t *testing.T) {
	for name, tc := range map[string]struct {
		named   string
		arrange func(w *world, cp1, cp2 *fakecluster.Machine)
		want    string
	}{
		"NoMemberResponds": {
			arrange: func(w *world, _, _ *fakecluster.Machine) { w.powerCycle("cp-1", "cp-2") }, want: "the database of cp-2",
		},
		"UnresponsiveMemberIsAhead": {
			arrange: func(w *world, _, _ *fakecluster.Machine) { w.powerCycle("cp-2") }, want: "the database of cp-2",
		},
		"ResponsiveMemberIsAhead": {
			arrange: func(w *world, _, _ *fakecluster.Machine) { w.powerCycle("cp-1") }, want: "the database of cp-2",
		},
		"SnapshotStreamFails": {
			arrange: func(_ *world, _, cp2 *fakecluster.Machine) { cp2.CutsOff = true }, want: "the database of cp-2",
		},
		"NamedOlderSnapshot": {
			named: nightly, arrange: func(w *world, _, _ *fakecluster.Machine) { w.powerCycle("cp-1", "cp-2") }, want: "the nightly snapshot",
		},
		"StaleSurvivors": {
			arrange: func(w *world, cp1, cp2 *fakecluster.Machine) {
				cp1.Database.Revision, cp2.Database.Revision = 3, 4
				w.powerCycle("cp-1", "cp-2")
			},
			want: "the nightly snapshot",
		},
		"CorruptFile": {
			arrange: func(_ *world, _, cp2 *fakecluster.Machine) {
				cp2.Database.Failed, cp2.Database.OnRead = true, truncated
			},
			want: "the database of cp-1",
		},
		"TornDownload": {
			arrange: func(w *world, _, cp2 *fakecluster.Machine) {
				w.powerCycle("cp-2")
				cp2.Database.OnRead = func(file []byte) ([]byte, error) {
					cp2.Database.OnRead = nil
					return bytes.ReplaceAll(file, []byte("database"), []byte("garbage!")), nil
				}
			},
			want: "the database of cp-2",
		},
		"ForeignData": {
			arrange: func(w *world, _, cp2 *fakecluster.Machine) { cp2.Database.Foreign = true; w.powerCycle("cp-2") },
			want:    "the database of cp-1",
		},
		"FailedMemberWithoutData": {
			arrange: func(_ *world, _, cp2 *fakecluster.Machine) { cp2.Member, cp2.Database.Failed = 0, true },
			want:    "the database of cp-1",
		},
		"WritesAfterTheFirstCopy": {
			arrange: func(w *world, cp1, _ *fakecluster.Machine) {
				w.until("a boot is recorded", func(op *v1alpha1.TalosOperation) bool { return len(op.Status.Turns) > 0 })
				cp1.Database.Revision = 40
			},
			want: "the database of cp-1",
		},
		"StaleSurvivorsAfterEarlierRestore": {
			arrange: func(w *world, cp1, cp2 *fakecluster.Machine) {
				cp1.Database.Revision, cp2.Database.Revision = 3, 4
				w.annotateCluster(v1alpha1.AnnotationRestored, "months-ago")
				cp1.Database.WrittenAt, cp2.Database.WrittenAt = w.clock.Now().AddDate(0, 0, -21), w.clock.Now().AddDate(0, 0, -21)
			},
			want: "the nightly snapshot",
		},
		"SurvivorOfReplacedCluster": {
			arrange: func(w *world, _, cp2 *fakecluster.Machine) {
				w.annotateCluster(v1alpha1.AnnotationLastRestore, fmt.Sprintf(`{"at":"2020-01-01T00:00:00Z","lostMembers":[%d]}`, cp2.Member))
			},
			want: "the database of cp-1",
		},
		"ReleasedVersionSelectedOlderSnapshot": {
			arrange: func(w *world, _, _ *fakecluster.Machine) {
				w.powerCycle("cp-1", "cp-2")
				w.recordAsReleased(`{"restore":{"snapshot":"nightly","revision":10}}`)
			},
			want: "the database of cp-2",
		},
		"ReleasedVersionWipedOneMachine": {
			arrange: func(w *world, cp1, _ *fakecluster.Machine) {
				w.powerCycle("cp-2")
				cp1.Stage, cp1.Member, cp1.Boots = "booting", 0, 1
				w.recordAsReleased(`{"turns":[{"machine":"cp-1","bootID":"boot-0-of-cp-1","began":"2026-01-01T00:00:00Z"}],` +
					`"restore":{"snapshot":"nightly","revision":10}}`)
			},
			want: "the nightly snapshot",
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newOutage(t, tc.named)
			tc.arrange(w, w.Machine("cp-1"), w.Machine("cp-2"))
			w.until("it has succeeded", w.is(v1alpha1.OperationSucceeded))
			w.wantRecoveredFrom(tc.want)
			w.rests()
		})
	}
}

func (w *world) annotateCluster(key, value string) {
	c := w.cluster()
	metav1.SetMetaDataAnnotation(&c.ObjectMeta, key, value)
	w.must(w.mgmt.Update(w.t.Context(), c))
}

// TestRestorePlanStatesAge checks the plan that a user reviews before the restore starts, and the record that it leaves.
func TestRestorePlanStatesAge(t *testing.T) {
	w := newOutage(t, "")
	lost := &v1alpha1.TalosMachine{}
	w.must(w.mgmt.Get(t.Context(), client.ObjectKey{Namespace: w.cluster().Namespace, Name: "cp-3"}, lost))
	lost.Status.AtProvider.Etcd = &v1alpha1.MachineEtcdObservation{MemberID: "a3"}
	w.must(w.mgmt.Status().Update(t.Context(), lost))
	w.change(func(op *v1alpha1.TalosOperation) { op.Spec.Paused = true })
	plan := w.until("it is paused", w.is(v1alpha1.OperationPaused)).Status.Plan
	if steps := strings.Join(plan.Steps, "; "); !strings.Contains(steps, "as nightly (data from") || !strings.Contains(steps, "1d0h0m old") {
		t.Errorf("the plan is %q", steps)
	}
	w.change(func(op *v1alpha1.TalosOperation) { op.Spec.Paused = false })
	w.until("it has succeeded", w.is(v1alpha1.OperationSucceeded))
	if last, err := w.cluster().LastRestore(); err != nil || last.At.IsZero() || !last.WipeOnReturn ||
		!slices.Equal(last.LostMembers, []uint64{0xa3}) {
		t.Errorf("the record of the restore is %+v, %v", last, err)
	}
}

// recordAsReleased sets an operation record in the format of the released version.
func (w *world) recordAsReleased(record string) {
	w.change(func(op *v1alpha1.TalosOperation) {
		metav1.SetMetaDataAnnotation(&op.ObjectMeta, v1alpha1.AnnotationOperationRecord, record)
	})
}

// TestRestoreWaitsForCopies checks that no machine is wiped while one survivor cannot be saved, and that the restore then resumes.
func TestRestoreWaitsForCopies(t *testing.T) {
	for name, tc := range map[string]struct {
		named   string
		read    func([]byte) ([]byte, error)
		store   error
		message string
	}{
		"UnreadableFile": {read: denied, message: "cannot copy the etcd data of cp-2"},
		"NamedSnapshot":  {named: nightly, read: denied, message: "cannot copy the etcd data of cp-2"},
		"NoStore":        {store: errors.New("no snapshot store"), message: "no snapshot store"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newOutage(t, tc.named)
			w.powerCycle("cp-1", "cp-2")
			w.Machine("cp-2").Database.OnRead, w.shut = tc.read, tc.store
			for range 20 {
				w.pass()
			}
			w.wantSent()
			w.rests()
			if got := w.operation().Status.Message; !strings.Contains(got, tc.message) {
				t.Errorf("the message is %q, want %q", got, tc.message)
			}
			w.Machine("cp-2").Database.OnRead, w.shut = nil, nil
			w.until("it has succeeded", w.is(v1alpha1.OperationSucceeded))
		})
	}
}

func denied([]byte) ([]byte, error) { return nil, errors.New("permission denied") }

// TestRestoreOfServingCluster checks that no wiped machine rejoins the old cluster, and that the final state of that cluster is saved.
func TestRestoreOfServingCluster(t *testing.T) {
	spec := toRestore()
	spec.Restore.Snapshot = nightly
	w := newWorld(t, 3, spec)
	w.storeNightly()
	w.Teardown = true
	last := &w.Machine("cp-3").Database
	last.Revision = 20
	final := last.Revision
	w.until("it has succeeded", func(op *v1alpha1.TalosOperation) bool {
		if !slices.Contains(w.sent(), "cp-2: Reset") {
			last.Revision++
			final = last.Revision
		}
		return op.Status.Phase == v1alpha1.OperationSucceeded
	})
	w.wantSent("cp-1: Reset", "cp-2: Reset", "cp-3: Reset", "cp-1: SendSnapshot", "cp-1: Recover")
	if diff := cmp.Diff(final, uint64(w.copies()["cp-3"].Revision)); diff != "" {
		t.Errorf("saved revision of cp-3: -want, +got:\n%s", diff)
	}
}
