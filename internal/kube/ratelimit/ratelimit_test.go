package ratelimit

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"
	kerrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/util/workqueue"
	"k8s.io/utils/clock"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/controller/priorityqueue"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// A fleet is machines by their name, as the cache has them.
type fleet struct {
	client.Client

	names    []string
	machines map[string]*v1alpha1.TalosMachine
}

// machines at rest, in the order of a list.
func machines(n int) *fleet {
	f := &fleet{machines: map[string]*v1alpha1.TalosMachine{}}
	for i := range n {
		name := fmt.Sprintf("m-%05d", i)
		m := &v1alpha1.TalosMachine{Namespace: "metal", Name: name}
		m.Spec.ForProvider.Approved = true
		m.SetConditions(xpv2.Available())
		f.names = append(f.names, name)
		f.machines[name] = m
	}
	return f
}

func (f *fleet) Get(_ context.Context, key client.ObjectKey, o client.Object, _ ...client.GetOption) error {
	m, ok := f.machines[key.Name]
	if !ok {
		return kerrors.NewNotFound(schema.GroupResource{}, key.Name)
	}
	*o.(*v1alpha1.TalosMachine) = *m
	return nil
}

// start has a controller get the list of all machines, as it does before its workers begin.
func (f *fleet) start(ctx context.Context, p *Limiter) priorityqueue.PriorityQueue[reconcile.Request] {
	o := p.Options(f, &v1alpha1.TalosMachine{}, controller.Options{})
	q := o.NewQueue("machines", workqueue.NewTypedItemExponentialFailureRateLimiter[reconcile.Request](time.Second, time.Minute))
	for _, name := range f.names {
		(&handler.EnqueueRequestForObject{}).Create(ctx, event.CreateEvent{Object: f.machines[name], IsInInitialList: true}, q)
	}
	synctest.Wait()
	return q.(priorityqueue.PriorityQueue[reconcile.Request])
}

func TestInProgressObjectsHavePriority(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := machines(5_000)
		now := metav1.Now()
		f.machines["m-04999"].SetDeletionTimestamp(&now)
		f.machines["m-02500"].SetConditions(xpv2.Creating())
		for name, why := range map[string]xpv2.ConditionReason{"m-03000": reasons.Verifying, "m-04000": reasons.WaitingForLock} {
			f.machines[name].Status.AtProvider.Config.State = v1alpha1.ConfigTrying
			f.machines[name].SetConditions(xpv2.Condition{Type: v1alpha1.TypeConfigApplied, Reason: why})
		}
		if err := f.machines["m-03500"].SetRemovalRecord(v1alpha1.RemovalRecord{UUID: "u"}); err != nil {
			t.Fatalf("SetRemovalRecord(...): %v", err)
		}
		if err := f.machines["m-04500"].SetChangeRecord(v1alpha1.ChangeRecord{Change: "c"}); err != nil {
			t.Fatalf("SetChangeRecord(...): %v", err)
		}
		q := f.start(t.Context(), New(clock.RealClock{}, 0))
		defer q.ShutDown()
		var order []string
		for range f.names {
			r, _, _ := q.GetWithPriority()
			order = append(order, r.Name)
			q.Done(r)
		}
		if got, want := order[:5], []string{"m-02500", "m-03000", "m-03500", "m-04500", "m-04999"}; !slices.Equal(got, want) {
			t.Errorf("first came %q, want %q", got, want)
		}
	})
}

// TestIdleObjectsDoNotDelayOthers: while all others have their first look, what changes is looked at at once, and a removal goes on at its
// pace. Machines that do not answer, and are tried again and again, are in nobody's way.
func TestIdleObjectsDoNotDelayOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := machines(5_000)
		q := f.start(t.Context(), New(clock.RealClock{}, 0))
		defer q.ShutDown()
		take := func() string {
			r, _, _ := q.GetWithPriority()
			q.Done(r)
			return r.Name
		}
		for range 100 {
			take()
		}
		request := func(name string) reconcile.Request {
			return reconcile.Request{Namespace: "metal", Name: name}
		}
		zero := 0
		for range 4 { // Its backoff is long by now.
			q.AddWithOpts(priorityqueue.AddOpts{RateLimited: true, Priority: &zero}, request("m-00001"))
			time.Sleep(10 * time.Second)
			take()
		}
		q.AddWithOpts(priorityqueue.AddOpts{RateLimited: true, Priority: &zero}, request("m-00001"))
		now := metav1.Now()
		f.machines["m-00002"].SetDeletionTimestamp(&now)
		q.AddAfter(request("m-00002"), 15*time.Second)
		time.Sleep(20 * time.Second)
		q.Add(request("m-04900"))
		synctest.Wait()
		if got, want := []string{take(), take()}, []string{"m-00002", "m-04900"}; !slices.Equal(got, want) {
			t.Errorf("next came %q, want %q", got, want)
		}
		if next := take(); next == "m-00001" {
			t.Errorf("a machine that does not answer came before those that had no look yet")
		}
	})
}

