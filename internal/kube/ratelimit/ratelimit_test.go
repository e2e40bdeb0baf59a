package ratelimit

import (
	"context"
	"fmt"
	"slices"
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

const poll = time.Minute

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
		m := &v1alpha1.TalosMachine{ObjectMeta: metav1.ObjectMeta{Namespace: "metal", Name: name}}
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

// TestInProgressObjectsHavePriority: a provider that starts with ten thousand machines first looks at those with which something is going on,
// wherever they are in the list. It takes its time for the others, and no more than three minutes.
func TestInProgressObjectsHavePriority(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := machines(10_000)
		now := metav1.Now()
		f.machines["m-09999"].SetDeletionTimestamp(&now)
		f.machines["m-05000"].SetConditions(xpv2.Creating())
		for name, why := range map[string]xpv2.ConditionReason{"m-06000": reasons.Verifying, "m-04000": reasons.WaitingForLock} {
			f.machines[name].Status.AtProvider.Config.State = v1alpha1.ConfigTrying
			f.machines[name].SetConditions(xpv2.Condition{Type: v1alpha1.TypeConfigApplied, Reason: why})
		}
		if err := f.machines["m-07000"].SetRemovalRecord(v1alpha1.RemovalRecord{UUID: "u"}); err != nil {
			t.Fatalf("SetRemovalRecord(...): %v", err)
		}
		if err := f.machines["m-08000"].SetChangeRecord(v1alpha1.ChangeRecord{Change: "c"}); err != nil {
			t.Fatalf("SetChangeRecord(...): %v", err)
		}
		q := f.start(t.Context(), New(clock.RealClock{}, poll, 0))
		defer q.ShutDown()
		var order []string
		begun, times := time.Now(), []time.Time{}
		for range f.names {
			r, _ := q.Get()
			order, times = append(order, r.Name), append(times, time.Now())
			q.Done(r)
		}
		if got, want := order[:5], []string{"m-05000", "m-06000", "m-07000", "m-08000", "m-09999"}; !slices.Equal(got, want) {
			t.Errorf("first came %q, want %q", got, want)
		}
		if took := time.Since(begun); took > 3*time.Minute {
			t.Errorf("all were looked at after %s", took)
		}
		for i := range times[:len(times)-200] {
			if in := times[i+200].Sub(times[i]); in < time.Second {
				t.Fatalf("200 machines were connected to in %s", in)
			}
		}
	})
}

// TestIdleObjectsDoNotDelayOthers: while all others have their first look, what changes is looked at at once, and a removal goes on at its
// pace. Machines that do not answer, and are tried again and again, are in nobody's way.
func TestIdleObjectsDoNotDelayOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := machines(10_000)
		q := f.start(t.Context(), New(clock.RealClock{}, poll, 0))
		defer q.ShutDown()
		take := func() string {
			r, _ := q.Get()
			q.Done(r)
			return r.Name
		}
		for range 100 {
			take()
		}
		request := func(name string) reconcile.Request {
			return reconcile.Request{NamespacedName: client.ObjectKey{Namespace: "metal", Name: name}}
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
		q.Add(request("m-09000"))
		synctest.Wait()
		if got, want := []string{take(), take()}, []string{"m-00002", "m-09000"}; !slices.Equal(got, want) {
			t.Errorf("next came %q, want %q", got, want)
		}
		if next := take(); next == "m-00001" {
			t.Errorf("a machine that does not answer came before those that had no look yet")
		}
	})
}

// TestSmallFleetIsNotRateLimited: all of them are looked at in the moment in which the provider starts, though the workers of another kind have
// nothing to do and would begin a pass as well.
func TestSmallFleetIsNotRateLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, p := machines(30), New(clock.RealClock{}, poll, 0)
		idle := machines(0).start(t.Context(), p)
		defer idle.ShutDown()
		for range DefaultConcurrency {
			go idle.Get()
		}
		synctest.Wait()
		q := f.start(t.Context(), p)
		defer q.ShutDown()
		begun := time.Now()
		for range f.names {
			r, _ := q.Get()
			q.Done(r)
		}
		if took := time.Since(begun); took > 0 {
			t.Errorf("it took %s", took)
		}
	})
}

