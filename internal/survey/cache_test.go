package survey

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	kubefake "k8s.io/client-go/kubernetes/fake"
	"k8s.io/utils/clock"
	clocktesting "k8s.io/utils/clock/testing"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/talos"
	"github.com/maesh/provider-ichor/internal/test/kit"
)

// A gatedOpener counts surveys and holds them until the test lets them go on.
type gatedOpener struct {
	fakeAccess
	opened  atomic.Int32
	arrived chan struct{}
	gate    chan struct{}
}

func (o *gatedOpener) Open(ctx context.Context, c *v1alpha1.TalosCluster) (Access, error) {
	if o.opened.Add(1) == 1 {
		close(o.arrived)
	}
	select {
	case <-o.gate:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	return o.fakeAccess.Open(ctx, c)
}

func gated() *gatedOpener {
	o := &gatedOpener{arrived: make(chan struct{}), gate: make(chan struct{})}
	o.configured, o.kube = threeMembers(), kubefake.NewClientset()
	return o
}

// manyMachines are so many that an overview is shown for longer.
func manyMachines() []client.Object {
	machines := controlPlanes()
	for i := range largeCluster {
		machines = append(machines, machineObject(fmt.Sprintf("w-%d", i), worker))
	}
	return machines
}

func TestCachedStateIsShared(t *testing.T) {
	o := gated()
	s, clk := surveyor(t, o, controlPlanes()...)
	var wg sync.WaitGroup
	for range 8 {
		wg.Go(func() {
			if _, err := s.Cache().Cluster(t.Context(), home, 0); err != nil {
				t.Error(err)
			}
		})
	}
	<-o.arrived
	close(o.gate)
	wg.Wait()

	clk.SetTime(start.Add(freshFor))
	first, err := s.Cache().Cluster(t.Context(), home, 0)
	if err != nil {
		t.Fatal(err)
	}
	if got := o.opened.Load(); got != 1 || !first.TakenAt.Equal(start) {
		t.Errorf("surveys within the maximum age: got %d, want 1", got)
	}

	clk.SetTime(start.Add(freshFor + time.Millisecond))
	second, err := s.Cache().Cluster(t.Context(), home, 0)
	if err != nil {
		t.Fatal(err)
	}
	if got := o.opened.Load(); got != 2 || !second.TakenAt.After(start) {
		t.Errorf("surveys after the maximum age: got %d, want 2", got)
	}
}

// A meanwhile is a clock on which something else happens, once, while somebody reads the time.
type meanwhile struct {
	clock.PassiveClock
	happens func()
}

func (m *meanwhile) Now() time.Time {
	if happens := m.happens; happens != nil {
		m.happens = nil
		happens()
	}
	return m.PassiveClock.Now()
}

// Two find that the last overview is too old, and one of them has a new one before the other begins: that is good for both.
func TestCachedStateIsSharedWithLateCaller(t *testing.T) {
	o := gated()
	close(o.gate)
	s, clk := surveyor(t, o, controlPlanes()...)
	ask := func() {
		if _, err := s.Cache().Cluster(t.Context(), home, 0); err != nil {
			t.Fatal(err)
		}
	}
	s.cache.clock = &meanwhile{PassiveClock: clk, happens: ask}
	ask()
	if got := o.opened.Load(); got != 1 {
		t.Errorf("surveys: got %d, want 1", got)
	}
}

// A decision is never made on a shared overview.
func TestDecisionSurveyIsNeverShared(t *testing.T) {
	o := gated()
	close(o.gate)
	s, _ := surveyor(t, o, controlPlanes()...)
	if _, err := s.Cache().Cluster(t.Context(), home, 0); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		if _, err := s.Cluster(t.Context(), home, ""); err != nil {
			t.Fatal(err)
		}
	}
	if got := o.opened.Load(); got != 3 {
		t.Errorf("surveys: got %d, want 3", got)
	}
}

