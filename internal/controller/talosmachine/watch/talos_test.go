package watch

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/clock"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/controller/idle"
	"github.com/maesh/provider-ichor/internal/talos"
)

func workerAt(address string) *v1alpha1.TalosMachine {
	m := &v1alpha1.TalosMachine{Namespace: namespace, Name: "w-1", UID: "1"}
	m.Spec.ForProvider.Address, m.Spec.ForProvider.Role = address, v1alpha1.RoleWorker
	return m
}

// A watchedMachine tells what the test wants, over as many watches as are begun.
type watchedMachine struct {
	// disconnects counts the reconciles that were requested with the priority of an unreachable machine.
	disconnects atomic.Int32

	moves  chan talos.StateDigest
	breaks chan struct{}

	mu    sync.Mutex
	begun []string
}

func (m *watchedMachine) watch(ctx context.Context, address string, tell func(talos.StateDigest), ended func(error)) {
	m.mu.Lock()
	m.begun = append(m.begun, address)
	m.mu.Unlock()
	for {
		select {
		case g := <-m.moves:
			tell(g)
		case <-m.breaks:
			ended(errors.New("the connection broke"))
			return
		case <-ctx.Done():
			ended(ctx.Err())
			return
		}
	}
}

// watchOver runs a test in a time of its own, with watches that count whom they wake.
func watchOver(t *testing.T, test func(t *testing.T, w *Machines, m *watchedMachine, wakes func() int)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		w := NewMachines(clock.RealClock{}, &idleClusters{})
		m := &watchedMachine{moves: make(chan talos.StateDigest), breaks: make(chan struct{})}
		ctx, stop := context.WithCancel(t.Context())
		woken := 0
		go func() { _ = w.Start(ctx) }()
		go func() {
			for {
				select {
				case <-w.events:
					woken++
				case <-w.broken:
					woken++
					m.disconnects.Add(1)
				case <-ctx.Done():
					return
				}
			}
		}()
		synctest.Wait()
		test(t, w, m, func() int { synctest.Wait(); n := woken; woken = 0; return n })
		stop()
		synctest.Wait()
	})
}

// TestMachineWatches: a machine is woken by each change, also by one back to what it was, and by nothing else.
func TestMachineWatches(t *testing.T) {
	watchOver(t, func(t *testing.T, w *Machines, m *watchedMachine, wakes func() int) {
		mg := workerAt("192.0.2.9")
		w.Ensure(mg, 7, m.watch)
		for _, step := range []struct {
			is   talos.StateDigest
			want int
		}{{is: 7}, {is: 8, want: 1}, {is: 8}, {is: 7, want: 1}} {
			m.moves <- step.is
			w.Ensure(mg, step.is, m.watch)
			if got := wakes(); got != step.want {
				t.Errorf("at %d it was woken %d times, want %d", step.is, got, step.want)
			}
		}
		mg.Spec.ForProvider.Address = "192.0.2.10"
		if w.Ensure(mg, 7, m.watch); wakes() != 0 || len(m.begun) != 2 || m.begun[1] != "192.0.2.10" {
			t.Errorf("watches were begun at %q", m.begun)
		}
		if w.Forget(mg.GetUID()); wakes() != 0 || w.Has(mg.GetUID()) {
			t.Error("one that is gone is still watched, or was woken")
		}
	})
}

type idleClusters struct {
	isIdle bool
	woken  atomic.Int32
}

func (c *idleClusters) Covers(types.NamespacedName) bool { return c.isIdle }
func (c *idleClusters) Wake(types.NamespacedName)        { c.woken.Add(1) }

func TestOnlyControlPlanesWakeTheirCluster(t *testing.T) {
	for role, want := range map[v1alpha1.MachineRole]int32{v1alpha1.RoleControlPlane: 2, v1alpha1.RoleWorker: 0} {
		watchOver(t, func(t *testing.T, w *Machines, m *watchedMachine, wakes func() int) {
			mg, clusters := workerAt("192.0.2.9"), &idleClusters{}
			mg.Spec.ForProvider.Role, w.idle = role, clusters
			w.Ensure(mg, 7, m.watch)
			m.moves <- 8
			m.breaks <- struct{}{}
			if wakes(); clusters.woken.Load() != want {
				t.Errorf("a change and a broken watch of a %s woke the cluster %d times, want %d", role, clusters.woken.Load(), want)
			}
		})
	}
}

