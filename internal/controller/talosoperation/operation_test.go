package talosoperation

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/crossplane/crossplane-runtime/v2/pkg/event"
	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	"github.com/google/go-cmp/cmp"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/client-go/kubernetes"
	testclock "k8s.io/utils/clock/testing"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/act"
	"github.com/maesh/provider-ichor/internal/connect"
	"github.com/maesh/provider-ichor/internal/controller/wiring"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/disruption"
	"github.com/maesh/provider-ichor/internal/kube/clusterlock"
	"github.com/maesh/provider-ichor/internal/kube/requeue"
	"github.com/maesh/provider-ichor/internal/migrate"
	"github.com/maesh/provider-ichor/internal/snapshotstore"
	"github.com/maesh/provider-ichor/internal/survey"
	"github.com/maesh/provider-ichor/internal/talos/pki"
	"github.com/maesh/provider-ichor/internal/test/fakecluster"
	"github.com/maesh/provider-ichor/internal/test/kit"
	"github.com/maesh/provider-ichor/internal/test/lab"
	"github.com/maesh/provider-ichor/internal/test/lagging"
)

const namespace, clusterName, weekly = "metal", "prod", "weekly"

// A world is a cluster, its management cluster, and one process that carries out the operation "weekly".
type world struct {
	*fakecluster.Cluster
	t     *testing.T
	mgmt  client.Client
	clock *testclock.FakeClock

	*reconciler

	// together is how many machines may be down at once, one if it is zero, and most is how many were.
	together, most int

	// kept are the snapshots of the cluster. Shut is why they cannot be reached.
	kept *snapshotstore.Repository
	shut error
}

// newWorld has so many control planes, and one worker. The first control plane leads.
func newWorld(t *testing.T, controlPlanes int, spec v1alpha1.TalosOperationSpec) *world {
	t.Helper()
	w := &world{
		Cluster: fakecluster.New(t),
		t:       t,
		clock:   kit.FakeClock(),
		kept:    snapshotstore.NewRepository(snapshotstore.Directory(t.TempDir()), "prod", snapshotstore.Keys{}),
	}
	w.mgmt = kit.FakeManagement(t, w.counting())
	w.create(&v1alpha1.TalosCluster{
		Namespace: namespace, Name: clusterName, UID: "cluster",
		Annotations: map[string]string{
			v1alpha1.AnnotationBootstrapped: "00000000-0000-4000-8000-000000000001", v1alpha1.AnnotationFormat: migrate.Format,
		},
		Spec: v1alpha1.TalosClusterSpec{ForProvider: v1alpha1.TalosClusterParameters{
			ControlPlane: v1alpha1.ControlPlaneParameters{Count: controlPlanes},
		}},
	})
	for i := range controlPlanes {
		w.declare(w.Join(fmt.Sprintf("cp-%d", i+1), true), v1alpha1.RoleControlPlane)
	}
	w.declare(w.Join("w-1", false), v1alpha1.RoleWorker)
	spec.ClusterRef.Name, spec.Confirm = clusterName, "weekly"
	w.create(
		&v1alpha1.TalosOperation{
			Namespace: namespace, Name: weekly, UID: "weekly", CreationTimestamp: metav1.NewTime(w.clock.Now()),
			Spec: spec,
		},
	)
	w.start()
	t.Cleanup(func() { w.background.Stop() })
	w.Writes = nil
	return w
}

func (w *world) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func (w *world) create(o client.Object) { w.t.Helper(); w.must(w.mgmt.Create(context.Background(), o)) }

func (w *world) declare(m *fakecluster.Machine, role v1alpha1.MachineRole) {
	w.t.Helper()
	mg := &v1alpha1.TalosMachine{
		Namespace: namespace, Name: m.Name, UID: types.UID("uid-" + m.Name),
		Spec: v1alpha1.TalosMachineSpec{ForProvider: v1alpha1.TalosMachineParameters{
			ClusterRef: &v1alpha1.ClusterReference{Name: clusterName}, Role: role, Approved: true, Address: m.Address, UUID: m.UUID,
		}},
	}
	mg.SetManagementPolicies(xpv2.ManagementPolicies{xpv2.ManagementActionAll})
	w.create(mg)
}

