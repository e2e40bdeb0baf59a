package talosoperation

import (
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"k8s.io/apimachinery/pkg/types"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/kube/clusterlock"
)

func toRestore(lost ...string) v1alpha1.TalosOperationSpec {
	return v1alpha1.TalosOperationSpec{Kind: v1alpha1.OperationRestore, Restore: &v1alpha1.RestoreParameters{Lost: lost}}
}

// loseQuorum has two of three control planes be gone for good.
func (w *world) loseQuorum() {
	w.Teardown = true // What is left of the old etcd has no quorum any more.
	w.Machine("cp-2").Unreachable, w.Machine("cp-3").Unreachable = true, true
}

// sent are the calls to machines.
func (w *world) sent() []string {
	return slices.DeleteFunc(slices.Clone(w.Writes), func(what string) bool { return strings.HasPrefix(what, "management:") })
}

// TestRestore: of three control planes two are gone. What the third one had is kept, and etcd begins with it.
func TestRestore(t *testing.T) {
	w := newWorld(t, 3, toRestore("cp-2", "cp-3"))
	w.loseQuorum()
	op := w.until("it is over", w.is(v1alpha1.OperationSucceeded))
	w.rests()
	if diff := cmp.Diff([]string{"cp-1: Reset", "cp-1: SendSnapshot", "cp-1: Recover"}, w.sent()); diff != "" {
		t.Errorf("sent: -want, +got:\n%s", diff)
	}
	if !strings.Contains(w.Machine("cp-1").Snapshot, "the database of cp-1") || len(w.Members) != 1 {
		t.Errorf("etcd has %d members and what %q says", len(w.Members), w.Machine("cp-1").Snapshot)
	}
	if by := w.cluster().GetAnnotations()[v1alpha1.AnnotationBootstrapped]; by != w.Machine("cp-1").UUID {
		t.Errorf("etcd is said to have begun on %s", by)
	}
	if len(op.GetFinalizers()) > 0 || !strings.Contains(op.Status.Message, op.GetName()) {
		t.Errorf("it says %q, with finalizers %q", op.Status.Message, op.GetFinalizers())
	}
}

// TestStaleCacheEndsNoRestore creates the operation while the cache has facts that would reject or cancel it.
func TestStaleCacheEndsNoRestore(t *testing.T) {
	for name, prepare := range map[string]func(w *world, fillCache func()){
		"HealthyEtcd": func(_ *world, fillCache func()) { fillCache() },
		"NoCluster": func(w *world, fillCache func()) {
			c := w.cluster()
			w.must(w.mgmt.Delete(t.Context(), c))
			fillCache()
			c.SetResourceVersion("")
			w.must(w.mgmt.Create(t.Context(), c))
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, 3, toRestore("cp-2", "cp-3"))
			prepare(w, func() {
				_, err := w.cache.WithTarget(t.Context(), types.NamespacedName{Namespace: namespace, Name: clusterName}, "")
				w.must(err)
			})
			w.loseQuorum()
			op := w.until("it is over", func(op *v1alpha1.TalosOperation) bool { return op.Status.FinishedAt != nil })
			if op.Status.Phase != v1alpha1.OperationSucceeded {
				t.Errorf("it is %s: %s", op.Status.Phase, op.Status.Message)
			}
		})
	}
}

// TestRestoreTakesTheLock from what broke the cluster, and waits there for ever. Another restore keeps it.
func TestRestoreTakesTheLock(t *testing.T) {
	for purpose, gets := range map[string]bool{"new configuration": true, string(v1alpha1.OperationRestore): false} {
		t.Run(purpose, func(t *testing.T) {
			w := newWorld(t, 3, toRestore("cp-2", "cp-3"))
			w.loseQuorum()
			locks := clusterlock.New(w.mgmt, w.mgmt, w.clock)
			key := types.NamespacedName{Namespace: namespace, Name: clusterlock.LeaseName(clusterName)}
			held, err := locks.Acquire(t.Context(), key, clusterlock.Holder{Kind: "TalosMachine", Name: "cp-2", UID: "cp-2", Purpose: purpose})
			w.must(err)
			w.must(held.MarkIrreversible(t.Context())) // So that it never expires.
			if gets {
				w.until("it is over", w.is(v1alpha1.OperationSucceeded))
				return
			}
			for range 20 {
				w.must(held.Renew(t.Context()))
				w.pass()
			}
			if sent := w.sent(); len(sent) > 0 {
				t.Errorf("sent: %q", sent)
			}
		})
	}
}

