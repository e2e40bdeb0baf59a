package disruption

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	kerrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	testclock "k8s.io/utils/clock/testing"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/act"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/guard"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/kube/clusterlock"
	"github.com/maesh/provider-ichor/internal/survey"
	"github.com/maesh/provider-ichor/internal/talos"
	"github.com/maesh/provider-ichor/internal/test/fakecluster"
)

var testNow = time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)

// A world is one machine that a Runner disturbs: real locks on a fake API server, and a survey, a machine and a Node that tests change.
type world struct {
	t       *testing.T
	kube    client.Client
	clock   *testclock.FakeClock
	locks   *counted
	runner  *Runner
	work    Work
	machine fakecluster.API
	nodes   kubernetes.Interface
	// calls are those that would change the machine, and refusal what it answers to them.
	calls   int
	refusal error
	// background runs the long calls.
	background *act.Background

	// facts are what every survey finds; the Node of the machine is looked at each time.
	facts facts.Cluster
	// blind is what a look before the lock fails with, and down what one under the lock does.
	blind, down error
	// meanwhile happens while the cluster is surveyed under the lock.
	meanwhile func()
	// changed is how often earlier snapshots were given up.
	changed int
	// dark is true while the Kubernetes API of the cluster does not answer.
	dark bool
	// noLeases is what the API server answers to who creates a Lease.
	noLeases error
	// monitoring, turn and admit control the Rollout methods of the workflow.
	monitoring bool
	turn       func(facts.Cluster) step.Decision
	admit      func(context.Context) (int, error)
}

func newWorld(t *testing.T) *world {
	t.Helper()
	s := runtime.NewScheme()
	if err := errors.Join(clientgoscheme.AddToScheme(s), v1alpha1.AddToScheme(s)); err != nil {
		t.Fatal(err)
	}
	w := &world{t: t, clock: testclock.NewFakeClock(testNow)}
	prod := fakecluster.New(t)
	m := prod.Join("cp-1", true)
	m.Fault = func(string) (bool, error) { w.calls++; return w.refusal == nil, w.refusal }
	w.machine, w.nodes = prod.API(m.Address, false), prod.Kube
	w.kube = fake.NewClientBuilder().WithScheme(s).WithObjects(controlPlanes(3)...).WithInterceptorFuncs(interceptor.Funcs{
		Create: func(ctx context.Context, c client.WithWatch, o client.Object, opts ...client.CreateOption) error {
			if w.noLeases != nil {
				return w.noLeases
			}
			return c.Create(ctx, o, opts...)
		},
	}).Build()
	w.locks = &counted{Locks: clusterlock.New(w.kube, w.kube, w.clock)}
	w.background = act.NewBackground()
	t.Cleanup(w.background.Stop)
	w.runner = NewRunner(NewLocker(w.locks, w.kube), w, cached{w: w}, act.New(w.kube, w.clock, w.background))

	mg := &v1alpha1.TalosMachine{}
	if err := w.kube.Get(t.Context(), types.NamespacedName{Namespace: cluster.Namespace, Name: "cp-1"}, mg); err != nil {
		t.Fatal(err)
	}
	mg.SetUID(mine.UID)
	w.work = Work{Cluster: cluster, By: mine, Object: mg, Clients: clients{w}}
	w.facts = facts.Cluster{Source: facts.Survey, TakenAt: testNow, Machines: []facts.Machine{{
		ID: "1", Name: "cp-1", Role: facts.ControlPlane,
		Live:     facts.Of(facts.Live{Mode: facts.Configured, UUID: m.UUID, BootID: facts.Of("boot-0-of-cp-1")}),
		Approved: true, UUID: m.UUID,
	}}}
	return w
}

// Names of surveys. Verbs of tests tell by them whether they are asked before the lock is taken or under it.
const (
	ahead  = "before the machine is asked"
	before = "before the lock"
	under  = "under the lock"
)