// TestFixedRateIsHonored, whatever the number of objects.
func TestFixedRateIsHonored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := machines(1000)
		q := f.start(t.Context(), New(clock.RealClock{}, 5))
		defer q.ShutDown()
		begun := time.Now()
		for range 105 {
			r, _, _ := q.GetWithPriority()
			q.Done(r)
		}
		if took := time.Since(begun).Round(time.Second); took != 20*time.Second {
			t.Errorf("105 passes, 5 of them at once, took %s at 5 a second", took)
		}
	})
}

// TestOverdue: how late passes are is known of those that nobody has begun.
func TestOverdue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, p := machines(2), New(clock.RealClock{}, 0)
		q := f.start(t.Context(), p)
		defer q.ShutDown()
		r, _, _ := q.GetWithPriority()
		q.Done(r)
		q.AddAfter(r, time.Minute)
		time.Sleep(30 * time.Second)
		if got := p.Overdue()["machines"]; got != 30*time.Second {
			t.Errorf("the second machine has been due for %s, want 30s", got)
		}
		next, _, _ := q.GetWithPriority()
		q.Done(next)
		if got := p.Overdue()["machines"]; got != 0 {
			t.Errorf("nothing is due, but for %s", got)
		}
	})
}

// TestWorkersStopImmediately: a provider that ends gives its Lease back only when all of its workers have ended.
func TestWorkersStopImmediately(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := machines(1000).start(t.Context(), New(clock.RealClock{}, 1))
		ended := make(chan struct{})
		for range DefaultConcurrency {
			go func() {
				for {
					r, _, shutdown := q.GetWithPriority()
					if shutdown {
						ended <- struct{}{}
						return
					}
					q.Done(r)
				}
			}()
		}
		synctest.Wait()
		before := time.Now()
		q.ShutDown()
		for range DefaultConcurrency {
			<-ended
		}
		if took := time.Since(before); took > 0 {
			t.Errorf("it took %s", took)
		}
	})
}

// TestCoalesce: of thousands one always changes. Whoever counts them is neither woken each time nor put off for ever.
func TestCoalesce(t *testing.T) {
	for objects, want := range map[int]int{10: 600, 5_000: 12} {
		synctest.Test(t, func(t *testing.T) {
			q := machines(0).start(t.Context(), New(clock.RealClock{}, 0))
			defer q.ShutDown()
			passes := 0
			for range 600 {
				Coalesce(&handler.EnqueueRequestForObject{}, func(context.Context, reconcile.Request) int { return objects }).
					Create(t.Context(), event.CreateEvent{Object: &v1alpha1.TalosCluster{}}, q)
				<-time.After(100 * time.Millisecond)
				if synctest.Wait(); q.Len() > 0 {
					r, _, _ := q.GetWithPriority()
					q.Done(r)
					passes++
				}
			}
			if passes < want-1 || passes > want {
				t.Errorf("with %d objects, 600 events in a minute took %d passes, want %d", objects, passes, want)
			}
		})
	}
}

func TestUnreachableMachinesYieldToOtherChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := machines(5)
		f.machines["m-00001"].SetConditions(xpv2.Unavailable(), xpv2.Condition{Type: v1alpha1.TypeReachable, Status: corev1.ConditionFalse})
		q := f.start(t.Context(), New(clock.RealClock{}, 0))
		defer q.ShutDown()
		worker := reconcile.Request{NamespacedName: client.ObjectKeyFromObject(f.machines["m-00004"])}
		q.AddWithOpts(priorityqueue.AddOpts{Priority: new(BulkPriority)}, worker)
		(&handler.EnqueueRequestForObject{}).Generic(t.Context(), event.GenericEvent{Object: f.machines["m-00001"]}, q)
		Disconnected().Generic(t.Context(), event.GenericEvent{Object: f.machines["m-00002"]}, q)
		(&handler.EnqueueRequestForObject{}).Generic(t.Context(), event.GenericEvent{Object: f.machines["m-00003"]}, q)
		synctest.Wait()
		var got []string
		for range f.names {
			r, _, _ := q.GetWithPriority()
			got = append(got, r.Name)
		}
		if want := []string{"m-00003", "m-00004", "m-00001", "m-00002", "m-00000"}; !slices.Equal(got, want) {
			t.Errorf("got the order %q, want %q", got, want)
		}
	})
}