// One caller that gives up does not spoil the survey of the others.
func TestCacheRefreshSurvivesCanceledCaller(t *testing.T) {
	o := gated()
	s, _ := surveyor(t, o, controlPlanes()...)
	ctx, cancel := context.WithCancel(t.Context())
	first := make(chan error, 1)
	go func() { _, err := s.Cache().Cluster(ctx, home, 0); first <- err }()
	<-o.arrived
	cancel()
	if err := <-first; !errors.Is(err, context.Canceled) {
		t.Errorf("the caller that gave up: got %v", err)
	}
	close(o.gate)
	f, err := s.Cache().Cluster(t.Context(), home, 0)
	if err != nil {
		t.Fatal(err)
	}
	if !f.Machines[0].Live.IsKnown() {
		t.Errorf("the survey was broken off: %s", f.Machines[0].Live.Why())
	}
	if got := o.opened.Load(); got != 1 {
		t.Errorf("surveys: got %d, want 1", got)
	}
}

func TestFailedRefreshIsNotCached(t *testing.T) {
	boom := errors.New("boom")
	fail := true
	s, _ := surveyor(t, &fakeAccess{configured: threeMembers(), kube: kubefake.NewClientset()})
	failing := fake.NewClientBuilder().WithScheme(scheme(t)).WithObjects(controlPlanes()...).WithInterceptorFuncs(interceptor.Funcs{
		List: func(ctx context.Context, c client.WithWatch, l client.ObjectList, o ...client.ListOption) error {
			if fail {
				return boom
			}
			return c.List(ctx, l, o...)
		},
	}).Build()
	s.cache.reader = kit.Unindexed{Reader: failing}
	if _, err := s.Cache().Cluster(t.Context(), home, 0); !errors.Is(err, boom) {
		t.Fatalf("got %v, want %v", err, boom)
	}
	fail = false
	if f, err := s.Cache().Cluster(t.Context(), home, 0); err != nil || len(f.Machines) != 3 {
		t.Errorf("after the failure: got %d machines, %v", len(f.Machines), err)
	}
}

// Clusters that are gone take no room.
func TestUnusedCacheEntriesAreEvicted(t *testing.T) {
	s, clk := surveyor(t, closed{}, cluster())
	other := home
	other.Name = "other"
	for _, name := range []client.ObjectKey{home, other} {
		if _, err := s.Cache().Cluster(t.Context(), name, 0); err != nil {
			t.Fatal(err)
		}
		clk.SetTime(clk.Now().Add(2 * evictAfter))
	}
	if got := len(s.cache.entries.slots); got != 1 {
		t.Errorf("overviews kept: got %d, want 1", got)
	}
}

// askedOf is how often each address was asked for its UUID, which every survey asks first.
func askedOf(a *fakeAccess) map[string]int {
	n := map[string]int{}
	for address, m := range a.configured {
		for _, q := range m.questions() {
			if q == "System" {
				n[address]++
			}
		}
	}
	return n
}