// TestPerSecond: the pace follows from the number of objects. All are seen in three minutes after a start, and then polls keep up.
func TestPerSecond(t *testing.T) {
	for _, tc := range []struct {
		objects     int
		poll, after time.Duration
		least, most float64
	}{
		{objects: 3, poll: poll, least: 40, most: 40},
		{objects: 3, poll: poll, after: time.Hour, least: 40, most: 40},
		{objects: 10_000, poll: poll, least: 10_000 / 170., most: 150},
		{objects: 10_000, poll: poll, after: time.Hour, least: 10_000 / 60. * 1.5, most: 500},
		{objects: 10_000, poll: 10 * time.Minute, after: time.Hour, least: 40, most: 40},
		{objects: 10_000, after: time.Hour, least: 40, most: 150},
	} {
		if got := float64(perSecond(tc.objects, tc.poll, tc.after)); got < tc.least || got > tc.most {
			t.Errorf("%d objects, polled every %s, %s after the start: %g passes a second, want %g to %g",
				tc.objects, tc.poll, tc.after, got, tc.least, tc.most)
		}
	}
}

// TestFixedRateIsHonored, whatever the number of objects.
func TestFixedRateIsHonored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := machines(1000)
		q := f.start(t.Context(), New(clock.RealClock{}, poll, 5))
		defer q.ShutDown()
		begun := time.Now()
		for range 105 {
			r, _ := q.Get()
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
		f, p := machines(2), New(clock.RealClock{}, poll, 0)
		q := f.start(t.Context(), p)
		defer q.ShutDown()
		r, _ := q.Get()
		q.Done(r)
		q.AddAfter(r, time.Minute)
		time.Sleep(30 * time.Second)
		if got := p.Overdue()["machines"]; got != 30*time.Second {
			t.Errorf("the second machine has been due for %s, want 30s", got)
		}
		next, _ := q.Get()
		q.Done(next)
		if got := p.Overdue()["machines"]; got != 0 {
			t.Errorf("nothing is due, but for %s", got)
		}
	})
}

// TestWorkersStopImmediately: a provider that ends gives its Lease back only when all of its workers have ended.
func TestWorkersStopImmediately(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := machines(1000).start(t.Context(), New(clock.RealClock{}, poll, 1))
		ended := make(chan struct{})
		for range DefaultConcurrency {
			go func() {
				for {
					r, shutdown := q.Get()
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
	for objects, want := range map[int]int{10: 600, 10_000: 12} {
		synctest.Test(t, func(t *testing.T) {
			p := New(clock.RealClock{}, poll, 0)
			counted, q := machines(objects).start(t.Context(), p), newQueue(p, "clusters", nil, machines(0), &v1alpha1.TalosMachine{}, 1)
			defer counted.ShutDown()
			defer q.ShutDown()
			passes := 0
			for range 600 {
				p.Coalesce(&handler.EnqueueRequestForObject{}).Create(t.Context(), event.CreateEvent{Object: &v1alpha1.TalosCluster{}}, q)
				<-time.After(100 * time.Millisecond)
				if synctest.Wait(); q.Len() > 0 {
					r, _ := q.Get()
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
		q := f.start(t.Context(), New(clock.RealClock{}, poll, 0))
		defer q.ShutDown()
		worker := reconcile.Request{NamespacedName: client.ObjectKeyFromObject(f.machines["m-00004"])}
		q.AddWithOpts(priorityqueue.AddOpts{Priority: new(BulkPriority)}, worker)
		(&handler.EnqueueRequestForObject{}).Generic(t.Context(), event.GenericEvent{Object: f.machines["m-00001"]}, q)
		Disconnected().Generic(t.Context(), event.GenericEvent{Object: f.machines["m-00002"]}, q)
		(&handler.EnqueueRequestForObject{}).Generic(t.Context(), event.GenericEvent{Object: f.machines["m-00003"]}, q)
		synctest.Wait()
		var got []string
		for range f.names {
			r, _ := q.Get()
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