// TestRestoreRefused: nothing is wiped without the word of a person for each machine that does not answer, nor where etcd serves.
func TestRestoreRefused(t *testing.T) {
	for want, tc := range map[string]struct {
		lost []string
		id   string
		dies bool
	}{
		reasons.MachineUnreachable: {lost: []string{"cp-2"}, dies: true},
		reasons.NotAcknowledged:    {lost: []string{"cp-2", "cp-3"}, id: "another", dies: true},
		reasons.EtcdServes:         {},
	} {
		t.Run(want, func(t *testing.T) {
			spec := toRestore(tc.lost...)
			spec.Restore.ClusterID = tc.id
			w := newWorld(t, 3, spec)
			if tc.dies {
				w.loseQuorum()
			}
			op := w.until("it says why", func(op *v1alpha1.TalosOperation) bool {
				return op.Status.Plan != nil && op.Status.Plan.Verdict == v1alpha1.PlanBlocked
			})
			w.pass()
			if op.Status.Plan.Reason != want || len(w.sent()) > 0 {
				t.Errorf("it is blocked for %s; sent: %q", op.Status.Plan.Reason, w.sent())
			}
			w.rests()
		})
	}
}

// TestRestoreNotNeeded: it is written down that a machine is to be wiped, and before it is, another one comes back, and etcd serves.
func TestRestoreNotNeeded(t *testing.T) {
	w := newWorld(t, 3, toRestore("cp-2", "cp-3"))
	w.loseQuorum()
	w.until("it is written down", func(op *v1alpha1.TalosOperation) bool { return len(op.Status.Turns) == 1 })
	w.Machine("cp-2").Unreachable = false
	w.until("it is refused", func(op *v1alpha1.TalosOperation) bool { return op.Status.Plan.Reason == reasons.EtcdServes })
	if sent := w.sent(); len(sent) > 0 {
		t.Errorf("sent: %q", sent)
	}
	w.rests()
}

// TestRestoreCanceledBeforeWipe: the process ended between the word that there is only forward and the reset. Once the restore is called off
// the lock is free: it would be held as long as its object is there.
func TestRestoreCanceledBeforeWipe(t *testing.T) {
	w := newWorld(t, 3, toRestore("cp-2", "cp-3"))
	w.loseQuorum()
	op := w.until("it is written down", func(op *v1alpha1.TalosOperation) bool { return len(op.Status.Turns) == 1 })
	key := types.NamespacedName{Namespace: namespace, Name: clusterlock.LeaseName(clusterName)}
	held, err := clusterlock.New(w.mgmt, w.mgmt, w.clock).Acquire(t.Context(), key, clusterlock.Holder{
		Kind: v1alpha1.TalosOperationKind, Name: op.GetName(), UID: op.GetUID(), Purpose: string(v1alpha1.OperationRestore),
	})
	w.must(err)
	w.must(held.MarkIrreversible(t.Context()))
	w.change(func(op *v1alpha1.TalosOperation) { op.Spec.Cancel = true })
	w.until("it is called off", w.is(v1alpha1.OperationCancelled))
	w.rests()
}

// TestRestoreAfterPowerCut: all control planes have just booted and do not serve yet. What they have is not given up for that, nor whenever
// etcd elects a leader later.
func TestRestoreAfterPowerCut(t *testing.T) {
	w := newWorld(t, 3, toRestore())
	w.Teardown, w.Leaderless = true, true
	w.until("it is written down", func(op *v1alpha1.TalosOperation) bool { return len(op.Status.Turns) == 1 })
	for range 4 { // A minute.
		w.pass()
	}
	w.Leaderless = false
	op := w.until("it is not needed", w.is(v1alpha1.OperationRejected))
	if sent := w.sent(); len(sent) > 0 || op.Status.Plan.Reason != reasons.EtcdServes {
		t.Errorf("it is over for %s; sent: %q", op.Status.Plan.Reason, sent)
	}
	w.rests()
}