// A cluster at rest is asked once for a poll of all of its machines; one in which anything is going on is not at rest.
func TestIdleClusterStaysCached(t *testing.T) {
	const rest = time.Minute
	for name, tc := range map[string]struct {
		disturb func(a *fakeAccess, machine *v1alpha1.TalosMachine)
		want    int
	}{
		"at rest":   {func(*fakeAccess, *v1alpha1.TalosMachine) {}, 1},
		"booting":   {func(a *fakeAccess, _ *v1alpha1.TalosMachine) { a.configured["addr-cp-2"].Status = inStage("booting") }, 2},
		"no leader": {func(a *fakeAccess, _ *v1alpha1.TalosMachine) { a.configured["addr-cp-2"].Etcd.Leader = 0 }, 2},
		"learner":   {func(a *fakeAccess, _ *v1alpha1.TalosMachine) { a.configured["addr-cp-2"].Etcd.Learner = true }, 2},
		"alarm": {func(a *fakeAccess, _ *v1alpha1.TalosMachine) {
			a.configured["addr-cp-2"].Alarms = []talos.Alarm{{Member: 2, Name: "NOSPACE"}}
		}, 2},
		"unreachable": {func(a *fakeAccess, _ *v1alpha1.TalosMachine) {
			a.configured["addr-cp-2"].fail = map[string]error{"Status": failed(talos.Timeout)}
		}, 2},
		"API down": {func(a *fakeAccess, _ *v1alpha1.TalosMachine) { a.kubeErr = errors.New("down") }, 2},
		"about to leave": {func(_ *fakeAccess, m *v1alpha1.TalosMachine) {
			_ = m.SetRemovalRecord(v1alpha1.RemovalRecord{UUID: "uuid-cp-2"})
		}, 2},
		"cordoned by us": {func(a *fakeAccess, _ *v1alpha1.TalosMachine) {
			a.kube = kubefake.NewClientset(node("cp-2", "uuid-cp-2", func(n *corev1.Node) {
				n.Annotations = map[string]string{v1alpha1.AnnotationCordonedBy: "uid-cp-2"}
			}))
		}, 2},
	} {
		t.Run(name, func(t *testing.T) {
			a := &fakeAccess{configured: threeMembers(), kube: kubefake.NewClientset()}
			second := machineObject("cp-2")
			tc.disturb(a, second)
			s, clk := surveyor(t, a, cluster(), machineObject("cp-1"), second, machineObject("cp-3"))
			for _, at := range []time.Duration{0, freshFor + time.Second} {
				clk.SetTime(start.Add(at))
				if _, err := s.Cache().Cluster(t.Context(), home, rest); err != nil {
					t.Fatal(err)
				}
			}
			if got := askedOf(a)["addr-cp-1"]; got != tc.want {
				t.Errorf("cp-1 was asked %d times within a minute, want %d", got, tc.want)
			}
		})
	}
}

// What was seen at rest is not shown any longer once somebody decides, when another machine is declared, when its time is
// over, or to those who grant no rest.
func TestIdleCacheEntryIsInvalidated(t *testing.T) {
	const rest = time.Minute
	for name, tc := range map[string]struct {
		meanwhile func(t *testing.T, s *Surveyor, c client.Client)
		at, rest  time.Duration
		want      int
	}{
		"nothing happens":  {nil, rest, rest, 1},
		"its time is over": {nil, rest + 1, rest, 2},
		"no rest granted":  {nil, freshFor + 1, 0, 2},
		"a decision": {func(t *testing.T, s *Surveyor, _ client.Client) {
			if _, err := s.Cluster(t.Context(), home, ""); err != nil {
				t.Fatal(err)
			}
		}, freshFor + 1, rest, 3},
		"a decision a moment ago": {func(t *testing.T, s *Surveyor, _ client.Client) {
			if _, err := s.Cluster(t.Context(), home, ""); err != nil {
				t.Fatal(err)
			}
		}, freshFor, rest, 2},
		"a change": {func(_ *testing.T, s *Surveyor, _ client.Client) { s.Cache().Invalidate(home) }, 0, rest, 2},
		"another control plane": {func(t *testing.T, _ *Surveyor, c client.Client) {
			if err := c.Create(t.Context(), machineObject("cp-4")); err != nil {
				t.Fatal(err)
			}
		}, freshFor + 1, rest, 2},
		"an approval taken back": {func(t *testing.T, _ *Surveyor, c client.Client) {
			m := &v1alpha1.TalosMachine{}
			if err := c.Get(t.Context(), client.ObjectKeyFromObject(machineObject("cp-3")), m); err != nil {
				t.Fatal(err)
			}
			m.Spec.ForProvider.Approved = false
			if err := c.Update(t.Context(), m); err != nil {
				t.Fatal(err)
			}
		}, freshFor + 1, rest, 2},
		"another worker": {func(t *testing.T, _ *Surveyor, c client.Client) {
			if err := c.Create(t.Context(), machineObject("w-1", worker)); err != nil {
				t.Fatal(err)
			}
		}, freshFor + 1, rest, 1},
	} {
		t.Run(name, func(t *testing.T) {
			a := &fakeAccess{configured: threeMembers(), kube: kubefake.NewClientset()}
			c := fake.NewClientBuilder().WithScheme(
				scheme(t),
			).WithObjects(
				cluster(),
				machineObject("cp-1"),
				machineObject("cp-2"),
				machineObject("cp-3"),
			).Build()
			clk := clocktesting.NewFakePassiveClock(start)
			s := NewWith(c, kit.Unindexed{Reader: c}, a, clk)
			if _, err := s.Cache().Cluster(t.Context(), home, rest); err != nil {
				t.Fatal(err)
			}
			if tc.meanwhile != nil {
				tc.meanwhile(t, s, c)
			}
			clk.SetTime(start.Add(tc.at))
			f, err := s.Cache().Cluster(t.Context(), home, tc.rest)
			if err != nil {
				t.Fatal(err)
			}
			if got := askedOf(a)["addr-cp-1"]; got != tc.want {
				t.Errorf("cp-1 was asked %d times, want %d", got, tc.want)
			}
			if _, known := f.DesiredCount.Get(); !known || len(f.Etcd.Views) != 3 {
				t.Errorf("the overview has %d views of etcd, want 3", len(f.Etcd.Views))
			}
		})
	}
}

