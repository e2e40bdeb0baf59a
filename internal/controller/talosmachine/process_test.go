package talosmachine

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/crossplane/crossplane-runtime/v2/pkg/logging"
	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	"github.com/crossplane/crossplane-runtime/v2/pkg/reconciler/managed"
	"github.com/crossplane/crossplane-runtime/v2/pkg/resource"
	"github.com/crossplane/crossplane-runtime/v2/pkg/resource/fake"
	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	"github.com/go-logr/logr/funcr"
	corev1 "k8s.io/api/core/v1"
	kerrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes"
	testclock "k8s.io/utils/clock/testing"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/act"
	"github.com/maesh/provider-ichor/internal/controller/idle"
	"github.com/maesh/provider-ichor/internal/controller/talosmachine/watch"
	"github.com/maesh/provider-ichor/internal/controller/wiring"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/disruption"
	"github.com/maesh/provider-ichor/internal/kube/clusterlock"
	"github.com/maesh/provider-ichor/internal/kube/requeue"
	"github.com/maesh/provider-ichor/internal/migrate"
	"github.com/maesh/provider-ichor/internal/survey"
	"github.com/maesh/provider-ichor/internal/survey/drift"
	"github.com/maesh/provider-ichor/internal/talos"
	"github.com/maesh/provider-ichor/internal/talos/pki"
	"github.com/maesh/provider-ichor/internal/test/fakecluster"
	"github.com/maesh/provider-ichor/internal/test/kit"
	"github.com/maesh/provider-ichor/internal/test/lab"
	"github.com/maesh/provider-ichor/internal/test/lagging"
)

const (
	namespace   = "metal"
	clusterName = "prod"

	// poll is how often what rests is looked at: as nothing else is.
	poll = 7 * time.Minute
	// pass is how long a pass that waits is put off.
	pass = 15 * time.Second
)

// A bench is a cluster with its management cluster and one process that works on it. The process can be restarted.
type bench struct {
	*fakecluster.Cluster
	t *testing.T

	// bundle is the PKI of the cluster, and site what its provider config says of drains.
	bundle *pki.Bundle
	site   v1alpha1.MachineDrain
	// closed is why the Kubernetes API cannot even be opened.
	closed error
	// saves is true if the site keeps snapshots of etcd.
	saves bool
	// pin is the fingerprint that a blank machine was last opened with.
	pin string

	mgmt  client.Client
	clock *testclock.FakeClock
	// mgmtErr is what the API server of the management cluster answers to everything, if set.
	mgmtErr error

	// between, if set, happens before each call to the API server of the management cluster.
	between func()
	// onDeath is what happens besides when the process ends for the first time.
	onDeath func()
	// history knows what was written, and before how much of it before the last pass; behind is true if processes that begin have
	// a cache that is one write behind: what was written in the last pass shows as it was before.
	history *lagging.History
	before  int
	behind  bool
	// life is what the UIDs of machines begin with: another word once they were restored from a backup.
	life string
	// output has the events and the log of all processes.
	output transcript

	process
	// twin, if there is one, is a second process that passes over a machine after each pass of the first.
	twin *process
}

// A process is all that is in the memory of one provider.
type process struct {
	reconciler reconcile.Reconciler
	background *act.Background
	survey     *survey.Surveyor
	conn       *connector
	final      *finalizer
	cache      *lagging.Cache // nil if the process reads everything as it is
}

