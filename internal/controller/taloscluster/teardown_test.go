package taloscluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
	corev1 "k8s.io/api/core/v1"
	kerrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/connect"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/disruption"
	"github.com/maesh/provider-ichor/internal/kube/clusterlock"
	"github.com/maesh/provider-ichor/internal/kube/requeue"
	"github.com/maesh/provider-ichor/internal/metrics"
)

// freeLocks are locks that nobody holds.
type freeLocks struct{ released []clusterlock.Holder }

func (l *freeLocks) Peek(context.Context, types.NamespacedName) (*clusterlock.Info, error) {
	return nil, nil
}

func (l *freeLocks) Release(_ context.Context, _ types.NamespacedName, h clusterlock.Holder) error {
	l.released = append(l.released, h)
	return nil
}

func machineFacts(name string, role facts.Role, approved, removed bool) facts.Machine {
	return facts.Machine{
		ID: facts.MachineID(name), Name: name, Role: role, Approved: approved,
		Removed: removed,
	}
}

// halfRemoved is a machine that was sent its reset, and is not known to be blank yet.
func halfRemoved(m facts.Machine) facts.Machine {
	m.Deleting, m.Record = true, &facts.Record{Reset: true}
	return m
}

// TestTeardown holds that the PKI outlives every machine that needs it, and that nothing goes without permission.
func TestTeardown(t *testing.T) {
	ours, id := bundle(t, 0)
	allowed := annotated(v1alpha1.AnnotationAllowDelete, "true")
	named := annotated(meta.AnnotationKeyExternalName, id)

	type want struct {
		Exists  bool
		PKI     bool // is still there, with its finalizer
		Writes  int
		Status  corev1.ConditionStatus
		Reason  xpv2.ConditionReason
		Step    string
		Message string // part of it
		Err     bool
	}
	cases := map[string]struct {
		reason   string
		cluster  *v1alpha1.TalosCluster
		pki      bool
		machines []facts.Machine
		want     want
	}{
		"NotAllowed": {
			reason:  "Without permission nothing is taken down, even if no machine is left.",
			cluster: newCluster(named, deleted),
			pki:     true,
			want:    want{Exists: true, PKI: true, Status: corev1.ConditionFalse, Reason: "NotAllowed", Message: "allow-delete", Err: true},
		},
		"SaidFalse": {
			reason:  "Permission is one word, and any other is none.",
			cluster: newCluster(named, annotated(v1alpha1.AnnotationAllowDelete, "false"), deleted),
			pki:     true,
			want:    want{Exists: true, PKI: true, Status: corev1.ConditionFalse, Reason: "NotAllowed", Message: "allow-delete", Err: true},
		},
		"AwaitingMachines": {
			reason:  "While machines are left, the PKI stays and they are named in the order in which they go.",
			cluster: newCluster(named, allowed, deleted),
			pki:     true,
			machines: []facts.Machine{
				machineFacts("cp-1", facts.ControlPlane, true, false), machineFacts("cp-2", facts.ControlPlane, true, true),
				machineFacts("w-1", facts.Worker, true, false), machineFacts("w-2", facts.Worker, false, false),
			},
			want: want{
				Exists: true, PKI: true, Status: corev1.ConditionTrue, Reason: reasons.AwaitingMachines, Step: stepMachines,
				Message: "workers w-1 (first); control planes cp-1 (one at a time)",
			},
		},
		"LastMachine": {
			reason:   "The PKI stays to the last machine.",
			cluster:  newCluster(named, allowed, deleted),
			pki:      true,
			machines: []facts.Machine{machineFacts("cp-1", facts.ControlPlane, true, false)},
			want: want{
				Exists: true, PKI: true, Status: corev1.ConditionTrue, Reason: reasons.AwaitingMachines, Step: stepMachines,
				Message: "control planes cp-1 (one at a time)",
			},
		},
		"HalfRemoved": {
			reason:   "A machine whose removal has begun still needs the PKI, until that is completed.",
			cluster:  newCluster(named, allowed, deleted),
			pki:      true,
			machines: []facts.Machine{halfRemoved(machineFacts("cp-1", facts.ControlPlane, true, false))},
			want: want{
				Exists: true, PKI: true, Status: corev1.ConditionTrue, Reason: reasons.AwaitingMachines, Step: stepMachines,
				Message: "control planes cp-1 (one at a time)",
			},
		},
		"AllTakenDown": {
			reason:   "Once every machine is taken down, the PKI goes, although objects of machines are left.",
			cluster:  newCluster(named, allowed, deleted),
			pki:      true,
			machines: []facts.Machine{machineFacts("cp-1", facts.ControlPlane, true, true), machineFacts("w-1", facts.Worker, false, false)},
			want: want{
				Exists:  true,
				Writes:  2,
				Status:  corev1.ConditionTrue,
				Reason:  reasons.Teardown,
				Step:    stepPKI,
				Message: "deleting the PKI",
			},
		},
		"Gone": {
			reason:  "Without machines and PKI nothing is left.",
			cluster: newCluster(named, allowed, deleted),
			want:    want{},
		},
		"PKIMissing": {
			reason:   "Without its PKI a cluster with machines cannot be taken down, and does not go.",
			cluster:  newCluster(named, allowed, deleted),
			machines: []facts.Machine{machineFacts("cp-1", facts.ControlPlane, true, false)},
			want: want{
				Exists: true, Status: corev1.ConditionFalse, Reason: reasons.PKIMissing, Step: stepMachines,
				Message: "Restore the PKI Secret from a backup",
			},
		},
	}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			api := newAPI(t)
			if tc.pki {
				api = newAPI(t, pkiSecret(ours))
			}
			l := &freeLocks{}
			surveyed := &surveys{objects: facts.Cluster{Machines: tc.machines}}
			e := &external{
				kube: api, uncached: api, pkiStore: &pkiStore{kube: api, uncached: api}, survey: surveyed, locks: l,
				clock: newClock(), record: &events{}, hints: requeue.NewHints(0),
			}
			o, err := e.Observe(context.Background(), tc.cluster)
			if err != nil {
				t.Fatalf("\n%s\nObserve(...): %v", tc.reason, err)
			}
			if o.ResourceExists {
				_, err = e.Delete(context.Background(), tc.cluster)
			}
			cond := tc.cluster.GetCondition(v1alpha1.TypeRemoval)
			got := want{
				Exists: o.ResourceExists, PKI: keptPKI(t, api), Writes: len(api.log), Err: err != nil,
				Status: cond.Status, Reason: cond.Reason, Message: tc.want.Message,
			}
			if r := tc.cluster.Status.AtProvider.Removal; r != nil {
				got.Step = r.Step
			}
			if !o.ResourceExists {
				got.Status = ""
			}
			if !strings.Contains(cond.Message, tc.want.Message) {
				got.Message = cond.Message
			}
			if diff := cmp.Diff(tc.want, got); diff != "" {
				t.Errorf("\n%s\nteardown: -want, +got:\n%s", tc.reason, diff)
			}
			if slices.Contains(surveyed.asked, "snapshot") || slices.Contains(surveyed.asked, "fresh") {
				t.Errorf("\n%s\na teardown asked machines: %v", tc.reason, surveyed.asked)
			}
		})
	}
}