// In a rollout somebody decides all the time. Whoever waits sees at once what others have written down.
func TestCachedStateAfterDecision(t *testing.T) {
	a := &fakeAccess{configured: threeMembers(), kube: kubefake.NewClientset()}
	c := fake.NewClientBuilder().WithScheme(scheme(t)).WithObjects(controlPlanes()...).Build()
	s := NewWith(c, kit.Unindexed{Reader: c}, a, clocktesting.NewFakePassiveClock(start))
	if _, err := s.Cache().Cluster(t.Context(), home, 0); err != nil {
		t.Fatal(err)
	}
	if _, err := s.Cluster(t.Context(), home, ""); err != nil {
		t.Fatal(err)
	}
	if err := c.Create(t.Context(), machineObject("w-1", worker)); err != nil {
		t.Fatal(err)
	}
	f, err := s.Cache().Cluster(t.Context(), home, 0)
	if err != nil {
		t.Fatal(err)
	}
	if _, known := f.Machine("uid-w-1"); !known || askedOf(a)["addr-cp-1"] != 2 {
		t.Errorf("the new machine is known: %v; cp-1 was asked %d times, want 2", known, askedOf(a)["addr-cp-1"])
	}
}

// TestLargeClusterCacheAfterDecision: with hundreds of machines somebody decides all the time, and nobody may wait for a new overview each time.
func TestLargeClusterCacheAfterDecision(t *testing.T) {
	a := &fakeAccess{configured: threeMembers(), kube: kubefake.NewClientset()}
	c := fake.NewClientBuilder().WithScheme(scheme(t)).WithObjects(manyMachines()...).Build()
	clk := clocktesting.NewFakePassiveClock(start)
	s := NewWith(c, kit.Unindexed{Reader: c}, a, clk)
	knows := func(name string) bool {
		t.Helper()
		f, err := s.Cache().Cluster(t.Context(), home, time.Hour)
		if err != nil {
			t.Fatal(err)
		}
		_, known := f.Machine(facts.MachineID("uid-" + name))
		return known
	}
	if !knows("w-1") {
		t.Fatal("an overview has no machines")
	}
	if err := c.Create(t.Context(), machineObject("new", worker)); err != nil {
		t.Fatal(err)
	}
	if _, err := s.Cluster(t.Context(), home, ""); err != nil {
		t.Fatal(err)
	}
	if clk.SetTime(start.Add(time.Second)); knows("new") {
		t.Error("the overview is made again after each decision")
	}
	if clk.SetTime(start.Add(2 * time.Second)); !knows("new") {
		t.Error("an outdated overview is shown for longer than a moment")
	}
	if err := c.Delete(t.Context(), machineObject("new", worker)); err != nil {
		t.Fatal(err)
	}
	shows := func(name string) bool {
		t.Helper()
		f, err := s.Cache().ForMachine(t.Context(), home, facts.MachineID("uid-"+name), time.Hour)
		if err != nil {
			t.Fatal(err)
		}
		_, shown := f.Machine(facts.MachineID("uid-" + name))
		return shown
	}
	if s.Cache().Invalidate(home); !shows("new") {
		t.Error("a status waits for a new overview whenever something is done to a machine")
	}
	if knows("new") {
		t.Error("what was seen before something was done to a machine is still decided on")
	}
	if shows("new") {
		t.Error("a status shows what was seen before something was done, though there is a new overview")
	}
}