// counting counts writes to the management cluster, and fails everything once the process is dead.
func (w *world) counting() interceptor.Funcs {
	write := func(what string, do func() error) error {
		if w.Dead() {
			return fakecluster.ErrKilled
		}
		err := do()
		if err == nil {
			w.Lock()
			defer w.Unlock()
			w.Wrote("management: " + what)
		}
		return err
	}
	return interceptor.Funcs{
		Create: func(ctx context.Context, c client.WithWatch, o client.Object, opts ...client.CreateOption) error {
			return write("create", func() error { return c.Create(ctx, o, opts...) })
		},
		Update: func(ctx context.Context, c client.WithWatch, o client.Object, opts ...client.UpdateOption) error {
			return write("update", func() error { return c.Update(ctx, o, opts...) })
		},
		Patch: func(ctx context.Context, c client.WithWatch, o client.Object, p client.Patch, opts ...client.PatchOption) error {
			return write("patch", func() error { return c.Patch(ctx, o, p, opts...) })
		},
		Delete: func(ctx context.Context, c client.WithWatch, o client.Object, opts ...client.DeleteOption) error {
			return write("delete", func() error { return c.Delete(ctx, o, opts...) })
		},
		SubResourceUpdate: func(ctx context.Context, c client.Client, sub string, o client.Object, opts ...client.SubResourceUpdateOption) error {
			return write("status", func() error { return c.SubResource(sub).Update(ctx, o, opts...) })
		},
	}
}

// clients panic on the methods that operations do not use.
type clients struct {
	wiring.Clients
	w *world
}

func (c clients) Machine(address string) act.Machine { return c.w.API(address, false) }

func (c clients) Session(address string) act.Session { return c.w.Session(address) }

func (c clients) MaintenanceSession(address, _ string) act.MaintenanceSession {
	return c.w.API(address, true)
}

func (c clients) Kubernetes() (kubernetes.Interface, error) { return c.w.Kube, nil }

func (c clients) Bundle() *pki.Bundle {
	s := &corev1.Secret{}
	c.w.must(c.w.mgmt.Get(context.Background(), types.NamespacedName{Namespace: namespace, Name: connect.PKISecretName(clusterName)}, s))
	b, err := pki.ParseBundle(s.Data[connect.PKISecretKey])
	c.w.must(err)
	b, err = b.WithRotation(s.Data[connect.PKIRotationKey])
	c.w.must(err)
	return b
}

// TakenOn is true of a machine that runs what is declared in this phase: see takeOn.
func (c clients) TakenOn(_ context.Context, address string) error {
	r := c.Bundle().Rotation()
	for _, m := range c.w.declared() {
		if m.Spec.ForProvider.Address == address && m.Status.AtProvider.Config.Rotation == string(r.Of)+"/"+string(r.Phase) {
			return nil
		}
	}
	return errors.New("certificate signed by unknown authority")
}

func (clients) GivenCredentials() bool { return false }

func (clients) Drain() v1alpha1.MachineDrain { return v1alpha1.MachineDrain{} }

// start begins a new process: nothing in memory is left of the one before.
func (w *world) start() {
	if w.reconciler != nil {
		w.background.Stop()
	}
	w.Revive()
	background := act.NewBackground()
	s := survey.NewWith(w.mgmt, kit.Unindexed{Reader: w.mgmt}, w.Access(), w.clock)
	locks := disruption.NewLocker(clusterlock.New(w.mgmt, w.mgmt, w.clock), w.mgmt)
	w.reconciler = &reconciler{
		kube: w.mgmt, reader: w.mgmt, survey: s, cache: s.Cache(), clock: w.clock, events: event.NewNopRecorder(), wait: requeue.Interval,
		hints: requeue.NewHints(0), locks: locks, runner: disruption.NewRunner(locks, s, s.Cache(), act.New(w.mgmt, w.clock, background)),
		background: background, snapshots: func(context.Context, *v1alpha1.TalosCluster) (*snapshotstore.Repository, error) {
			return w.kept, w.shut
		},
		open: func(context.Context, *v1alpha1.TalosCluster, bool) (wiring.Clients, error) { return clients{w: w}, nil },
	}
}