// lockedWorld is a world whose cluster is being deleted, and a pass over it that has the lock of a bootstrap that never ended.
func lockedWorld(t *testing.T) (*world, *external, *v1alpha1.TalosCluster) {
	t.Helper()
	w := startedWorld(t, annotated(v1alpha1.AnnotationAllowDelete, "true"), deleted)
	e, c := w.external(w.surveyor()), w.cluster(context.Background())
	if _, err := e.locks.(*disruption.Locker).AcquireDisruptiveLock(t.Context(), name(c), holderOf(c), disruption.NotExempt, 0); err != nil {
		t.Fatalf("cannot take the lock: %v", err)
	}
	if _, err := e.Observe(context.Background(), c); err != nil {
		t.Fatalf("Observe(...): %v", err)
	}
	return w, e, c
}

// TestTeardownReleasesLock: machines that are to be taken down would wait for it until it expires.
func TestTeardownReleasesLock(t *testing.T) {
	w, e, c := lockedWorld(t)
	if _, err := e.Delete(context.Background(), c); err != nil {
		t.Fatalf("Delete(...): %v", err)
	}
	if l := lease(t, w); l != nil {
		t.Errorf("the lock is still held: %+v", l.Spec)
	}
}

// TestTeardownReportsLockHolder: who has held it for too long alerts somebody, in a teardown too.
func TestTeardownReportsLockHolder(t *testing.T) {
	_, e, c := lockedWorld(t)
	metrics.Forget(c.GetNamespace(), c.GetName())
	if _, err := e.Observe(context.Background(), c); err != nil {
		t.Fatalf("Observe(...): %v", err)
	}
	if !measured(t, "ichor_lock_held") {
		t.Error("nobody is shown to hold the lock")
	}
}