// TestBrokenWatches: a machine whose watch ends is looked at once and then watched again. One that never lets itself be watched is polled,
// and is not woken by each vain attempt for ever.
func TestBrokenWatches(t *testing.T) {
	watchOver(t, func(t *testing.T, w *Machines, m *watchedMachine, wakes func() int) {
		mg := workerAt("192.0.2.9")
		w.Ensure(mg, 7, m.watch)
		time.Sleep(2 * minWatchDuration)
		m.breaks <- struct{}{}
		if n := wakes(); n != 1 || w.Has(mg.GetUID()) {
			t.Errorf("it was woken %d times, want once; it is still said to be watched: %t", n, w.Has(mg.GetUID()))
		}
		if m.disconnects.Load() != 1 {
			t.Error("the broken watch has the priority of a change")
		}
		if w.Ensure(mg, 7, m.watch); !w.Has(mg.GetUID()) {
			t.Fatal("one that rebooted is not watched any more")
		}

		close(m.breaks)
		woken := wakes()
		for range 24 * 60 { // A day of polls.
			time.Sleep(time.Minute)
			w.Ensure(mg, 7, m.watch)
			woken += wakes()
		}
		if woken < 10 || woken > 60 {
			t.Errorf("it was woken %d times in a day by watches that end at once", woken)
		}
	})
}

// TestIdlePollInterval: only what wakes by itself is polled rarely.
func TestIdlePollInterval(t *testing.T) {
	rests := func(change func(*v1alpha1.TalosMachine)) *v1alpha1.TalosMachine {
		m := workerAt("192.0.2.9")
		m.SetConditions(xpv2.Available(), xpv2.Condition{Type: v1alpha1.TypeConfigApplied, Status: corev1.ConditionTrue})
		change(m)
		return m
	}
	watchOver(t, func(t *testing.T, w *Machines, m *watchedMachine, _ func() int) {
		mg := rests(func(*v1alpha1.TalosMachine) {})
		if got := w.PollInterval(mg, time.Minute); got > 2*time.Minute {
			t.Errorf("one that nobody watches is looked at again after %s", got)
		}
		w.Ensure(mg, 7, m.watch)
		<-time.After(w.PollInterval(mg, time.Minute)) // Its first poll comes at any time.
		for name, tc := range map[string]struct {
			change func(*v1alpha1.TalosMachine)
			rarely bool
		}{
			"AtRest":       {change: func(*v1alpha1.TalosMachine) {}, rarely: true},
			"ControlPlane": {change: func(m *v1alpha1.TalosMachine) { m.Spec.ForProvider.Role = v1alpha1.RoleControlPlane }},
			"NotReady":     {change: func(m *v1alpha1.TalosMachine) { m.SetConditions(xpv2.Unavailable()) }},
			"WaitsForItsTurn": {change: func(m *v1alpha1.TalosMachine) {
				m.SetConditions(xpv2.Condition{Type: v1alpha1.TypeConfigApplied, Status: corev1.ConditionFalse})
			}},
		} {
			if got := w.PollInterval(rests(tc.change), time.Minute); got > 5*time.Minute != tc.rarely {
				t.Errorf("%s: it is looked at again after %s", name, got)
			}
		}
		w.idle = &idleClusters{isIdle: true}
		plane := rests(func(m *v1alpha1.TalosMachine) { m.Spec.ForProvider.Role = v1alpha1.RoleControlPlane })
		if got := w.PollInterval(plane, time.Minute); got <= idle.Factor*time.Minute {
			t.Errorf("a control plane of an idle cluster is polled after %s, before its cluster", got)
		}
		waits := rests(func(m *v1alpha1.TalosMachine) {
			m.SetConditions(xpv2.Condition{Type: v1alpha1.TypeConfigApplied, Status: corev1.ConditionFalse, Reason: reasons.WaitingForTurn})
		})
		if got := w.PollInterval(waits, time.Minute); got > 2*time.Minute {
			t.Errorf("one of a few that wait for their turn is looked at again after %s", got)
		}
		for i := range 5000 {
			other := rests(func(m *v1alpha1.TalosMachine) { m.UID = types.UID(strconv.Itoa(i)) })
			w.Ensure(other, 7, func(context.Context, string, func(talos.StateDigest), func(error)) {})
		}
		if got := w.PollInterval(waits, time.Minute); got < 5*time.Minute {
			t.Errorf("one of thousands that wait for their turn is looked at again after %s", got)
		}
		<-time.After(w.PollInterval(mg, time.Minute))
		if got := w.PollInterval(mg, time.Minute); got != 30*time.Minute {
			t.Errorf("one of thousands at rest is looked at again after %s", got)
		}
		for i := range 5000 {
			w.Forget(types.UID(strconv.Itoa(i)))
		}
		if got := w.PollInterval(waits, time.Minute); got > 2*time.Minute {
			t.Errorf("the one that is left of thousands is looked at again after %s", got)
		}
	})
}