// quiet waits for the end of what was begun in the background, which takes no time of the clock.
func (w *world) quiet() {
	running := func(s step.Step) bool {
		return w.background.Running(facts.Disruption{Kind: v1alpha1.TalosOperationKind, UID: weekly, Purpose: string(s)}.String())
	}
	purposes := []step.Step{step.Defragment, step.Snapshot, step.Step(v1alpha1.OperationRestore), purposeVerify, purposeCopy}
	idle := lab.Holds(func() bool { return !slices.ContainsFunc(purposes, running) })
	w.t.Helper()
	if err := lab.Poll(context.Background(), "the background calls end", 10*time.Second, time.Millisecond, idle); err != nil {
		w.t.Fatal(err)
	}
}

// pass once over the operation, and let time pass. A process that has ended is started again.
func (w *world) pass() {
	w.t.Helper()
	_, err := w.Reconcile(context.Background(), reconcile.Request{Namespace: namespace, Name: weekly})
	w.quiet()
	if w.Dead() {
		w.start()
	} else if err != nil {
		w.t.Fatalf("a pass failed: %v; writes: %q", err, w.Writes)
	}
	down := slices.DeleteFunc(slices.Clone(w.Machines), func(m *fakecluster.Machine) bool { return m.Stage == "running" && !m.Unreachable })
	if len(down) > max(w.together, 1) && !w.Teardown {
		w.Violatedf("%d machines are down at once", len(down))
	}
	w.most = max(w.most, len(down))
	w.Settle()
	w.clock.Step(requeue.Interval)
}

// until passes until something is so.
func (w *world) until(what string, is func(*v1alpha1.TalosOperation) bool) *v1alpha1.TalosOperation {
	w.t.Helper()
	for range 100 {
		if op := w.operation(); is(op) {
			return op
		}
		w.pass()
	}
	w.t.Fatalf("never: %s; it says %+v; writes: %q", what, w.operation().Status, w.Writes)
	return nil
}

func (w *world) is(phase v1alpha1.OperationPhase) func(*v1alpha1.TalosOperation) bool {
	return func(op *v1alpha1.TalosOperation) bool { return op.Status.Phase == phase }
}

func (w *world) operation() *v1alpha1.TalosOperation {
	w.t.Helper()
	op := &v1alpha1.TalosOperation{}
	w.must(w.mgmt.Get(context.Background(), types.NamespacedName{Namespace: namespace, Name: weekly}, op))
	return op
}

func (w *world) change(how func(*v1alpha1.TalosOperation)) {
	w.t.Helper()
	op := w.operation()
	how(op)
	w.must(w.mgmt.Update(context.Background(), op))
}

// rests fails the test unless nothing is left of the operation: no lock, and no cordon but those that are expected.
func (w *world) rests(cordoned ...string) {
	w.t.Helper()
	leases := &coordinationv1.LeaseList{}
	w.must(w.mgmt.List(context.Background(), leases))
	nodes, err := w.Kube.CoreV1().Nodes().List(context.Background(), metav1.ListOptions{})
	w.must(err)
	var left []string
	for _, n := range nodes.Items {
		if n.Spec.Unschedulable {
			left = append(left, n.GetName())
		}
	}
	if diff := cmp.Diff(cordoned, left); diff != "" || len(leases.Items) > 0 {
		w.t.Errorf("%d locks are held; cordoned Nodes: -want, +got:\n%s", len(leases.Items), diff)
	}
}

// boots are how often each machine has booted, by their names.
func (w *world) boots() string {
	var all []string
	for _, m := range w.Machines {
		all = append(all, fmt.Sprintf("%s %d", m.Name, m.Boots))
	}
	return strings.Join(all, ", ")
}

func (w *world) wantBoots(want string) {
	w.t.Helper()
	if got := w.boots(); got != want {
		w.t.Errorf("boots: %s, want %s; writes: %q", got, want, w.Writes)
	}
}

func everybody(kind v1alpha1.OperationKind) v1alpha1.TalosOperationSpec {
	return v1alpha1.TalosOperationSpec{
		Kind: kind, Targets: v1alpha1.OperationTargets{Machines: []string{"cp-1", "cp-2", "cp-3", "w-1"}},
	}
}

