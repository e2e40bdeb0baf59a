package taloscluster

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/crossplane/crossplane-runtime/v2/pkg/resource"
	xpfake "github.com/crossplane/crossplane-runtime/v2/pkg/resource/fake"
	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes"
	testclock "k8s.io/utils/clock/testing"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/act"
	"github.com/maesh/provider-ichor/internal/controller/wiring"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/kube/requeue"
	"github.com/maesh/provider-ichor/internal/survey"
	"github.com/maesh/provider-ichor/internal/talos"
	"github.com/maesh/provider-ichor/internal/test/fakecluster"
	"github.com/maesh/provider-ichor/internal/test/kit"
	"github.com/maesh/provider-ichor/internal/test/lagging"
)

// poll is how often a cluster at rest is looked at.
const poll = 7 * time.Minute

// A world is three control planes behind one management API server.
type world struct {
	*fakecluster.Cluster
	t     *testing.T
	api   *writes
	clock *testclock.FakeClock

	// sends counts Bootstrap calls that reached a machine, by its name.
	sends map[string]int
	// effects counts writes and Bootstrap calls; crash, if set, is asked before and after each of them.
	effects int
	crash   func(n int, after bool) error
	// imposter, if set, is the UUID of the machine that cp-1 is exchanged for right before it is sent anything.
	imposter string
	// answerless is true while Bootstrap calls are lost on their way.
	answerless bool
	// slow is true while an etcd that is begun does not get any further than to prepare.
	slow bool
	// duringBootstrap, if set, runs while Talos stops the etcd service for a Bootstrap call.
	duringBootstrap func()
	// meanwhile, if set, happens once, right after an overview was made.
	meanwhile func()
	// behind is true if processes that begin have a cache that is one write behind: what was written in the last pass, before
	// which there were so many writes, shows as it was before. cache is that of the last process.
	behind bool
	before int
	cache  *lagging.Cache
	// twin, if there is one, is a second process that passes after each pass of the first.
	twin reconcile.Reconciler
}

func newWorld(t *testing.T, c *v1alpha1.TalosCluster) *world {
	t.Helper()
	w := &world{Cluster: fakecluster.New(t), t: t, clock: testclock.NewFakeClock(testNow), sends: map[string]int{}}
	objs := append(make([]client.Object, 0, 4), c)
	for _, name := range []string{"cp-1", "cp-2", "cp-3"} {
		m := w.Add(name, true)
		m.Fault = func(string) (bool, error) { return w.bootstraps(m) }
		objs = append(objs, &v1alpha1.TalosMachine{
			Namespace: testNamespace, Name: name, UID: types.UID("uid-" + name),
			Spec: v1alpha1.TalosMachineSpec{
				ManagedResourceSpec: xpv2.ManagedResourceSpec{ManagementPolicies: xpv2.ManagementPolicies{xpv2.ManagementActionAll}},
				ForProvider: v1alpha1.TalosMachineParameters{
					ClusterRef: &v1alpha1.ClusterReference{Name: testCluster}, Role: v1alpha1.RoleControlPlane, Approved: true,
					Address: m.Address, UUID: m.UUID,
				},
			},
		})
	}
	w.api = newAPI(t, objs...)
	w.api.before = func(int) error { return w.effect(false) }
	w.api.after = func(int) error { return w.effect(true) }
	return w
}

var errCrash = errors.New("the process is dead")

// effect is called around everything that has an effect.
func (w *world) effect(after bool) error {
	if w.Dead() {
		return errCrash
	}
	n := w.effects
	if after {
		w.effects++
	}
	if w.crash == nil {
		return nil
	}
	err := w.crash(n, after)
	if err != nil {
		w.Kill()
	}
	return err
}