// TestIdlePollsAreSpread: machines that all had a pass at the same moment have their polls evenly over the period, and then once in each.
func TestIdlePollsAreSpread(t *testing.T) {
	const period, pass = 10 * time.Minute, 3 * time.Second
	now, minutes := time.Date(2026, 1, 1, 12, 34, 56, 0, time.UTC), [10]int{}
	for i := range 10_000 {
		id := types.UID(strconv.Itoa(i))
		untilSlot := func(now time.Time) time.Duration {
			return idle.UntilSlot(types.NamespacedName{Name: "prod"}, slotOffset(id, 10_000), period, now)
		}
		first := untilSlot(now)
		if second := untilSlot(now.Add(first + pass)); first <= 0 || first > period || second != period-pass {
			t.Fatalf("machine %s is polled after %s, and %s after that pass", id, first, second)
		}
		minutes[(first-1)/time.Minute]++
	}
	for minute, n := range minutes {
		if n < 850 || n > 1150 {
			t.Errorf("%d of 10,000 machines are polled in minute %d", n, minute)
		}
	}
}

// tellingClients hand out what a watch tells and ends by.
type tellingClients struct {
	tell  func(talos.StateDigest)
	ended func(error)
}

func (c *tellingClients) Watch(_ context.Context, _ string, tell func(talos.StateDigest), ended func(error)) {
	c.tell, c.ended = tell, ended
}

type dropping struct {
	Cache

	times int
}

func (s *dropping) Invalidate(types.NamespacedName) { s.times++ }

// TestWatcherOf: the overview is dropped before a control plane is woken. Thousands of workers must not drop it.
func TestWatcherOf(t *testing.T) {
	for role, want := range map[v1alpha1.MachineRole][]int{v1alpha1.RoleWorker: {0, 0}, v1alpha1.RoleControlPlane: {1, 2}} {
		mg, c, s := workerAt("192.0.2.9"), &tellingClients{}, &dropping{}
		mg.Spec.ForProvider.Role = role
		var times []int
		wake := func() { times = append(times, s.times) }
		WatcherOf(mg, c, s)(t.Context(), "", func(talos.StateDigest) { wake() }, func(error) { wake() })
		c.tell(8)
		c.ended(errors.New("the connection broke"))
		if !slices.Equal(times, want) {
			t.Errorf("a %s is woken after %v dropped overviews; want %v", role, times, want)
		}
	}
}

// TestPollInterval: a machine on its way is looked at soon, since a person watches, and those of a large fleet that are up are not
// all asked at once.
func TestPollInterval(t *testing.T) {
	mg, PollInterval := workerAt("192.0.2.9"), NewMachines(clock.RealClock{}, &idleClusters{}).PollInterval
	for poll, want := range map[time.Duration]time.Duration{time.Hour: 15 * time.Second, time.Second: time.Second} {
		if got := PollInterval(mg, poll); got != want {
			t.Errorf("one that is not ready is looked at again after %s of %s, want %s", got, poll, want)
		}
	}
	mg.SetConditions(xpv2.Available())
	seen := map[bool]int{}
	for range 1000 {
		got := PollInterval(mg, time.Hour)
		if got < 54*time.Minute || got > 66*time.Minute {
			t.Fatalf("one that is ready is looked at again after %s of an hour", got)
		}
		seen[got < time.Hour]++
	}
	if seen[true] < 300 || seen[false] < 300 {
		t.Errorf("of 1000 looks %d came early and %d late: they come together", seen[true], seen[false])
	}
}