func TestReboot(t *testing.T) {
	w := newWorld(t, 3, everybody(v1alpha1.OperationReboot))
	op := w.until("it is over", w.is(v1alpha1.OperationSucceeded))
	w.rests()
	w.wantBoots("cp-1 1, cp-2 1, cp-3 1, w-1 1")
	var turns []string
	for _, turn := range op.Status.Turns {
		turns = append(turns, turn.Machine)
	}
	if diff := cmp.Diff([]string{"cp-2", "cp-3", "cp-1", "w-1"}, turns); diff != "" {
		t.Errorf("turns: -want, +got:\n%s", diff)
	}
	if op.Status.Progress != "4/4" || op.Status.FinishedAt == nil || len(op.GetFinalizers()) > 0 ||
		op.Status.GetCondition(v1alpha1.TypeSucceeded).Status != corev1.ConditionTrue {
		t.Errorf("it says %+v, with finalizers %q", op.Status, op.GetFinalizers())
	}
	written := len(w.Writes)
	w.pass()
	if len(w.Writes) > written {
		t.Errorf("a finished operation goes on: %q", w.Writes[written:])
	}
}

// TestRebootWithoutACNI checks that a reboot does not wait for a Node that was NotReady before.
func TestRebootWithoutACNI(t *testing.T) {
	w := newWorld(t, 3, everybody(v1alpha1.OperationReboot))
	for _, m := range w.Machines {
		w.SetNodeReady(m.Name, corev1.ConditionFalse)
	}
	w.until("it is over", w.is(v1alpha1.OperationSucceeded))
	w.wantBoots("cp-1 1, cp-2 1, cp-3 1, w-1 1")
}

// TestWorkersRunConcurrently: of many workers one has its turn first, and then as many at a time as a rollout may change.
func TestWorkersRunConcurrently(t *testing.T) {
	spec := v1alpha1.TalosOperationSpec{Kind: v1alpha1.OperationReboot, Targets: v1alpha1.OperationTargets{Role: v1alpha1.RoleWorker}}
	begin := func(t *testing.T, more, together int) *world {
		w := newWorld(t, 1, spec)
		for i := range more {
			w.declare(w.Join(fmt.Sprintf("w-%d", i+2), false), v1alpha1.RoleWorker)
		}
		c, limit := w.cluster(), intstr.FromInt(together)
		c.Spec.ForProvider.Rollout.MaxUnavailable = &limit
		w.must(w.mgmt.Update(t.Context(), c))
		w.Writes = nil
		return w
	}
	w := begin(t, 5, 3)
	w.until("the first had its turn", func(op *v1alpha1.TalosOperation) bool { return op.Status.Progress == "1/6" })
	if w.most != 1 {
		t.Errorf("%d went down before one was known to come back", w.most)
	}
	w.together = 3
	w.until("it is over", w.is(v1alpha1.OperationSucceeded))
	if w.most != 3 {
		t.Errorf("%d at most were down at the same time", w.most)
	}
	survives(t, func(t *testing.T) ordeal {
		w := begin(t, 2, 2)
		w.together = 2
		return ordeal{world: w, holds: func() { w.wantBoots("cp-1 0, w-1 1, w-2 1, w-3 1") }}
	})
}

// TestDeferredOperationHoldsNoLock: an operation that waits for an odd number of control planes holds nothing, so that its cure gets through, and goes on by
// itself then.
func TestDeferredOperationHoldsNoLock(t *testing.T) {
	w := newWorld(t, 4, v1alpha1.TalosOperationSpec{
		Kind: v1alpha1.OperationReboot, Targets: v1alpha1.OperationTargets{Machines: []string{"w-1"}},
	})
	op := w.until("it is parked", w.is(v1alpha1.OperationPaused))
	if c := op.Status.GetCondition(v1alpha1.TypePaused); c.Reason != reasons.ClusterTransitioning || op.Status.Plan.WayOut == "" {
		t.Errorf("it says %+v and plans %+v", c, op.Status.Plan)
	}
	w.pass()
	w.rests()
	fourth := &v1alpha1.TalosMachine{Namespace: namespace, Name: "cp-4"}
	w.must(w.mgmt.Delete(t.Context(), fourth))
	delete(w.Members, w.Machine("cp-4").Member)
	w.until("it is over", w.is(v1alpha1.OperationSucceeded))
	w.wantBoots("cp-1 0, cp-2 0, cp-3 0, cp-4 0, w-1 1")
}