// TestIdleLargeClusterCache: to go through thousands of objects is most of what they cost at rest.
func TestIdleLargeClusterCache(t *testing.T) {
	c := fake.NewClientBuilder().WithScheme(scheme(t)).WithObjects(manyMachines()...).Build()
	for name, tc := range map[string]struct {
		age, rest time.Duration
		open      Opener
		knows     bool
	}{
		"Status":         {age: time.Minute, rest: time.Minute},
		"StatusLater":    {age: time.Minute + time.Second, rest: time.Minute, knows: true},
		"WorthALock":     {age: freshFor},
		"WorthALockThen": {age: freshFor + time.Second, knows: true},
		"NobodyAnswers":  {age: freshFor + time.Second, open: closed{}, knows: true},
	} {
		t.Run(name, func(t *testing.T) {
			clk := clocktesting.NewFakePassiveClock(start)
			if tc.open == nil {
				tc.open = &fakeAccess{configured: threeMembers(), kube: kubefake.NewClientset()}
			}
			s := NewWith(c, kit.Unindexed{Reader: c}, tc.open, clk)
			if _, err := s.Cache().Cluster(t.Context(), home, tc.rest); err != nil {
				t.Fatal(err)
			}
			added := machineObject("new", worker)
			if err := c.Create(t.Context(), added); err != nil {
				t.Fatal(err)
			}
			defer func() {
				if err := c.Delete(context.Background(), added); err != nil {
					t.Error(err)
				}
			}()
			clk.SetTime(start.Add(tc.age))
			f, err := s.Cache().Cluster(t.Context(), home, tc.rest)
			if err != nil {
				t.Fatal(err)
			}
			if _, known := f.Machine("uid-new"); known != tc.knows {
				t.Errorf("knows a machine that was declared %s ago: %t, want %t", tc.age, known, tc.knows)
			}
		})
	}
}

// TestLargeClusterRefreshesAreSequential: in a rollout over thousands something is done while an overview is made, again and again.
func TestLargeClusterRefreshesAreSequential(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := gated()
		s, _ := surveyor(t, o, manyMachines()...)
		look := func() {
			if _, err := s.Cache().Cluster(t.Context(), home, 0); err != nil {
				t.Error(err)
			}
		}
		close(o.gate)
		look()
		before := o.opened.Load()
		o.gate = make(chan struct{})
		for range 10 {
			s.Cache().Invalidate(home)
			go look()
			synctest.Wait()
		}
		if n := o.opened.Load() - before; n != 1 {
			t.Errorf("%d overviews are made at a time, want one", n)
		}
		close(o.gate)
		synctest.Wait()
		if n := o.opened.Load() - before; n != 2 {
			t.Errorf("%d overviews were made for ten who came while one was made, want one more", n-1)
		}
	})
}

// TestSmallClusterRefreshesAreConcurrent: one machine that hangs makes an overview take ten seconds. Whoever needs a newer one does not wait for it first.
func TestSmallClusterRefreshesAreConcurrent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := gated()
		s, _ := surveyor(t, o, controlPlanes()...)
		for _, rest := range []time.Duration{time.Hour, 0} {
			go func() {
				if _, err := s.Cache().Cluster(t.Context(), home, rest); err != nil {
					t.Error(err)
				}
			}()
			synctest.Wait()
		}
		if n := o.opened.Load(); n != 2 {
			t.Errorf("%d overviews are made at a time, want 2", n)
		}
		close(o.gate)
		synctest.Wait()
	})
}