func TestUnreachableClusterIsNotUrgent(t *testing.T) {
	for reason, want := range map[xpv2.ConditionReason]bool{
		reasons.Bootstrapping: true, reasons.QuorumLost: true, reasons.EtcdUnknown: false, reasons.APIUnavailable: false,
	} {
		c := &v1alpha1.TalosCluster{}
		if c.SetConditions(xpv2.Condition{Type: xpv2.TypeReady, Status: corev1.ConditionFalse, Reason: reason}); isInProgress(c) != want {
			t.Errorf("%s: got %t, want %t", reason, !want, want)
		}
	}
}

// hang runs the workers of a controller. Each reconcile takes as long as one of an unreachable machine. The result counts the started
// reconciles of a namespace.
func hang(t *testing.T, q priorityqueue.PriorityQueue[reconcile.Request]) (started func(namespace string) int) {
	t.Helper()
	var mu sync.Mutex
	counts := map[string]int{}
	for range DefaultConcurrency {
		go func() {
			for r, _, shutdown := q.GetWithPriority(); !shutdown; r, _, shutdown = q.GetWithPriority() {
				mu.Lock()
				counts[r.Namespace]++
				mu.Unlock()
				select {
				case <-time.After(15 * time.Second):
				case <-t.Context().Done():
				}
				q.Done(r)
			}
		}()
	}
	return func(namespace string) int {
		synctest.Wait()
		mu.Lock()
		defer mu.Unlock()
		return counts[namespace]
	}
}

func addMachines(q priorityqueue.PriorityQueue[reconcile.Request], namespace string, n, priority int) {
	for i := range n {
		key := client.ObjectKey{Namespace: namespace, Name: fmt.Sprint(priority, "-", i)}
		q.AddWithOpts(priorityqueue.AddOpts{Priority: &priority}, reconcile.Request{NamespacedName: key})
	}
}

func TestOneNamespaceCannotStarveAnother(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := New(clock.RealClock{}, 0)
		q := machines(0).start(t.Context(), p)
		defer q.ShutDown()
		for _, priority := range []int{highPriority, 0, BulkPriority, lowPriority} {
			addMachines(q, "heavy", 1000, priority)
		}
		started := hang(t, q)
		<-time.After(10 * time.Second)
		addMachines(q, "other", 5, lowPriority)
		if got := started("other"); got != 5 {
			t.Errorf("%d of 5 polls started", got)
		}
		if got := p.Overdue()["machines"]; got != 10*time.Second {
			t.Errorf("the deferred requests are overdue by %s, want 10s", got)
		}
		<-time.After(3 * time.Minute)
		if got, late := started("heavy"), p.Overdue()["machines"]; got != 4000 || late > 0 {
			t.Errorf("%d of 4000 requests started, and one is overdue by %s", got, late)
		}
	})
}

func TestOutageLeavesWorkersForChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := machines(0).start(t.Context(), New(clock.RealClock{}, 0))
		defer q.ShutDown()
		for _, namespace := range []string{"a", "b", "c"} {
			addMachines(q, namespace, 500, BulkPriority)
			addMachines(q, namespace, 500, lowPriority)
		}
		started := hang(t, q)
		<-time.After(12 * time.Second)
		addMachines(q, "other", 50, highPriority)
		addMachines(q, "polled", 1, lowPriority)
		if changes, polls := started("other"), started("polled"); changes != 50 || polls != 1 {
			t.Errorf("%d of 50 deletes and %d of 1 polls started", changes, polls)
		}
		if <-time.After(5 * time.Minute); started("a")+started("b")+started("c") != 3000 {
			t.Error("some deferred requests have not started")
		}
	})
}

func TestFewWorkersAreSharedToo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := New(clock.RealClock{}, 10).Options(machines(0), &v1alpha1.TalosMachine{}, controller.Options{MaxConcurrentReconciles: 10})
		q := o.NewQueue("machines", nil).(priorityqueue.PriorityQueue[reconcile.Request])
		defer q.ShutDown()
		addMachines(q, "heavy", 1000, 0)
		addMachines(q, "other", 1, 0)
		var got []string
		for range 3 {
			r, _, _ := q.GetWithPriority()
			got = append(got, r.Namespace)
		}
		if want := []string{"heavy", "heavy", "other"}; !slices.Equal(got, want) {
			t.Errorf("got the order %q, want %q", got, want)
		}
	})
}

func TestPollsTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := machines(0).start(t.Context(), New(clock.RealClock{}, 0))
		defer q.ShutDown()
		addMachines(q, "polled", 3*pollTurns, lowPriority)
		started := hang(t, q)
		addMachines(q, "changed", 3*pollTurns, 0)
		got := []int{started("changed"), started("polled")}
		<-time.After(turnTime)
		if got, want := append(got, started("polled")), []int{3 * pollTurns, pollTurns, 2 * pollTurns}; !slices.Equal(got, want) {
			t.Errorf("changes, polls, and polls after one turn: got %v, want %v", got, want)
		}
	})
}