// TestPausedOperationLeavesLockQueue: whoever waits for the lock and is paused does not keep others from it.
func TestPausedOperationLeavesLockQueue(t *testing.T) {
	w := newWorld(t, 3, everybody(v1alpha1.OperationReboot))
	locks := clusterlock.New(w.mgmt, w.mgmt, w.clock)
	lease := types.NamespacedName{Namespace: namespace, Name: clusterlock.LeaseName(clusterName)}
	_, err := locks.Join(t.Context(), lease, clusterlock.Holder{Kind: v1alpha1.TalosMachineKind, Name: "w-1", UID: "uid-w-1"}, 2)
	w.must(err)
	waiting := func() int {
		info, err := locks.Peek(t.Context(), lease)
		w.must(err)
		return len(info.Waiting)
	}
	w.until("it waits for the lock", func(*v1alpha1.TalosOperation) bool { return waiting() == 1 })
	w.change(func(op *v1alpha1.TalosOperation) { op.Spec.Paused = true })
	w.pass()
	if n := waiting(); n != 0 {
		t.Errorf("%d are in line for the lock", n)
	}
}

// TestStopBeforeFirstMachineReleasesLock stops an operation that has the lock, whose process has died before it wrote down whose turn it is. Others would
// wait five minutes for a lock that nobody needs.
func TestStopBeforeFirstMachineReleasesLock(t *testing.T) {
	for phase, how := range map[v1alpha1.OperationPhase]func(*v1alpha1.TalosOperation){
		v1alpha1.OperationPaused:    func(op *v1alpha1.TalosOperation) { op.Spec.Paused = true },
		v1alpha1.OperationCancelled: func(op *v1alpha1.TalosOperation) { op.Spec.Cancel = true },
	} {
		t.Run(string(phase), func(t *testing.T) {
			w := newWorld(t, 3, everybody(v1alpha1.OperationReboot))
			w.DieAt = 1
			w.pass()
			leases := &coordinationv1.LeaseList{}
			if w.must(w.mgmt.List(t.Context(), leases)); len(leases.Items) != 1 || len(w.operation().Status.Turns) > 0 {
				t.Fatalf("the process has not died with the lock: %q", w.Writes)
			}
			w.change(how)
			w.until("it has stopped", w.is(phase))
			w.rests()
		})
	}
}

// TestPausedPlan: whoever has paused an operation wants to know whether it may go on.
func TestPausedPlan(t *testing.T) {
	w := newWorld(t, 4, v1alpha1.TalosOperationSpec{
		Kind: v1alpha1.OperationReboot, Targets: v1alpha1.OperationTargets{Machines: []string{"w-1"}}, Paused: true,
	})
	op := w.until("it is paused", w.is(v1alpha1.OperationPaused))
	if c := op.Status.GetCondition(
		v1alpha1.TypePaused,
	); c.Reason != reasons.PausedByUser ||
		op.Status.Plan.Reason != reasons.ClusterTransitioning {
		t.Errorf("it says %+v and plans %+v", c, op.Status.Plan)
	}
}

// TestStopped stops an operation at a machine that is cordoned, and at one that is down.
func TestStopped(t *testing.T) {
	pause := func(op *v1alpha1.TalosOperation) { op.Spec.Paused = true }
	cancel := func(op *v1alpha1.TalosOperation) { op.Spec.Cancel = true }
	cordoned := func(w *world) bool { return slices.Contains(w.Writes, "kubernetes: patch nodes") }
	down := func(w *world) bool { return slices.Contains(w.Writes, "cp-2: Reboot") }
	for name, tc := range map[string]struct {
		when  func(*world) bool
		how   func(*v1alpha1.TalosOperation)
		phase v1alpha1.OperationPhase
		boots string
	}{
		"PausedBefore":    {cordoned, pause, v1alpha1.OperationPaused, "cp-1 0, cp-2 0, cp-3 0, w-1 0"},
		"PausedDown":      {down, pause, v1alpha1.OperationPaused, "cp-1 0, cp-2 1, cp-3 0, w-1 0"},
		"CancelledBefore": {cordoned, cancel, v1alpha1.OperationCancelled, "cp-1 0, cp-2 0, cp-3 0, w-1 0"},
		"CancelledDown":   {down, cancel, v1alpha1.OperationCancelled, "cp-1 0, cp-2 1, cp-3 0, w-1 0"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, 3, everybody(v1alpha1.OperationReboot))
			w.until("it has begun", func(*v1alpha1.TalosOperation) bool { return tc.when(w) })
			w.change(tc.how)
			w.until("it has stopped", w.is(tc.phase))
			w.rests()
			w.wantBoots(tc.boots)
			if tc.phase == v1alpha1.OperationCancelled {
				return
			}
			w.change(func(op *v1alpha1.TalosOperation) { op.Spec.Paused = false })
			w.until("it is over", w.is(v1alpha1.OperationSucceeded))
			w.wantBoots("cp-1 1, cp-2 1, cp-3 1, w-1 1")
		})
	}
}