// newBench returns a world with the given control planes and workers, declared and approved.
func newBench(t *testing.T, declared int, controlPlanes, workers []string) *bench {
	t.Helper()
	b := &bench{Cluster: fakecluster.New(t), t: t, history: lagging.NewHistory(), clock: kit.FakeClock(), life: "uid-"}
	b.mgmt = kit.FakeManagement(t, b.counting())
	b.must(b.mgmt.Create(context.Background(), &v1alpha1.TalosCluster{
		Namespace: namespace, Name: clusterName, UID: "cluster",
		Finalizers: []string{v1alpha1.FinalizerCluster},
		Annotations: map[string]string{
			v1alpha1.AnnotationBootstrapped: "00000000-0000-4000-8000-000000000001", v1alpha1.AnnotationFormat: migrate.Format,
		},
		Spec: v1alpha1.TalosClusterSpec{
			ManagedResourceSpec: xpv2.ManagedResourceSpec{ManagementPolicies: xpv2.ManagementPolicies{xpv2.ManagementActionAll}},
			ForProvider: v1alpha1.TalosClusterParameters{
				Endpoint:     "https://192.0.2.100:6443",
				ControlPlane: v1alpha1.ControlPlaneParameters{Count: declared},
				Versions:     v1alpha1.ClusterVersions{Talos: "v1.13.9", Kubernetes: "v1.35.4"},
			},
		},
	}))
	for _, name := range controlPlanes {
		b.declare(b.Join(name, true), v1alpha1.RoleControlPlane)
	}
	for _, name := range workers {
		b.declare(b.Join(name, false), v1alpha1.RoleWorker)
	}
	b.start()
	t.Cleanup(func() {
		b.background.Stop()
		if b.twin != nil {
			b.twin.background.Stop()
		}
	})
	b.forget()
	return b
}

func (b *bench) must(err error) {
	b.t.Helper()
	if err != nil {
		b.t.Fatal(err)
	}
}

// declare makes the TalosMachine of a box that got its configuration from it.
func (b *bench) declare(x *fakecluster.Machine, role v1alpha1.MachineRole) {
	b.t.Helper()
	b.must(b.mgmt.Create(context.Background(), &v1alpha1.TalosMachine{
		Namespace: namespace, Name: x.Name, UID: types.UID("uid-" + x.Name),
		Finalizers:  []string{v1alpha1.FinalizerMachine},
		Annotations: map[string]string{meta.AnnotationKeyExternalName: x.UUID, v1alpha1.AnnotationJoined: x.UUID},
		Spec: v1alpha1.TalosMachineSpec{
			ManagedResourceSpec: xpv2.ManagedResourceSpec{ManagementPolicies: xpv2.ManagementPolicies{xpv2.ManagementActionAll}},
			ForProvider: v1alpha1.TalosMachineParameters{
				ClusterRef: &v1alpha1.ClusterReference{Name: clusterName}, Role: role, Approved: true, Address: x.Address,
				Install: v1alpha1.MachineInstall{Disk: "/dev/sda"},
			},
		},
	}))
}

// counting counts writes to the management cluster, and fails everything once the process is dead.
func (b *bench) counting() interceptor.Funcs {
	alive := func() error {
		if b.between != nil {
			b.between()
		}
		b.Lock()
		defer b.Unlock()
		if b.Dead() {
			return fakecluster.ErrKilled
		}
		return b.mgmtErr
	}
	write := func(ctx context.Context, verb string, server client.Reader, o client.Object, do func() error) error {
		if err := alive(); err != nil {
			return err
		}
		err := b.history.Write(ctx, server, o, do)
		if err == nil {
			b.Lock()
			defer b.Unlock()
			b.Wrote(fmt.Sprintf("management: %s %T", verb, o))
		}
		return err
	}
	return interceptor.Funcs{
		Get: func(ctx context.Context, c client.WithWatch, k client.ObjectKey, o client.Object, opts ...client.GetOption) error {
			if err := alive(); err != nil {
				return err
			}
			return c.Get(ctx, k, o, opts...)
		},
		List: func(ctx context.Context, c client.WithWatch, l client.ObjectList, opts ...client.ListOption) error {
			if err := alive(); err != nil {
				return err
			}
			return c.List(ctx, l, opts...)
		},
		Create: func(ctx context.Context, c client.WithWatch, o client.Object, opts ...client.CreateOption) error {
			return write(ctx, "create", c, o, func() error { return c.Create(ctx, o, opts...) })
		},
		Update: func(ctx context.Context, c client.WithWatch, o client.Object, opts ...client.UpdateOption) error {
			return write(ctx, "update", c, o, func() error { return c.Update(ctx, o, opts...) })
		},
		Patch: func(ctx context.Context, c client.WithWatch, o client.Object, p client.Patch, opts ...client.PatchOption) error {
			return write(ctx, "patch", c, o, func() error { return c.Patch(ctx, o, p, opts...) })
		},
		Delete: func(ctx context.Context, c client.WithWatch, o client.Object, opts ...client.DeleteOption) error {
			return write(ctx, "delete", c, o, func() error { return c.Delete(ctx, o, opts...) })
		},
		SubResourceUpdate: func(ctx context.Context, c client.Client, sub string, o client.Object, opts ...client.SubResourceUpdateOption) error {
			return write(ctx, "update status", c, o, func() error { return c.SubResource(sub).Update(ctx, o, opts...) })
		},
	}
}