func (w *world) look(name string) facts.Cluster {
	f := w.facts
	f.Name, f.Machines = name, append([]facts.Machine(nil), f.Machines...)
	for i := range f.Machines {
		n := w.node()
		if w.dark {
			continue
		}
		f.Machines[i].Node = facts.Of(facts.Node{
			Exists: true, Name: "cp-1", Cordoned: n.Spec.Unschedulable, OwnCordon: n.GetAnnotations()[v1alpha1.AnnotationCordonedBy] != "",
		})
	}
	return f
}

// cached is the survey cache of a world.
type cached struct {
	survey.CacheReader
	w *world
}

func (c cached) WithTarget(context.Context, types.NamespacedName, facts.MachineID) (facts.Cluster, error) {
	return c.w.look(before), c.w.blind
}

func (c cached) Cluster(context.Context, types.NamespacedName, time.Duration) (facts.Cluster, error) {
	return c.w.look(ahead), c.w.blind
}

func (w *world) Cluster(context.Context, types.NamespacedName, facts.MachineID) (facts.Cluster, error) {
	if w.meanwhile != nil {
		w.meanwhile()
	}
	return w.look(under), w.down
}

func (cached) Expire(types.NamespacedName) {}

func (c cached) Invalidate(types.NamespacedName) { c.w.changed++ }

func (w *world) Objects(context.Context, types.NamespacedName) (facts.Cluster, error) {
	return w.facts, nil
}

func (w *world) Machine(string) act.Machine                               { return w.machine }
func (w *world) Session(string) act.Session                               { return w.machine }
func (w *world) MaintenanceSession(string, string) act.MaintenanceSession { return w.machine }

// clients are the clients of a world.
type clients struct{ *world }

func (clients) Objects() (dynamic.Interface, error) { return nil, errBoom }

func (w *world) Kubernetes() (kubernetes.Interface, error) {
	if w.dark {
		return nil, errBoom
	}
	return w.nodes, nil
}

func (w *world) other() *clusterlock.Locks             { return clusterlock.New(w.kube, w.kube, w.clock) }
func (w *world) do(fn func(ctx context.Context) error) { must(w.t, fn(w.t.Context())) }
func (w *world) take(l *clusterlock.Locks, h clusterlock.Holder) *clusterlock.Held {
	held, err := l.Acquire(w.t.Context(), leaseKey(cluster), h)
	must(w.t, err)
	return held
}

// join the lock of the cluster as one of at most two.
func (w *world) join(h clusterlock.Holder) {
	_, err := w.other().Join(w.t.Context(), leaseKey(cluster), h, 2)
	must(w.t, err)
}