// TestLargeClusterStatusDoesNotWaitForRefresh for an overview: with thousands of machines it takes seconds, every ten seconds.
func TestLargeClusterStatusDoesNotWaitForRefresh(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := gated()
		s, clk := surveyor(t, o, manyMachines()...)
		waits := func(name string) bool {
			done := make(chan error, 1)
			go func() {
				_, err := s.Cache().ForMachine(t.Context(), home, facts.MachineID("uid-"+name), 0)
				done <- err
			}()
			synctest.Wait()
			select {
			case err := <-done:
				if err != nil {
					t.Error(err)
				}
				return false
			default:
				return true
			}
		}
		close(o.gate)
		if waits("w-1") {
			t.Fatal("there is no overview")
		}
		before := o.opened.Load()
		o.gate = make(chan struct{})
		if clk.SetTime(start.Add(2 * freshFor)); waits("w-1") {
			t.Error("the status of a worker waits for an overview")
		}
		if o.opened.Load() == before {
			t.Error("nobody makes the next overview")
		}
		if !waits("cp-1") {
			t.Error("a control plane shows what etcd said some time ago")
		}
		if !waits("new") {
			t.Error("the status of a worker that the overview does not know does not wait for the next one")
		}
		if clk.SetTime(start.Add(2 * maxWorkerStaleness)); !waits("w-1") {
			t.Error("an overview is shown for ever")
		}
		close(o.gate)
		synctest.Wait()
	})
}

// Workers are asked only by those who want to know about just that one. Whether they are declared twice their objects tell.
func TestWorkersInCachedState(t *testing.T) {
	a := &fakeAccess{configured: threeMembers(), kube: kubefake.NewClientset(node("w-1", "uuid-w-1"))}
	a.configured["addr-w-1"] = &fakeMachine{UUID: "uuid-w-1", BootID: "b", Version: "v1.13.9", Status: inStage("running")}
	a.configured["addr-w-2"] = &fakeMachine{UUID: "uuid-w-1", BootID: "b", Version: "v1.13.9", Status: inStage("running")}
	unpinned := machineObject("w-2", worker, func(m *v1alpha1.TalosMachine) {
		m.Spec.ForProvider.UUID, m.Status.AtProvider.UUID = "", "uuid-w-1"
	})
	s, _ := surveyor(t, a, append(controlPlanes(), machineObject("w-1", worker), unpinned)...)
	f, err := s.Cache().Cluster(t.Context(), home, 0)
	if err != nil {
		t.Fatal(err)
	}
	pinned, _ := f.Machine("uid-w-1")
	unknown(t, "what a worker says", pinned.Live)
	if n, _ := pinned.Node.Get(); n.Name != "w-1" {
		t.Errorf("the Node of a worker that was not asked: got %q, want w-1", n.Name)
	}
	if diff := cmp.Diff([]string{"w-2"}, pinned.SameMachine); diff != "" {
		t.Errorf("declared twice: -want +got:\n%s", diff)
	}
	if f, err = s.Cache().WithTarget(t.Context(), home, "uid-w-1"); err != nil {
		t.Fatal(err)
	}
	if m, _ := f.Machine("uid-w-1"); !m.Live.IsKnown() {
		t.Errorf("the target of a snapshot was not asked: %s", m.Live.Why())
	}
	if diff := cmp.Diff(map[string]int{"addr-cp-1": 1, "addr-cp-2": 1, "addr-cp-3": 1, "addr-w-1": 1}, askedOf(a)); diff != "" {
		t.Errorf("asked: -want +got:\n%s", diff)
	}
}