// clusterClients are the clients of the one cluster.
type clusterClients struct {
	b *bench
	s *survey.Surveyor
}

func (d clusterClients) Machine(address string) act.Machine { return d.b.API(address, false) }

func (d clusterClients) Session(address string) act.Session { return d.b.Session(address) }

func (d clusterClients) MaintenanceSession(address, fingerprint string) act.MaintenanceSession {
	d.b.pin = fingerprint
	return d.b.API(address, true)
}

func (d clusterClients) Kubernetes() (kubernetes.Interface, error) { return d.b.Kube, d.b.closed }

func (d clusterClients) Objects() (dynamic.Interface, error) { return d.b.Access().Objects() }

func (d clusterClients) Bundle() *pki.Bundle { return d.b.bundle }

func (clusterClients) Watch(_ context.Context, _ string, _ func(talos.StateDigest), ended func(error)) {
	ended(errors.New("machines of this test are polled"))
}

func (d clusterClients) Drain() v1alpha1.MachineDrain { return d.b.site }

func (clusterClients) IntermediateVersions() (none v1alpha1.IntermediateVersions) { return none }

func (d clusterClients) ImageFactory() string { return "factory.example.org" }

func (d clusterClients) KeepsSnapshots() bool { return d.b.saves }

func (clusterClients) TakenOn(context.Context, string) error { return nil }

func (clusterClients) GivenCredentials() bool { return false }

func (d clusterClients) Look(ctx context.Context, mg *v1alpha1.TalosMachine) (survey.Observation, error) {
	return d.s.Observe(ctx, mg, d.b.Access())
}

// noInformers keeps events from finding any TalosMachine. The tests reconcile explicitly.
type noInformers struct{}

func (noInformers) GetInformer(context.Context, client.Object, ...cache.InformerGetOption) (cache.Informer, error) {
	return nil, errors.ErrUnsupported
}

type nopTracker struct{}

func (nopTracker) Track(context.Context, resource.ModernManaged) error { return nil }

// startAgain starts the process again if it has ended.
func (b *bench) startAgain() {
	if b.Dead() {
		b.start()
	}
}

// start begins a new process: nothing in memory is left of the one before.
func (b *bench) start() {
	if b.background != nil {
		b.background.Stop()
	}
	b.Revive()
	if b.onDeath != nil {
		b.onDeath()
		b.onDeath = nil
	}
	b.process = b.newProcess()
}

// An awaited cache may lag, but is current for a survey that waits for it.
type awaited struct {
	kit.Unindexed

	server client.Reader
}

func (a *awaited) Get(ctx context.Context, key client.ObjectKey, o client.Object, opts ...client.GetOption) error {
	if _, isMachine := o.(*v1alpha1.TalosMachine); isMachine { // Only that wait gets a single machine.
		return a.server.Get(ctx, key, o, opts...)
	}
	return a.Unindexed.Get(ctx, key, o, opts...)
}