// see who has the lock, as every pass does: only who was seen can be seen to have vanished.
func (w *world) see() error {
	_, err := w.locks.Peek(w.t.Context(), leaseKey(cluster))
	return err
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func (w *world) node() *corev1.Node {
	n, err := w.nodes.CoreV1().Nodes().Get(w.t.Context(), "cp-1", metav1.GetOptions{})
	must(w.t, err)
	return n
}

// cordon the Node as a pass before this one did.
func (w *world) cordon() {
	n := w.node()
	n.Spec.Unschedulable, n.Annotations = true, map[string]string{v1alpha1.AnnotationCordonedBy: w.work.Disruption().String()}
	_, err := w.nodes.CoreV1().Nodes().Update(w.t.Context(), n, metav1.UpdateOptions{})
	must(w.t, err)
}

// even has a fourth control plane approved.
func (w *world) even() {
	w.do(func(ctx context.Context) error {
		return w.kube.Create(ctx, machine("cp-4", v1alpha1.RoleControlPlane, true, nil))
	})
}

// says is a verb that decides the same whatever it is shown, but for what it says before the lock is taken, if it does.
type says struct {
	exempt     Exemption
	then, soon func(t step.Target) step.Decision
}

func (v says) Exempt(irreversible bool) Exemption {
	if irreversible {
		return Underway
	}
	return v.exempt
}

func (v says) Next(f facts.Cluster) step.Decision {
	m, _ := f.Machine("1")
	if f.Name == before && v.soon != nil {
		return v.soon(step.NewTarget(f, m))
	}
	return v.then(step.NewTarget(f, m))
}

// full adds the optional methods of a workflow.
type full struct {
	says
	w *world
}

func (v full) IsQueued() bool                     { return v.w.turn != nil }
func (v full) Turn(f facts.Cluster) step.Decision { return v.w.turn(f) }
func (v full) IsMonitoring() bool                 { return v.w.monitoring }
func (full) IsLocal(s step.Step) bool             { return s == step.Try }

func (v full) Admit(ctx context.Context) (int, error) {
	if v.w.admit == nil {
		return v.w.work.MaxConcurrent, nil
	}
	return v.w.admit(ctx)
}

func (v full) IsOutdated(context.Context, *guard.Refusal) bool {
	return v.w.facts.Machines[0].AllowDelete
}

func (v full) FinishWithoutLock(ctx context.Context, d step.Act) error {
	return v.w.runner.actor.CompleteUntouched(ctx, v.w.work.Object, d)
}

func (v full) Prepare(_ context.Context, _ step.Act, in *act.Inputs) error {
	in.Install.UUID = v.w.facts.Machines[0].UUID
	return nil
}

func acts(s step.Step) func(step.Target) step.Decision {
	return func(t step.Target) step.Decision {
		a := t.Act(s, "doing it")
		a.Final = s == step.Release
		return a
	}
}

func free(t step.Target) step.Decision {
	a := t.Act(step.Release, "nothing was sent to it")
	a.Free, a.Final = true, true
	return a
}

func waitsWith(l step.Lock) func(step.Target) step.Decision {
	return func(step.Target) step.Decision {
		return step.Wait{Reason: reasons.WaitingForVolumes, Message: "waiting", Lock: l}
	}
}

func refuses(r reasons.Reason, l step.Lock) func(step.Target) step.Decision {
	return func(step.Target) step.Decision {
		return step.Refuse{Refusal: guard.Refuse(r, "Do this", "No"), Lock: l}
	}
}

func done(step.Target) step.Decision { return step.Done{} }

// An end is what a pass leaves behind.
type end struct {
	Result step.Result
	Reason reasons.Reason
	// Holder of the lock, by name.
	Holder string
	// Untouched is true if the lock was never asked for.
	Untouched bool
	Cordoned  bool
	// Calls that the machine got.
	Calls     int
	Elsewhere bool
	Err       bool
}

var errBoom = errors.New("boom")

func refusedBy(c talos.Class) error { return &talos.Error{Op: "reboot", Class: c, Err: errBoom} }

func terminatingNamespace() error {
	err := kerrors.NewForbidden(corev1.Resource("leases"), "prod", errBoom)
	err.ErrStatus.Details.Causes = []metav1.StatusCause{{Type: corev1.NamespaceTerminatingCause}}
	return err
}

func TestRun(t *testing.T) {
	held := func(w *world) { w.take(w.locks.Locks, mine) }
	cases := map[string]struct {
		reason string
		before func(w *world)
		verb   says
		want   end
	}{
		"Acts": {
			reason: "One step is taken, and the lock is kept for the next one.",
			verb:   says{then: acts(step.Cordon)},
			want:   end{Result: step.Acted, Holder: "cp-1", Cordoned: true},
		},
		"Finishes": {
			reason: "Nothing is left to do, so others may have the lock.",
			before: held, verb: says{then: done},
			want: end{Result: step.Finished},
		},
		"Releases": {
			reason: "The last step of a removal gives the lock back.",
			before: held, verb: says{then: acts(step.Release)},
			want: end{Result: step.Finished},
		},
		"WaitKeeps": {
			reason: "What was begun keeps the lock while it waits.",
			before: held, verb: says{then: waitsWith(step.Keep)},
			want: end{Result: step.Waits, Reason: reasons.WaitingForVolumes, Holder: "cp-1"},
		},
		"WaitGivesBack": {
			reason: "Others may be what is waited for.",
			before: held, verb: says{then: waitsWith(step.ReleaseLock)},
			want: end{Result: step.Waits, Reason: reasons.WaitingForVolumes},
		},
		"WaitUndoes": {
			reason: "A machine that gives the lock back is not left cordoned.",
			before: func(w *world) { held(w); w.cordon() }, verb: says{then: waitsWith(step.Undo)},
			want: end{Result: step.Waits, Reason: reasons.WaitingForVolumes},
		},
		"WaitLends": {
			reason: "What endangers nobody lends its lock although there is only forward.",
			before: func(w *world) { w.do(w.take(w.locks.Locks, mine).MarkIrreversible) }, verb: says{then: waitsWith(step.Lend)},
			want: end{Result: step.Waits, Reason: reasons.WaitingForVolumes},
		},
		"IrreversibleIsKept": {
			reason: "A half-done disruption is finished before another one begins, whatever it waits for.",
			before: func(w *world) { w.do(w.take(w.locks.Locks, mine).MarkIrreversible); w.cordon() }, verb: says{then: waitsWith(step.Undo)},
			want: end{Result: step.Waits, Reason: reasons.WaitingForVolumes, Holder: "cp-1", Cordoned: true},
		},
		"Refuses": {
			reason: "A refusal is an error, and undoes what it says.",
			before: func(w *world) { held(w); w.cordon() }, verb: says{then: refuses(reasons.QuorumWouldBreak, step.Undo)},
			want: end{Result: step.Refused, Reason: reasons.QuorumWouldBreak, Err: true},
		},
		"UndoFails": {
			reason: "A machine that cannot be uncordoned keeps the lock: it would be a second one out of service.",
			before: func(w *world) { held(w); w.cordon(); w.dark = true }, verb: says{then: refuses(reasons.QuorumWouldBreak, step.Undo)},
			want: end{Result: step.Refused, Reason: reasons.QuorumWouldBreak, Holder: "cp-1", Cordoned: true, Err: true},
		},
		"Underway": {
			reason: "While a long call runs, nothing else is done to the machine, and nobody is asked.",
			before: func(w *world) {
				w.background.Go(act.Owner{}, w.work.Disruption().String(), act.Call{Step: step.LeaveEtcd}, func(ctx context.Context) error {
					<-ctx.Done()
					return nil
				})
			},
			verb: says{then: acts(step.Reboot)},
			want: end{Result: step.Underway, Untouched: true},
		},
		"PreviewWaits": {
			reason: "Who would give the lock back at once does not take it.",
			verb:   says{then: waitsWith(step.ReleaseLock)},
			want:   end{Result: step.Waits, Reason: reasons.WaitingForVolumes, Untouched: true},
		},
		"PreviewLends": {
			reason: "Nor does who would lend it to others.",
			verb:   says{then: waitsWith(step.Lend)},
			want:   end{Result: step.Waits, Reason: reasons.WaitingForVolumes, Untouched: true},
		},
		"PreviewRefuses": {
			reason: "Nor does who would be refused.",
			verb:   says{then: refuses(reasons.QuorumWouldBreak, step.ReleaseLock)},
			want:   end{Result: step.Refused, Reason: reasons.QuorumWouldBreak, Err: true, Untouched: true},
		},
		"PreviewNotAllowed": {
			reason: "A deletion that nobody has allowed takes no lock.",
			verb:   says{then: refuses(reasons.NotAllowed, step.ReleaseLock)},
			want:   end{Result: step.Refused, Reason: reasons.NotAllowed, Err: true, Untouched: true},
		},
		"AllowedSincePreview": {
			reason: "A snapshot may be older than the word of a person.",
			before: func(w *world) { w.facts.Machines[0].AllowDelete = true },
			verb:   says{soon: refuses(reasons.NotAllowed, step.ReleaseLock), then: acts(step.Cordon)},
			want:   end{Result: step.Acted, Holder: "cp-1", Cordoned: true},
		},
		"SingleStep": {
			reason: "A single step releases the lock in the same run.",
			before: func(w *world) { w.work.SingleStep = true }, verb: says{then: acts(step.Cordon)},
			want: end{Result: step.Acted, Cordoned: true},
		},
		"CachedFacts": {
			reason: "A step that was decided from cached facts is not executed.",
			before: func(w *world) { w.facts.Source = facts.Cache }, verb: says{then: acts(step.Reboot)},
			want: end{Result: step.Failed, Holder: "cp-1", Err: true},
		},
		"PreviewOutdated": {
			reason: "What is decided under the lock counts, and gives it back.",
			verb:   says{soon: acts(step.Cordon), then: refuses(reasons.QuorumWouldBreak, step.ReleaseLock)},
			want:   end{Result: step.Refused, Reason: reasons.QuorumWouldBreak, Err: true},
		},
		"PreviewTooOld": {
			reason: "A machine that the snapshot does not know yet is looked at under the lock.",
			before: func(w *world) {
				known := w.facts.Machines
				w.facts.Machines, w.meanwhile = nil, func() { w.facts.Machines = known }
			},
			verb: says{soon: refuses(reasons.QuorumWouldBreak, step.ReleaseLock), then: acts(step.Cordon)},
			want: end{Result: step.Acted, Holder: "cp-1", Cordoned: true},
		},
		"PreviewFails": {
			reason: "Who cannot look takes no lock.",
			before: func(w *world) { w.blind = errBoom }, verb: says{then: acts(step.Cordon)},
			want: end{Result: step.Failed, Err: true, Untouched: true},
		},
		"SurveyFails": {
			reason: "What is not known under the lock changes nothing.",
			before: func(w *world) { w.down = errBoom }, verb: says{then: acts(step.Cordon)},
			want: end{Result: step.Failed, Holder: "cp-1", Err: true},
		},
		"FreeRemoval": {
			reason: "What disturbs nobody waits neither for the lock nor for an odd number.",
			before: func(w *world) { w.take(w.other(), theirs); w.even() }, verb: says{then: free},
			want: end{Result: step.Finished, Holder: "cp-2", Untouched: true},
		},
		"FreeNoMore": {
			reason: "A machine that was given something since the snapshot is removed under the lock.",
			verb:   says{soon: free, then: acts(step.Cordon)},
			want:   end{Result: step.Acted, Holder: "cp-1", Cordoned: true},
		},
		"HeldByAnother": {
			reason: "One disruption of a cluster at a time.",
			before: func(w *world) { w.take(w.other(), theirs) }, verb: says{then: acts(step.Cordon)},
			want: end{Result: step.Waits, Reason: reasons.WaitingForLock, Holder: "cp-2"},
		},
		"Full": {
			reason: "Hundreds may wait for their turn, and learn without asking for the lock that it has not come.",
			before: func(w *world) { w.work.MaxConcurrent = 1; w.join(theirs) }, verb: says{then: acts(step.Cordon)},
			want: end{Result: step.Waits, Reason: reasons.WaitingForTurn, Holder: "cp-2", Untouched: true},
		},
		"OneMoreFits": {
			reason: "Several may have their turns at the same time.",
			before: func(w *world) { w.work.MaxConcurrent = 2; w.join(theirs) }, verb: says{then: acts(step.Cordon)},
			want: end{Result: step.Acted, Holder: "cp-2", Cordoned: true},
		},
		"OneOfMany": {
			reason: "The configuration of one of many workers changes nothing that is seen of the cluster, which all others look at, too.",
			before: func(w *world) { w.work.MaxConcurrent = 2 }, verb: says{then: acts(step.Try)},
			want: end{Result: step.Acted, Holder: "cp-1", Calls: 2}, // The running configuration is staged before the try.
		},
		"ManyAreDone": {
			reason: "Who has nothing left to do gives his place back, and needs no look of his own for that.",
			before: func(w *world) { w.work.MaxConcurrent = 2; w.join(mine); w.down = errBoom }, verb: says{then: done},
			want: end{Result: step.Finished},
		},
		"RemovalIsDoneOnlyAfterASurvey": {
			reason: "Cached facts must not release a finalizer.",
			before: func(w *world) { w.work.MaxConcurrent, w.work.Access = 2, facts.Delete; w.join(mine); w.down = errBoom },
			verb:   says{then: done}, want: end{Result: step.Failed, Holder: "cp-1", Err: true},
		},
		"FullOfTheDead": {
			reason: "Who has vanished keeps nobody from having a turn.",
			before: func(w *world) {
				w.work.MaxConcurrent = 1
				w.join(theirs)
				must(w.t, w.see())
				w.clock.Step(time.Hour)
				w.facts.TakenAt = w.clock.Now()
			},
			verb: says{then: acts(step.Cordon)},
			want: end{Result: step.Acted, Holder: "cp-1", Cordoned: true},
		},
		"Watched": {
			reason: "What is only watched is looked at together, and keeps its lock.",
			before: func(w *world) { held(w); w.monitoring, w.down = true, errBoom }, verb: says{then: waitsWith(step.Keep)},
			want: end{Result: step.Waits, Reason: reasons.WaitingForVolumes, Holder: "cp-1"},
		},
		"WatchedUntilItActs": {
			reason: "Nothing is done on what all share.",
			before: func(w *world) { held(w); w.monitoring = true }, verb: says{soon: acts(step.Cordon), then: waitsWith(step.ReleaseLock)},
			want: end{Result: step.Waits, Reason: reasons.WaitingForVolumes},
		},
		"WatchedAndUndone": {
			reason: "Nor is anything undone.",
			before: func(w *world) { held(w); w.monitoring = true }, verb: says{soon: waitsWith(step.Undo), then: acts(step.Cordon)},
			want: end{Result: step.Acted, Holder: "cp-1", Cordoned: true},
		},
		"LockLost": {
			reason: "Nothing is done once another one has the lock.",
			before: func(w *world) {
				w.meanwhile = func() { w.do(w.take(w.other(), mine).Release); w.take(w.other(), theirs) }
			},
			verb: says{then: acts(step.Reboot)},
			want: end{Result: step.Waits, Reason: reasons.WaitingForLock, Holder: "cp-2"},
		},
		"LockLostBeforeInstall": {
			reason: "A blank machine, too, is given nothing then.",
			before: func(w *world) {
				w.meanwhile = func() { w.do(w.take(w.other(), mine).Release); w.take(w.other(), theirs) }
			},
			verb: says{then: acts(step.Install)},
			want: end{Result: step.Waits, Reason: reasons.WaitingForLock, Holder: "cp-2"},
		},
		"Installs": {
			reason: "A blank machine is given its configuration under the lock.",
			verb:   says{then: acts(step.Install)},
			want:   end{Result: step.Acted, Holder: "cp-1", Calls: 1},
		},
		"LockTakenElsewhere": {
			reason: "Another process that does the same work is told apart: both would take the lock from each other for ever.",
			before: func(w *world) { w.meanwhile = func() { w.take(w.other(), mine) } },
			verb:   says{then: acts(step.Reboot)},
			want:   end{Result: step.Waits, Reason: reasons.WaitingForLock, Holder: "cp-1", Elsewhere: true},
		},
		"Ambiguous": {
			reason: "A call that may have been heard is looked at again, under the lock.",
			before: func(w *world) { w.refusal = refusedBy(talos.Ambiguous) }, verb: says{then: acts(step.Reboot)},
			want: end{Result: step.Waits, Reason: reasons.OutcomeUnknown, Holder: "cp-1", Calls: 1},
		},
		"Rejected": {
			reason: "Nothing was begun, so others may have the lock.",
			before: func(w *world) { w.refusal = refusedBy(talos.Rejected) }, verb: says{then: acts(step.Reboot)},
			want: end{Result: step.Rejected, Calls: 1, Err: true},
		},
		"RejectedMidway": {
			reason: "What was begun keeps its lock.",
			before: func(w *world) { held(w); w.refusal = refusedBy(talos.Rejected) }, verb: says{then: acts(step.Reboot)},
			want: end{Result: step.Rejected, Holder: "cp-1", Calls: 1, Err: true},
		},
		"RejectedAfterLoss": {
			reason: "What was begun before the lock was lost was begun all the same.",
			before: func(w *world) { w.cordon(); w.refusal = refusedBy(talos.Rejected) }, verb: says{then: acts(step.Reboot)},
			want: end{Result: step.Rejected, Holder: "cp-1", Cordoned: true, Calls: 1, Err: true},
		},
		"Fails": {
			reason: "A step that was not taken is tried again, under the lock.",
			before: func(w *world) { w.refusal = refusedBy(talos.Unreachable) }, verb: says{then: acts(step.Reboot)},
			want: end{Result: step.Failed, Holder: "cp-1", Calls: 1, Err: true},
		},
		"ClusterShut": {
			reason: "Without its credentials nothing is sent to a cluster.",
			before: func(w *world) { w.work.Clients, w.work.ConnectErr = nil, errBoom }, verb: says{then: acts(step.Reboot)},
			want: end{Result: step.Failed, Holder: "cp-1", Err: true},
		},
		"ReleasesShutCluster": {
			reason: "The end of a removal needs nothing of the cluster.",
			before: func(w *world) { held(w); w.work.Clients, w.work.ConnectErr = nil, errBoom }, verb: says{then: acts(step.Release)},
			want: end{Result: step.Finished},
		},
		"DrainBlocked": {
			reason: "A pod that may not be evicted is waited for, and nothing failed.",
			before: func(w *world) {
				pod := &corev1.Pod{Namespace: "default", Name: "alone", Spec: corev1.PodSpec{NodeName: "cp-1"}}
				_, err := w.nodes.CoreV1().Pods("default").Create(w.t.Context(), pod, metav1.CreateOptions{})
				must(w.t, err)
			},
			verb: says{then: acts(step.Drain)},
			want: end{Result: step.Waits, Reason: reasons.DrainBlocked, Holder: "cp-1"},
		},
		"NamespaceTerminating": {
			reason: "No lock can be had any more, which no retry changes.",
			before: func(w *world) { w.noLeases = terminatingNamespace() }, verb: says{then: acts(step.Cordon)},
			want: end{Result: step.Waits, Reason: reasons.NamespaceTerminating},
		},
		"NoLock": {
			reason: "A lock that cannot be written is a failure.",
			before: func(w *world) { w.noLeases = errBoom }, verb: says{then: acts(step.Cordon)},
			want: end{Result: step.Failed, Err: true},
		},
		"Parked": {
			reason: "While the number of control planes is even, the lock is not even asked for.",
			before: (*world).even, verb: says{then: acts(step.Cordon)},
			want: end{Result: step.Waits, Reason: reasons.ClusterTransitioning, Untouched: true},
		},
		"ParkedMidway": {
			reason: "What was begun is undone, and holds nothing: it would block the cure.",
			before: func(w *world) { held(w); w.cordon(); w.even() }, verb: says{then: acts(step.Reboot)},
			want: end{Result: step.Waits, Reason: reasons.ClusterTransitioning},
		},
		"ParkedWithoutLock": {
			reason: "So is what was begun before the lock was lost.",
			before: func(w *world) { w.cordon(); w.even() }, verb: says{then: acts(step.Reboot)},
			want: end{Result: step.Waits, Reason: reasons.ClusterTransitioning, Untouched: true},
		},
		"ParkedWithoutCordon": {
			reason: "Where nothing was cordoned, the Kubernetes API of the cluster is not needed to let go.",
			before: func(w *world) { held(w); w.even(); w.dark = true }, verb: says{then: acts(step.Reboot)},
			want: end{Result: step.Waits, Reason: reasons.ClusterTransitioning},
		},
		"ParkedInTheDark": {
			reason: "Once a removal was begun, a Node that nobody can see may be cordoned.",
			before: func(w *world) {
				held(w)
				w.even()
				w.dark, w.facts.Machines[0].Record = true, &facts.Record{UUID: "u"}
			},
			verb: says{then: acts(step.Reboot)},
			want: end{Result: step.Waits, Reason: reasons.ClusterTransitioning, Holder: "cp-1", Untouched: true, Err: true},
		},
		"OthersFirst": {
			reason: "Who has to wait for its turn neither asks for the lock nor looks any further.",
			before: func(w *world) {
				w.turn = func(f facts.Cluster) step.Decision {
					return step.Wait{Reason: reasons.WaitingForTurn, Message: "Not " + f.Name}
				}
			},
			verb: says{then: acts(step.Cordon)},
			want: end{Result: step.Waits, Reason: reasons.WaitingForTurn, Untouched: true},
		},
		"Exempt": {
			reason: "What makes the number odd again goes on.",
			before: (*world).even, verb: says{exempt: EndsTransition, then: acts(step.Cordon)},
			want: end{Result: step.Acted, Holder: "cp-1", Cordoned: true},
		},
		"OnlyForward": {
			reason: "So does what is past the point of no return.",
			before: func(w *world) { w.do(w.take(w.locks.Locks, mine).MarkIrreversible); w.even() }, verb: says{then: acts(step.Cordon)},
			want: end{Result: step.Acted, Holder: "cp-1", Cordoned: true},
		},
		"Undecided": {
			reason: "No decision is no permission.",
			before: held, verb: says{then: func(step.Target) step.Decision { return nil }},
			want: end{Result: step.Failed, Holder: "cp-1", Err: true},
		},
	}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			if tc.before != nil {
				tc.before(w)
			}
			o, err := w.runner.Run(t.Context(), w.work, full{tc.verb, w})
			got := end{
				Result: o.Result, Reason: o.Reason, Untouched: w.locks.acquired == 0, Cordoned: w.node().Spec.Unschedulable,
				Calls: w.calls, Elsewhere: o.Elsewhere, Err: err != nil,
			}
			info, lockErr := w.locks.Peek(t.Context(), leaseKey(cluster))
			must(t, lockErr)
			if info != nil {
				got.Holder = info.Holder.Name
			}
			if acted := o.Result == step.Acted; acted && (w.changed == 1) == (o.Step == step.Try && w.work.MaxConcurrent > 0) {
				t.Errorf("what was seen before the step was given up %d times", w.changed)
			}
			if diff := cmp.Diff(tc.want, got); diff != "" {
				t.Errorf("\n%s\nRun(...): %q, %v: -want, +got:\n%s", tc.reason, o.Message, err, diff)
			}
		})
	}
}