// TestLockHoldersShareOneMetricSeries: in a rollout thousands of machines have the lock for a moment. Who keeps it is told by name.
func TestLockHoldersShareOneMetricSeries(t *testing.T) {
	c, now := &v1alpha1.TalosCluster{}, time.Now()
	for after, want := range map[time.Duration]string{time.Minute: "TalosMachine", 20 * time.Minute: "TalosMachine/cp-1"} {
		recordLockMetric(c, &clusterlock.Info{Holder: clusterlock.Holder{Kind: "TalosMachine", Name: "cp-1"}, Since: now}, now.Add(after))
		f := gather(t, "ichor_lock_held")
		if f == nil || !strings.Contains(f.String(), fmt.Sprintf("%q", want)) {
			t.Errorf("after %s the lock is held as %v, want %q", after, f, want)
		}
		metrics.Forget(c.GetNamespace(), c.GetName())
	}
}

// measured reports whether a metric has any value now.
func measured(t *testing.T, name string) bool { return gather(t, name) != nil }

// gather a metric; nil if it has no value now.
func gather(t *testing.T, name string) *dto.MetricFamily {
	t.Helper()
	r := prometheus.NewRegistry()
	if err := metrics.Register(r); err != nil {
		t.Fatal(err)
	}
	families, err := r.Gather()
	if err != nil {
		t.Fatal(err)
	}
	i := slices.IndexFunc(families, func(f *dto.MetricFamily) bool { return f.GetName() == name })
	if i < 0 {
		return nil
	}
	return families[i]
}

// TestTeardownReportsFailedLockRelease: nothing goes on behind a lock that could not be given back.
func TestTeardownReportsFailedLockRelease(t *testing.T) {
	w, e, c := lockedWorld(t)
	denied := errors.New("deletes are denied")
	w.api.before = func(int) error { return denied }
	if _, err := e.Delete(context.Background(), c); !errors.Is(err, denied) {
		t.Errorf("Delete(...): %v, want what failed", err)
	}
	if lease(t, w) == nil {
		t.Error("the lock was given back all the same")
	}
}

// TestWaitingTeardownKeepsStartTime holds that a teardown that waits writes nothing new: its status says since when it waits.
func TestWaitingTeardownKeepsStartTime(t *testing.T) {
	ours, id := bundle(t, 0)
	api := newAPI(t, pkiSecret(ours))
	clk := newClock()
	e := &external{
		pkiStore: &pkiStore{kube: api, uncached: api}, locks: &freeLocks{}, clock: clk, record: &events{}, hints: requeue.NewHints(0),
		survey: &surveys{objects: facts.Cluster{Machines: []facts.Machine{machineFacts("cp-1", facts.ControlPlane, true, false)}}},
	}
	c := newCluster(annotated(meta.AnnotationKeyExternalName, id), annotated(v1alpha1.AnnotationAllowDelete, "true"), deleted)
	var before v1alpha1.TalosClusterStatus
	for pass := range 2 {
		if _, err := e.Observe(context.Background(), c); err != nil {
			t.Fatalf("Observe(...): %v", err)
		}
		if _, err := e.Delete(context.Background(), c); err != nil {
			t.Fatalf("Delete(...): %v", err)
		}
		if diff := cmp.Diff(before, c.Status); pass > 0 && diff != "" {
			t.Errorf("status of a teardown that waits: -before, +after:\n%s", diff)
		}
		before = *c.Status.DeepCopy()
		clk.SetTime(clk.Now().Add(15 * time.Second))
	}
}