// newProcess begins with nothing in memory.
func (b *bench) newProcess() process {
	var p process
	p.background = act.NewBackground()
	cached := b.mgmt
	if b.behind {
		p.cache = lagging.New(b.mgmt, b.history, b.before, &v1alpha1.TalosMachine{}, &v1alpha1.TalosCluster{})
		cached = p.cache
	}
	p.survey = survey.NewWith(b.mgmt, &awaited{Reader: cached, server: b.mgmt}, b.Access(), b.clock)
	p.survey.Maintenance = func(_ context.Context, m *v1alpha1.TalosMachine, fingerprint string) (survey.Machine, error) {
		return b.Access().Maintenance(m.MaintenanceAddress(), fingerprint), nil
	}
	hints := requeue.NewHints(0)
	leases := clusterlock.New(cached, b.mgmt, b.clock)
	leases.HolderGone = b.holderGone
	locks := disruption.NewLocker(leases, b.mgmt)
	actor := act.New(cached, b.clock, p.background)
	p.conn = &connector{
		kube: cached, reader: b.mgmt, survey: p.survey, cache: p.survey.Cache(),
		locks:   locks,
		runner:  disruption.NewRunner(locks, p.survey, p.survey.Cache(), actor),
		actor:   actor,
		hints:   hints,
		marker:  &marker{record: &b.output, clock: b.clock},
		watches: watch.New(nil, noInformers{}, b.clock, idle.New(b.clock, time.Minute)),
		drift:   &drift.Detector{Clock: b.clock, Settle: 2 * pass, TryFor: tryIntervals * pass},
		usage:   nopTracker{},
		openCluster: func(context.Context, *v1alpha1.TalosCluster, bool) (wiring.Clients, error) {
			return clusterClients{b, p.survey}, nil
		},
	}
	p.final = &finalizer{parts: p.conn.parts, api: resource.NewAPIFinalizer(cached, v1alpha1.FinalizerMachine), connector: p.conn}
	mgr := &fake.Manager{Client: cached, Scheme: b.mgmt.Scheme()}
	o := wiring.Options{Options: kit.Controllers(poll)}
	o.Logger = logging.NewLogrLogger(funcr.New(func(_, line string) { b.output.add(line) }, funcr.Options{Verbosity: 1}))
	options := append(reconcilerOptions(mgr, o, "machines", p.conn, &b.output),
		managed.WithCreationGracePeriod(0)) // It goes by the real clock.
	p.reconciler = requeue.Wrap(managed.NewReconciler(mgr, resource.ManagedKind(v1alpha1.TalosMachineGroupVersionKind), options...), hints)
	return p
}

// holderGone reports whether a machine for which the lock is held is gone, as the provider's own function does.
func (b *bench) holderGone(ctx context.Context, ns string, h clusterlock.Holder) (bool, error) {
	if h.Kind != v1alpha1.TalosMachineKind {
		return false, nil
	}
	m := &v1alpha1.TalosMachine{}
	err := b.mgmt.Get(ctx, types.NamespacedName{Namespace: ns, Name: h.Name}, m)
	return kerrors.IsNotFound(err) || (err == nil && m.GetUID() != h.UID), client.IgnoreNotFound(err)
}

// pass lets the process look at a machine once, and time pass after that.
func (b *bench) pass(name string) reconcile.Result {
	b.t.Helper()
	b.before = b.history.Writes()
	req := reconcile.Request{Namespace: namespace, Name: name}
	res, _ := b.reconciler.Reconcile(context.Background(), req)
	if x := b.Machine(name); x.Leaving == nil {
		b.quiet(name, b.background)
	} else {
		b.soon("the background call has ended or has reached the machine", func() bool {
			isIdle := b.isIdle(name, b.background)
			b.Lock()
			defer b.Unlock()
			return isIdle || x.OpenLeaves > 0
		})
	}
	if b.twin != nil {
		_, _ = b.twin.reconciler.Reconcile(context.Background(), req) // What failed is tried again.
		b.quiet(name, b.twin.background)
	}
	b.Settle()
	b.clock.Step(pass)
	if b.cache != nil && !b.Dead() {
		b.cache.CatchUp(b.before)
	}
	return res
}

// passUntil passes over a machine until something is the case.
func (b *bench) passUntil(name string, is func() bool) {
	b.t.Helper()
	for range maxPasses {
		if is() {
			return
		}
		b.pass(name)
	}
	b.t.Fatalf("it did not come to that in %d passes over %s: %+v; sent: %q", maxPasses, name, b.get(name).Status, b.sent())
}

// quiet waits for the end of what was begun in the background.
func (b *bench) quiet(name string, background *act.Background) {
	b.t.Helper()
	b.soon("what was begun in the background has ended", func() bool { return b.isIdle(name, background) })
}