// TestApplyRestartsHealthTimeout: a machine that is corrected gets its time anew to show whether it works.
func TestApplyRestartsHealthTimeout(t *testing.T) {
	w := newWorld(t)
	w.take(w.locks.Locks, mine)
	w.clock.Step(time.Minute)
	w.facts.TakenAt = w.clock.Now()
	_, err := w.runner.Run(t.Context(), w.work, says{then: acts(step.Try)})
	must(t, err)
	info, err := w.locks.Peek(t.Context(), leaseKey(cluster))
	must(t, err)
	if !info.Since.Equal(w.clock.Now()) {
		t.Errorf("the lock is held since %s, want %s", info.Since, w.clock.Now())
	}
}

// TestRefusalWithFailedUndo: the refusal is told in any case. The error is what keeps the machine cordoned, which nobody would see
// otherwise.
func TestRefusalWithFailedUndo(t *testing.T) {
	w := newWorld(t)
	w.take(w.locks.Locks, mine)
	w.cordon()
	w.dark = true
	o, err := w.runner.Run(t.Context(), w.work, says{then: refuses(reasons.QuorumWouldBreak, step.Undo)})
	if o.Result != step.Refused || o.Reason != reasons.QuorumWouldBreak || !errors.Is(err, errBoom) {
		t.Errorf("got %v for %s, and the error %v; want the refusal, and the error of the undo", o.Result, o.Reason, err)
	}
}