// TestDeleted: an operation that is deleted midway gives its machine back before it goes.
func TestDeleted(t *testing.T) {
	w := newWorld(t, 3, everybody(v1alpha1.OperationReboot))
	w.until("a Node is cordoned", func(*v1alpha1.TalosOperation) bool { return slices.Contains(w.Writes, "kubernetes: patch nodes") })
	w.must(w.mgmt.Delete(t.Context(), w.operation()))
	for range 10 {
		w.pass()
	}
	w.rests()
	w.wantBoots("cp-1 0, cp-2 0, cp-3 0, w-1 0")
	l := &v1alpha1.TalosOperationList{}
	if w.must(w.mgmt.List(t.Context(), l)); len(l.Items) > 0 {
		t.Errorf("it is still there: %+v", l.Items[0].ObjectMeta)
	}
}

// TestClusterGone: without its cluster an operation that had begun is over, and one that had not waits for it.
func TestClusterGone(t *testing.T) {
	for name, begun := range map[string]bool{"Before": false, "Midway": true} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, 3, everybody(v1alpha1.OperationReboot))
			want := v1alpha1.OperationPending
			if begun {
				want = v1alpha1.OperationCancelled
				w.until("it has begun", func(op *v1alpha1.TalosOperation) bool { return len(op.Status.Turns) > 0 })
			}
			w.must(w.mgmt.Delete(t.Context(), &v1alpha1.TalosCluster{Namespace: namespace, Name: clusterName}))
			w.clock.Step(requeue.Interval)
			w.pass()
			if got := w.operation().Status; got.Phase != want {
				t.Errorf("it is %s: %s", got.Phase, got.Message)
			}
		})
	}
}

// TestShutdown: a machine that is off stays cordoned, and no other control plane is taken down beside it.
func TestShutdown(t *testing.T) {
	w := newWorld(t, 3, v1alpha1.TalosOperationSpec{
		Kind: v1alpha1.OperationShutdown, Targets: v1alpha1.OperationTargets{Machines: []string{"cp-2", "cp-3"}},
	})
	w.OnWrite = func(what string) {
		if name, off := strings.CutSuffix(what, ": Shutdown"); off {
			go w.notReady(name)
		}
	}
	op := w.until("the second one is refused", func(op *v1alpha1.TalosOperation) bool {
		return op.Status.Plan != nil && op.Status.Plan.Verdict == v1alpha1.PlanBlocked
	})
	if op.Status.Plan.Reason != reasons.QuorumWouldBreak || op.Status.Progress != "1/2" {
		t.Errorf("it says %+v, plan %+v", op.Status, op.Status.Plan)
	}
	w.rests("cp-2")
}

// notReady is what Kubernetes says of a Node whose machine is off.
func (w *world) notReady(name string) {
	n, err := w.Kube.Tracker().Get(corev1.SchemeGroupVersion.WithResource("nodes"), "", name)
	if node, ok := n.(*corev1.Node); ok && err == nil {
		node = node.DeepCopy()
		node.Status.Conditions[0].Status = corev1.ConditionFalse
		_ = w.Kube.Tracker().Update(corev1.SchemeGroupVersion.WithResource("nodes"), node, "")
	}
}