func (b *bench) isIdle(name string, background *act.Background) bool {
	return !slices.ContainsFunc([]string{purposeRemoval, purposeConfig}, func(purpose string) bool {
		return background.Running(facts.Disruption{Kind: v1alpha1.TalosMachineKind, UID: b.life + name, Purpose: purpose}.String())
	}) && !background.Running("images of "+b.life+name)
}

// soon waits for what happens in the background, which takes no time of the clock.
func (b *bench) soon(what string, is func() bool) {
	b.t.Helper()
	if err := lab.Poll(context.Background(), what, 10*time.Second, time.Millisecond, lab.Holds(is)); err != nil {
		b.t.Fatal(err)
	}
}

// leaves is how often a machine was sent a leave.
func (b *bench) leaves(name string) int {
	b.Lock()
	defer b.Unlock()
	return b.Machine(name).Leaves
}

// get returns a machine, or nil if it is gone.
func (b *bench) get(name string) *v1alpha1.TalosMachine {
	b.t.Helper()
	m := &v1alpha1.TalosMachine{}
	err := b.mgmt.Get(context.Background(), types.NamespacedName{Namespace: namespace, Name: name}, m)
	if kerrors.IsNotFound(err) {
		return nil
	}
	b.must(err)
	return m
}

// change a machine as a person does.
func (b *bench) change(name string, f func(*v1alpha1.TalosMachine)) {
	b.t.Helper()
	m := b.get(name)
	f(m)
	b.must(b.mgmt.Update(context.Background(), m))
	b.forget()
}

func (b *bench) annotate(name, key, value string) {
	b.t.Helper()
	b.change(name, func(m *v1alpha1.TalosMachine) { meta.AddAnnotations(m, map[string]string{key: value}) })
}

// remove a machine as a person does: allow it, then delete it.
func (b *bench) remove(name string) {
	b.t.Helper()
	b.annotate(name, v1alpha1.AnnotationAllowDelete, "true")
	b.must(b.mgmt.Delete(context.Background(), b.get(name)))
	b.forget()
}

// tearDown deletes the cluster as a person does.
func (b *bench) tearDown() {
	b.t.Helper()
	c := &v1alpha1.TalosCluster{}
	b.must(b.mgmt.Get(context.Background(), types.NamespacedName{Namespace: namespace, Name: clusterName}, c))
	meta.AddAnnotations(c, map[string]string{v1alpha1.AnnotationAllowDelete: "true"})
	b.must(b.mgmt.Update(context.Background(), c))
	b.must(b.mgmt.Delete(context.Background(), c))
	b.Teardown = true
	b.forget()
}

// sent are the writes to machines and to their Kubernetes cluster, in order.
func (b *bench) sent() []string {
	return slices.DeleteFunc(b.written(), func(s string) bool { return strings.HasPrefix(s, "management:") })
}

// written is what was written since it was last forgotten. A leave in the background renews the lock meanwhile.
func (b *bench) written() []string {
	b.Lock()
	defer b.Unlock()
	return slices.Clone(b.Writes)
}

func (b *bench) forget() {
	b.Lock()
	defer b.Unlock()
	b.Writes = nil
}

func (b *bench) removalReason(name string) xpv2.ConditionReason {
	b.t.Helper()
	return b.get(name).GetCondition(v1alpha1.TypeRemoval).Reason
}

// node returns a Node, or nil if it is gone.
func (b *bench) node(name string) *corev1.Node {
	b.t.Helper()
	n, err := b.Kube.CoreV1().Nodes().Get(context.Background(), name, metav1.GetOptions{})
	if kerrors.IsNotFound(err) {
		return nil
	}
	b.must(err)
	return n
}

// cordoned are the Nodes of control planes that are cordoned.
func (b *bench) cordoned() []string {
	b.t.Helper()
	list, err := b.Kube.CoreV1().Nodes().List(context.Background(), metav1.ListOptions{})
	b.must(err)
	var names []string
	for _, n := range list.Items {
		if n.Spec.Unschedulable && b.Machine(n.Name).ControlPlane {
			names = append(names, n.Name)
		}
	}
	return names
}

// tryIntervals is wiring.TryTimeout in wait intervals.
const tryIntervals = 20