// reconciler returns a new process: everything that it remembers is new.
func (w *world) reconciler() reconcile.Reconciler {
	w.Revive()
	var cached client.Client = w.api
	if w.behind {
		w.cache = lagging.New(w.api, w.api.history, w.before, &v1alpha1.TalosCluster{}, &v1alpha1.TalosMachine{})
		cached = w.cache
	}
	s, c := w.surveyor()
	e := w.externalWith(cached, s, c)
	e.access = nil
	conn := &connector{
		usage: resource.ModernTrackerFn(func(context.Context, resource.ModernManaged) error { return nil }),
		open:  func(context.Context, *v1alpha1.TalosCluster, bool) (wiring.Clients, error) { return clients{w: w}, nil },
		with:  *e,
	}
	o := wiring.Options{Options: kit.Controllers(poll)}
	mgr := &xpfake.Manager{Client: cached, Scheme: w.api.Scheme()}
	return requeue.Wrap(newReconciler(mgr, o, conn, e.record), e.hints)
}

// clients panic on the methods that the TalosCluster controller does not use.
type clients struct {
	wiring.Clients
	w *world
}

func (c clients) Session(address string) act.Session {
	w := c.w
	if w.imposter != "" {
		w.Machines[0].UUID = w.imposter
	}
	return contextBound{w.API(address, false), w}
}

// contextBound is a machine that abandons Bootstrap when the caller's context ends, as Talos does.
type contextBound struct {
	fakecluster.API
	w *world
}

func (m contextBound) Bootstrap(ctx context.Context) error {
	if m.w.duringBootstrap != nil {
		m.w.duringBootstrap()
	}
	if err := ctx.Err(); err != nil {
		return &talos.Error{Op: "bootstrap etcd", Class: talos.Ambiguous, Err: err}
	}
	return m.API.Bootstrap(ctx)
}

func (clients) IntermediateVersions() (none v1alpha1.IntermediateVersions) { return none }

func (c clients) Kubernetes() (kubernetes.Interface, error) { return c.w.Access().Kubernetes() }

func (c clients) Objects() (dynamic.Interface, error) { return c.w.Access().Objects() }

// bootstraps says what becomes of a Bootstrap call.
func (w *world) bootstraps(m *fakecluster.Machine) (takesEffect bool, err error) {
	fail := func(c talos.Class, err error) error {
		return &talos.Error{Op: "bootstrap etcd", Address: m.Name, Class: c, Err: err}
	}
	if err := w.effect(false); err != nil {
		return false, fail(talos.Unreachable, err)
	}
	w.sends[m.Name]++
	if w.answerless {
		return false, fail(talos.Ambiguous, context.DeadlineExceeded)
	}
	if err := w.effect(true); err != nil {
		return !w.slow, fail(talos.Ambiguous, err)
	}
	return !w.slow, nil
}

// cluster reads the TalosCluster.
func (w *world) cluster(ctx context.Context) *v1alpha1.TalosCluster {
	w.t.Helper()
	c := &v1alpha1.TalosCluster{}
	if err := w.api.Get(ctx, types.NamespacedName{Namespace: testNamespace, Name: testCluster}, c); err != nil {
		w.t.Fatalf("cannot read the TalosCluster: %v", err)
	}
	return c
}

// pass runs one pass of a process, after the last overview is too old.
func (w *world) pass(r reconcile.Reconciler) (reconcile.Result, error) {
	w.clock.Step(15 * time.Second)
	w.before = w.api.history.Writes()
	req := reconcile.Request{Namespace: testNamespace, Name: testCluster}
	res, err := r.Reconcile(context.Background(), req)
	if w.twin != nil {
		_, _ = w.twin.Reconcile(context.Background(), req) // What failed is tried again.
	}
	if w.cache != nil && !w.Dead() {
		w.cache.CatchUp(w.before)
	}
	return res, err
}

// hookedCache runs world.meanwhile after a read.
type hookedCache struct {
	*survey.Cache
	w *world
}

func (c hookedCache) Cluster(ctx context.Context, nn types.NamespacedName, rest time.Duration) (facts.Cluster, error) {
	f, err := c.Cache.Cluster(ctx, nn, rest)
	if c.w.meanwhile != nil {
		c.w.meanwhile()
		c.w.meanwhile = nil
	}
	return f, err
}

// surveyor returns the surveyor and the cache of a new process.
func (w *world) surveyor() (survey.Reader, survey.CacheReader) {
	s := survey.NewWith(w.api, kit.Unindexed{Reader: w.api}, w.Access(), w.clock)
	return s, hookedCache{s.Cache(), w}
}