// TestDefragment: one member after the other gives back what it does not use, the leader last. Who has nothing to give back is left alone.
func TestDefragment(t *testing.T) {
	w := newWorld(t, 3, v1alpha1.TalosOperationSpec{
		Kind: v1alpha1.OperationDefragment, Targets: v1alpha1.OperationTargets{Role: v1alpha1.RoleControlPlane},
	})
	w.Machine("cp-1").Unused, w.Machine("cp-3").Unused = 500, 500
	w.until("it is over", w.is(v1alpha1.OperationSucceeded))
	w.rests()
	w.wantBoots("cp-1 0, cp-2 0, cp-3 0, w-1 0")
	sent := slices.DeleteFunc(slices.Clone(w.Writes), func(what string) bool { return strings.HasPrefix(what, "management:") })
	if diff := cmp.Diff([]string{"cp-3: Defragment", "cp-1: Defragment"}, sent); diff != "" {
		t.Errorf("sent: -want, +got:\n%s", diff)
	}
}

// TestTTL: what finished long enough ago is given to the garbage collector.
func TestTTL(t *testing.T) {
	spec, ttl := everybody(v1alpha1.OperationReboot), int32(60)
	spec.TTLSecondsAfterFinished = &ttl
	w := newWorld(t, 3, spec)
	op := w.until("it is over", w.is(v1alpha1.OperationSucceeded))
	if len(op.GetOwnerReferences()) > 0 {
		t.Error("it goes at once")
	}
	w.until("it may go", func(op *v1alpha1.TalosOperation) bool { return len(op.GetOwnerReferences()) > 0 })
	if after := w.clock.Since(op.Status.FinishedAt.Time); after.Seconds() < 60 {
		t.Errorf("it goes after %s", after)
	}
}

// TestReset: a worker is drained, wiped, and left blank.
func TestReset(t *testing.T) {
	w := newWorld(t, 3, v1alpha1.TalosOperationSpec{
		Kind: v1alpha1.OperationReset, Targets: v1alpha1.OperationTargets{Role: v1alpha1.RoleWorker},
	})
	w.until("it is over", w.is(v1alpha1.OperationSucceeded))
	w.rests("w-1")
	if m := w.Machine("w-1"); m.Stage != "maintenance" {
		t.Errorf("w-1 is in stage %s; writes: %q", m.Stage, w.Writes)
	}
}

// TestReinstall gives the word for a machine that lost its disk, names the disk before, and waits until the machine works.
func TestReinstall(t *testing.T) {
	for name, tc := range map[string]struct{ dies, calledOff bool }{"Whole": {}, "KilledAtTheWord": {dies: true}, "CalledOff": {calledOff: true}} {
		t.Run(name, func(t *testing.T) { reinstalls(t, tc.dies, tc.calledOff) })
	}
}

func reinstalls(t *testing.T, dies, calledOff bool) {
	t.Helper()
	w := newWorld(t, 3, v1alpha1.TalosOperationSpec{
		Kind: v1alpha1.OperationReinstall, Targets: v1alpha1.OperationTargets{Machines: []string{"cp-3"}},
	})
	op := w.until("it says that it runs", func(op *v1alpha1.TalosOperation) bool { return op.Status.Plan != nil })
	if op.Status.Plan.Reason != reasons.NotBlank {
		t.Errorf("it plans %+v", op.Status.Plan)
	}
	mg := func() *v1alpha1.TalosMachine {
		m := &v1alpha1.TalosMachine{}
		w.must(w.mgmt.Get(t.Context(), types.NamespacedName{Namespace: namespace, Name: "cp-3"}, m))
		return m
	}
	joined := mg()
	joined.SetAnnotations(map[string]string{v1alpha1.AnnotationJoined: w.Machine("cp-3").UUID})
	w.must(w.mgmt.Update(t.Context(), joined))
	w.Machine("cp-3").LoseDisk()
	if dies {
		w.DieAt = len(w.Writes) + 1
	}
	op = w.until("the word is given", func(*v1alpha1.TalosOperation) bool { return mg().GetAnnotations()[v1alpha1.AnnotationRejoin] != "" })
	word, steps := mg().GetAnnotations()[v1alpha1.AnnotationRejoin], strings.Join(op.Status.Plan.Steps, " ")
	if word != w.Machine("cp-3").UUID || !strings.Contains(steps, "configure cp-3 (this overwrites the disk") {
		t.Errorf("the word is %q, and the plan %q", word, steps)
	}
	if calledOff {
		w.change(func(op *v1alpha1.TalosOperation) { op.Spec.Cancel = true })
		w.until("it is called off", w.is(v1alpha1.OperationCancelled))
		if word := mg().GetAnnotations()[v1alpha1.AnnotationRejoin]; word != "" {
			t.Errorf("it may still be installed again: %q", word)
		}
		return
	}
	m := w.Machine("cp-3")
	m.Active, m.Persistent, m.Stage = []byte("config"), []byte("config"), "running" // Which is for the controller of machines to do.
	works := mg()
	works.SetConditions(xpv2.Available())
	w.must(w.mgmt.Status().Update(t.Context(), works))
	w.until("it is over", w.is(v1alpha1.OperationSucceeded))
	w.rests()
}