// TestWorkersIncludedInLargeClusterFacts: whose turn it is depends on all workers. Only one that has its turn already does without the others.
func TestWorkersIncludedInLargeClusterFacts(t *testing.T) {
	given := machineObject("given", worker, func(m *v1alpha1.TalosMachine) { _ = m.SetChangeRecord(v1alpha1.ChangeRecord{Change: "c"}) })
	twin := machineObject("given", worker, func(m *v1alpha1.TalosMachine) { m.Namespace, m.UID = "elsewhere", "uid-twin" })
	c := fake.NewClientBuilder().WithScheme(scheme(t)).WithObjects(append(manyMachines(), given, twin)...).Build()
	a := &fakeAccess{configured: threeMembers(), kube: kubefake.NewClientset()}
	s := NewWith(c, Index(c, kit.Informers{From: c}), a, clocktesting.NewFakePassiveClock(start))
	for name, want := range map[string]struct{ machines, twins int }{"w-1": {largeCluster + 4, 0}, "given": {4, 1}} {
		a.configured["addr-"+name] = &fakeMachine{
			UUID: "uuid-" + name, BootID: "b", Version: "v1.13.9", Status: inStage("running"),
		}
		f, err := s.Cache().WithTarget(t.Context(), home, facts.MachineID("uid-"+name))
		m, _ := f.Machine(facts.MachineID("uid-" + name))
		if err != nil || len(f.Machines) != want.machines || len(m.SameMachine) != want.twins || !m.Live.IsKnown() {
			t.Errorf("%s: %v; %d machines, duplicates %q, asked: %t; want %+v", name, err, len(f.Machines), m.SameMachine, m.Live.IsKnown(), want)
		}
	}
}

// TestWorkerFactsIncludeRelevantMachines: a worker is shown with whoever matters to it, in the same order as ever.
func TestWorkerFactsIncludeRelevantMachines(t *testing.T) {
	going := machineObject("w-3", worker, func(m *v1alpha1.TalosMachine) {
		now := metav1.Now()
		m.DeletionTimestamp, m.Finalizers = &now, []string{v1alpha1.FinalizerMachine}
	})
	objects := append(controlPlanes(), machineObject("a-1", worker), machineObject("w-1", worker), machineObject("w-2", worker), going)
	s, _ := surveyor(t, &fakeAccess{configured: threeMembers(), kube: kubefake.NewClientset()}, objects...)
	for machine, want := range map[string]string{
		"a-1": "a-1 cp-1 cp-2 cp-3 w-3", "w-1": "cp-1 cp-2 cp-3 w-1 w-3", "w-3": "cp-1 cp-2 cp-3 w-3", "cp-2": "cp-1 cp-2 cp-3 w-3",
		"of another cluster": "cp-1 cp-2 cp-3 w-3",
	} {
		f, err := s.Cache().ForMachine(t.Context(), home, facts.MachineID("uid-"+machine), 0)
		if err != nil {
			t.Fatal(err)
		}
		var names []string
		for _, m := range f.Machines {
			names = append(names, m.Name)
		}
		if got := strings.Join(names, " "); got != want {
			t.Errorf("%s is shown with %s, want %s", machine, got, want)
		}
	}
}

// The same world gives the same facts, in whatever order its parts answer.
func TestDeterministic(t *testing.T) {
	a := &fakeAccess{configured: threeMembers(), kube: kubefake.NewClientset(load()...)}
	s, _ := surveyor(t, a, controlPlanes()...)
	first, err := s.Cluster(t.Context(), home, "uid-cp-1")
	if err != nil {
		t.Fatal(err)
	}
	for range 20 {
		again, err := s.Cluster(t.Context(), home, "uid-cp-1")
		if err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff(first, again, sameFacts); diff != "" {
			t.Fatalf("-first +again:\n%s", diff)
		}
	}
}

func TestExpire(t *testing.T) {
	for name, tc := range map[string]struct {
		machines []client.Object
		age      time.Duration
		want     int32
	}{
		"Recent": {controlPlanes(), minLifetime, 1},
		"Older":  {controlPlanes(), 2 * minLifetime, 2},
		"Large":  {manyMachines(), 2 * minLifetime, 1},
	} {
		o := gated()
		close(o.gate)
		s, clk := surveyor(t, o, tc.machines...)
		for range 2 {
			s.Cache().Expire(home)
			if _, err := s.Cache().Cluster(t.Context(), home, 0); err != nil {
				t.Fatal(err)
			}
			clk.SetTime(clk.Now().Add(tc.age))
		}
		if got := o.opened.Load(); got != tc.want {
			t.Errorf("%s: the cluster was read %d times, want %d", name, got, tc.want)
		}
	}
}