// keptPKI reports whether the PKI Secret is there, not being deleted, owned by nobody, and has its finalizer.
func keptPKI(t *testing.T, c client.Reader) bool {
	t.Helper()
	s := &corev1.Secret{}
	err := c.Get(context.Background(), types.NamespacedName{Namespace: testNamespace, Name: connect.PKISecretName(testCluster)}, s)
	if kerrors.IsNotFound(err) {
		return false
	}
	if err != nil {
		t.Fatalf("cannot read the PKI Secret: %v", err)
	}
	return s.GetDeletionTimestamp() == nil && len(s.GetOwnerReferences()) == 0 && slices.Contains(s.GetFinalizers(), v1alpha1.FinalizerPKI)
}

// TestTeardownFailsClosed holds that a survey that fails is no reason to take machines for gone.
func TestTeardownFailsClosed(t *testing.T) {
	ours, id := bundle(t, 0)
	api := newAPI(t, pkiSecret(ours))
	e := &external{pkiStore: &pkiStore{kube: api, uncached: api}, survey: &surveys{err: errors.New("the API server is down")}}
	c := newCluster(annotated(meta.AnnotationKeyExternalName, id), annotated(v1alpha1.AnnotationAllowDelete, "true"), deleted)
	if o, err := e.Observe(context.Background(), c); err == nil {
		t.Errorf("Observe(...): %+v without an error, although the machines could not be listed", o)
	}
}

// TestRemovePKIResumes kills the process between the two writes that end a PKI: the next pass ends it.
func TestRemovePKIResumes(t *testing.T) {
	ours, id := bundle(t, 0)
	for _, n := range []int{0, 1} {
		api := newAPI(t, pkiSecret(ours))
		api.before = func(k int) error {
			if k == n {
				return errCrash
			}
			return nil
		}
		k := &pkiStore{kube: api, uncached: api}
		c := newCluster(annotated(meta.AnnotationKeyExternalName, id))
		for pass := range 2 {
			p, err := k.get(context.Background(), c)
			if err != nil || p == nil {
				t.Fatalf("crash at write %d, pass %d: the PKI cannot be read: %v", n, pass, err)
			}
			err = k.remove(context.Background(), p)
			if crashed := pass == 0; crashed != errors.Is(err, errCrash) {
				t.Fatalf("crash at write %d, pass %d: remove(...): %v", n, pass, err)
			}
			api.before = nil
		}
		if data := secretData(t, api, connect.PKISecretName(testCluster)); data != nil {
			t.Errorf("crash at write %d: the PKI Secret is still there", n)
		}
	}
}

// TestRemovePKISparesReplacedSecret holds that only the Secret that was looked at is ever deleted.
func TestRemovePKISparesReplacedSecret(t *testing.T) {
	ours, id := bundle(t, 0)
	other, _ := bundle(t, 1)
	looked := newAPI(t, pkiSecret(ours, func(s *corev1.Secret) { s.UID = "looked-at" }))
	c := newCluster(annotated(meta.AnnotationKeyExternalName, id))
	p, err := (&pkiStore{uncached: looked}).get(context.Background(), c)
	if err != nil {
		t.Fatalf("get(...): %v", err)
	}
	now := newAPI(t, pkiSecret(other, func(s *corev1.Secret) { s.UID = "restored since" }))
	if err := (&pkiStore{kube: now, uncached: now}).remove(context.Background(), p); err == nil {
		t.Errorf("remove(...): another Secret than the one that was looked at was removed")
	}
	if !keptPKI(t, now) {
		t.Errorf("the Secret that was restored since lost its finalizer or was deleted")
	}

	// Somebody takes the finalizer off and restores the Secret between the delete and the end.
	looked.after = func(int) error {
		looked.after = nil
		gone := p.secret.DeepCopy()
		if err := looked.Get(context.Background(), client.ObjectKeyFromObject(gone), gone); err != nil {
			return err
		}
		gone.SetFinalizers(nil)
		return errors.Join(looked.Update(context.Background(), gone),
			looked.Create(context.Background(), pkiSecret(other, func(s *corev1.Secret) { s.UID = "restored since" })))
	}
	if err := (&pkiStore{kube: looked, uncached: looked}).remove(
		context.Background(),
		p,
	); err == nil ||
		!strings.Contains(err.Error(), "was replaced") {
		t.Errorf("remove(...): %v, want an error that says that the Secret was replaced", err)
	}
	if !keptPKI(t, looked) {
		t.Errorf("the Secret that was restored meanwhile lost its finalizer or was deleted")
	}
}