// TestRenewCredentials asks the cluster, and ends when that is done.
func TestRenewCredentials(t *testing.T) {
	w := newWorld(t, 3, v1alpha1.TalosOperationSpec{Kind: v1alpha1.OperationRenewCredentials})
	publish := func(change func(*v1alpha1.TalosCluster)) {
		c := w.cluster()
		change(c)
		w.must(w.mgmt.Update(t.Context(), c))
	}
	publish(func(c *v1alpha1.TalosCluster) {
		c.SetWriteConnectionSecretToReference(&xpv2.LocalSecretReference{Name: "prod-connection"})
	})
	history := lagging.NewHistory()
	w.must(history.Write(t.Context(), w.mgmt, w.cluster(), func() error {
		_, err := w.Reconcile(t.Context(), reconcile.Request{NamespacedName: client.ObjectKeyFromObject(w.operation())})
		return err
	}))
	requested, err := time.Parse(time.RFC3339, w.cluster().GetAnnotations()[v1alpha1.AnnotationRenewCredentials])
	if err != nil || !requested.After(w.clock.Now()) {
		t.Errorf("the request for %s (%v) does not cover credentials that were issued at %s", requested, err, w.clock.Now())
	}
	w.kube = lagging.New(w.mgmt, history, 0, &v1alpha1.TalosCluster{}) // The cache does not have the request yet.
	w.pass()
	w.kube = w.mgmt
	if op := w.operation(); op.Status.FinishedAt != nil {
		t.Errorf("it is over before anything was issued: %+v", op.Status)
	}
	publish(func(c *v1alpha1.TalosCluster) { delete(c.Annotations, v1alpha1.AnnotationRenewCredentials) })
	op := w.until("it is over", w.is(v1alpha1.OperationSucceeded))
	const want = "Renewed the credentials of TalosCluster prod"
	for _, got := range []string{op.Status.Message, op.Status.GetCondition(v1alpha1.TypeSucceeded).Message} {
		if got != want {
			t.Errorf("final message: got %q, want %q", got, want)
		}
	}
}

// outdatedCache returns the same survey, whatever has changed since.
type outdatedCache struct {
	survey.CacheReader

	cluster facts.Cluster
}

func (c outdatedCache) WithTarget(context.Context, types.NamespacedName, facts.MachineID) (facts.Cluster, error) {
	return c.cluster, nil
}

// TestRenewalOfDeletedCluster checks that a request that has disappeared with its cluster does not count as served.
func TestRenewalOfDeletedCluster(t *testing.T) {
	w := newWorld(t, 3, v1alpha1.TalosOperationSpec{Kind: v1alpha1.OperationRenewCredentials})
	c := w.cluster()
	c.SetWriteConnectionSecretToReference(&xpv2.LocalSecretReference{Name: "prod-connection"})
	w.must(w.mgmt.Update(t.Context(), c))
	w.until("the renewal is requested", func(*v1alpha1.TalosOperation) bool {
		return w.cluster().GetAnnotations()[v1alpha1.AnnotationRenewCredentials] != ""
	})
	f, err := w.cache.WithTarget(t.Context(), client.ObjectKeyFromObject(c), "")
	w.must(err)
	w.cache = outdatedCache{w.cache, f}
	w.must(w.mgmt.Delete(t.Context(), c))
	w.pass()
	if got := w.operation().Status.Phase; got != v1alpha1.OperationCancelled {
		t.Errorf("phase = %s, want %s", got, v1alpha1.OperationCancelled)
	}
}
