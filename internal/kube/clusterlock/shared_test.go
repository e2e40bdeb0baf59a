package clusterlock

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	coordinationv1 "k8s.io/api/coordination/v1"
	"sigs.k8s.io/yaml"
)

var (
	carol = Holder{Kind: "Machine", Name: "c", UID: "uid-c", Purpose: "upgrade"}
	dave  = Holder{Kind: "Machine", Name: "d", UID: "uid-d", Purpose: "upgrade"}
)

func join(t testing.TB, l *Locks, h Holder) *Held {
	t.Helper()
	held, err := l.Join(context.Background(), key, h, 2)
	if err != nil {
		t.Fatalf("Join for %s: %v", h.Name, err)
	}
	return held
}

// refused wants a *HeldError that says so.
func refused(t testing.TB, err error, want string) {
	t.Helper()
	var he *HeldError
	if !errors.As(err, &he) || !strings.Contains(err.Error(), want) {
		t.Errorf("error = %v, want %q", err, want)
	}
}

func TestSharedLock(t *testing.T) {
	ctx, a, clk := context.Background(), newAPI(), fakeClock()
	l, other := a.process(clk), a.process(clk)
	first, second := join(t, l, alice), join(t, other, bob)
	const since = " since 2026-05-04T03:02:01Z"
	both := `the removal of Machine "a"` + since + `, the reboot of Machine "b"` + since

	_, err := l.Join(ctx, key, carol, 2)
	refused(t, err, "the lock has 2 of at most 2 holders: "+both)
	if a.lease(t).Annotations[annotationWaiting] != "" {
		t.Error("who wants it together leaves a mark")
	}
	_, err = l.Acquire(ctx, key, carol)
	refused(t, err, "the lock is held for "+both)
	_, err = other.Join(ctx, key, dave, 3)
	refused(t, err, "the lock is held for "+both+`; queued: the upgrade of Machine "c"`+since)

	for range 3 { // Each renews, ends and begins again; none puts out the other.
		if err := errors.Join(first.Renew(ctx), second.MarkIrreversible(ctx), first.Check(ctx), second.Check(ctx)); err != nil {
			t.Fatal(err)
		}
		clk.Step(time.Minute)
	}
	info, err := l.Peek(ctx, key)
	if err != nil {
		t.Fatal(err)
	}
	begun := fakeClock().Now().UTC()
	want := &Info{
		Holder: alice, Since: begun, Shared: true,
		Others:  []Info{{Holder: bob, Since: begun, Irreversible: true, Shared: true}},
		Waiting: []Info{{Holder: carol, Since: begun}},
	}
	if d := cmp.Diff(want, info); d != "" {
		t.Error(d)
	}
	if err := errors.Join(first.Release(ctx), second.Check(ctx), second.Release(ctx)); err != nil {
		t.Fatal(err)
	}
	_, err = l.Join(ctx, key, alice, 2)
	refused(t, err, `the lock is free; queued: the upgrade of Machine "c"`)
	if info, err := l.Peek(ctx, key); info != nil || err != nil {
		t.Errorf("only one who waits: %v, %v", info, err)
	}
	if err := acquire(t, l, carol).Release(ctx); err != nil || a.lease(t) != nil {
		t.Errorf("Release: %v; the Lease is there: %t", err, a.lease(t) != nil)
	}
}

// TestWithdraw: whoever no longer waits leaves nothing behind, and touches no lock that another has alone.
func TestWithdraw(t *testing.T) {
	ctx, a := context.Background(), newAPI()
	l := a.process(fakeClock())
	held := join(t, l, alice)
	for _, h := range []Holder{bob, carol} {
		if _, err := l.Acquire(ctx, key, h); err == nil {
			t.Fatalf("%s has it", h.Name)
		}
	}
	if err := errors.Join(held.Release(ctx), l.Withdraw(ctx, key, dave)); err != nil {
		t.Fatal(err)
	}
	held = acquire(t, l, bob)
	if err := errors.Join(l.Withdraw(ctx, key, carol), held.Check(ctx), held.Release(ctx)); err != nil {
		t.Fatal(err)
	}
	if err := l.Withdraw(ctx, key, carol); err != nil || a.lease(t) != nil {
		t.Errorf("Withdraw: %v; the Lease is there: %t", err, a.lease(t) != nil)
	}
}

func TestJoinNeedsALimit(t *testing.T) {
	if _, err := newAPI().process(fakeClock()).Join(context.Background(), key, alice, 0); err == nil {
		t.Error("no error")
	}
}

// TestWaitersAcquireInOrder: whoever marked first goes first, also after somebody who had it alone for long, and whoever lets go
// or vanishes is not waited for.
func TestWaitersAcquireInOrder(t *testing.T) {
	ctx := context.Background()
	for _, tc := range []struct {
		reason string
		then   func(t *testing.T, l *Locks, pass func(time.Duration, ...Holder))
		next   Holder
	}{
		{"the first to come", func(*testing.T, *Locks, func(time.Duration, ...Holder)) {}, bob},
		{"the first has withdrawn", func(t *testing.T, l *Locks, _ func(time.Duration, ...Holder)) {
			if err := l.Withdraw(ctx, key, bob); err != nil {
				t.Fatal(err)
			}
		}, carol},
		{"the first has vanished", func(t *testing.T, l *Locks, pass func(time.Duration, ...Holder)) {
			pass(leaseDuration, carol)
			acquire(t, l, carol)
		}, carol},
		{"the first has had it for an hour", func(t *testing.T, l *Locks, pass func(time.Duration, ...Holder)) {
			held := acquire(t, l, bob)
			for range 60 {
				pass(time.Minute, carol)
				if err := held.Renew(ctx); err != nil {
					t.Fatal(err)
				}
			}
			if err := held.Release(ctx); err != nil {
				t.Fatal(err)
			}
		}, carol},
	} {
		t.Run(tc.reason, func(t *testing.T) {
			a, clk := newAPI(), fakeClock()
			l, onlooker := a.process(clk), a.process(clk)
			first := join(t, l, alice)
			for _, h := range []Holder{bob, carol} {
				_, err := l.Acquire(ctx, key, h)
				refused(t, err, `Machine "a"`)
			}
			_, _ = onlooker.Join(ctx, key, dave, 2)
			if err := first.Release(ctx); err != nil {
				t.Fatal(err)
			}
			tc.then(t, l, func(d time.Duration, asks ...Holder) {
				for end := clk.Now().Add(d); clk.Now().Before(end); clk.Step(15 * time.Second) {
					for _, h := range asks {
						if _, err := l.Acquire(ctx, key, h); err == nil {
							t.Fatalf("%s has it", h.Name)
						}
					}
				}
			})
			for _, h := range []Holder{bob, carol} {
				if _, err := onlooker.Acquire(ctx, key, h); err == nil && h != tc.next {
					t.Errorf("%s got in before %s", h.Name, tc.next.Name)
				} else if err != nil && h == tc.next {
					t.Errorf("%s is next: %v", h.Name, err)
				}
				if _, err := onlooker.Join(ctx, key, dave, 2); err == nil {
					t.Error("somebody new got in before who waits")
				}
			}
		})
	}
}

// TestWaitersOutliveExpiredExclusiveHolder: nobody can renew a mark under one who has the lock alone, so no mark expires with that one.
func TestWaitersOutliveExpiredExclusiveHolder(t *testing.T) {
	ctx, a, clk := context.Background(), newAPI(), fakeClock()
	l := a.process(clk)
	first := join(t, l, alice)
	for _, h := range []Holder{bob, carol} {
		_, err := l.Acquire(ctx, key, h)
		refused(t, err, `Machine "a"`)
	}
	if err := first.Release(ctx); err != nil {
		t.Fatal(err)
	}
	acquire(t, a.process(clk), bob)
	for _, want := range []string{"the lock is held for the reboot", "the lock is free; queued"} {
		_, err := l.Join(ctx, key, dave, 2)
		refused(t, err, want)
		clk.Step(leaseDuration)
	}
	acquire(t, l, carol)
}

// TestSharedSlotExpires: a slot expires by itself, though others write the same Lease all the time.
func TestSharedSlotExpires(t *testing.T) {
	ctx := context.Background()
	for _, tc := range []struct {
		reason       string
		irreversible bool
		gone         bool
		want         string
	}{
		{"nothing is half done", false, false, ""},
		{"half done", true, false, `the removal of Machine "a" is past the point of no return and must finish first`},
		{"half done on what is gone", true, true, ""},
	} {
		t.Run(tc.reason, func(t *testing.T) {
			a, clk := newAPI(), fakeClock()
			l := a.process(clk, gone(tc.gone, nil))
			lost, stays := join(t, a.process(clk), alice), join(t, l, bob)
			if tc.irreversible {
				if err := lost.MarkIrreversible(ctx); err != nil {
					t.Fatal(err)
				}
			}
			for range 5 {
				_, err := l.Join(ctx, key, carol, 2)
				refused(t, err, "2 of at most 2")
				clk.Step(time.Minute)
				if err := stays.Renew(ctx); err != nil {
					t.Fatal(err)
				}
			}
			_, err := l.Join(ctx, key, carol, 2)
			if tc.want != "" {
				refused(t, err, tc.want)
				return
			}
			if err := errors.Join(err, stays.Check(ctx)); err != nil {
				t.Fatal(err)
			}
			if le := (*LostError)(nil); !errors.As(lost.Check(ctx), &le) || !errors.As(lost.Renew(ctx), &le) {
				t.Error("who has lost its place may go on")
			}
		})
	}
}

// TestUpgradeFromSharedToExclusive: two that are in and both want it alone must not wait for each other.
func TestUpgradeFromSharedToExclusive(t *testing.T) {
	ctx, a, clk := context.Background(), newAPI(), fakeClock()
	l := a.process(clk)
	first, second := join(t, l, alice), join(t, l, bob)
	if err := second.MarkIrreversible(ctx); err != nil {
		t.Fatal(err)
	}
	_, err := l.Acquire(ctx, key, bob)
	if he := (*HeldError)(nil); err == nil || errors.As(err, &he) || !strings.Contains(err.Error(), "under a shared lock and cannot switch "+
		"to an exclusive lock") {
		t.Errorf("half done: %v", err)
	}
	_, err = l.Acquire(ctx, key, alice)
	refused(t, err, `the reboot of Machine "b"`)
	if le := (*LostError)(nil); !errors.As(first.Check(ctx), &le) {
		t.Error("it gave its place up and may go on")
	}
	alone := acquire(t, l, bob) // The only one that is left in.
	if info, err := l.Peek(ctx, key); err != nil || !info.Irreversible || len(info.Others) != 0 {
		t.Errorf("%+v, %v", info, err)
	}
	if _, err := l.Join(ctx, key, carol, 2); err == nil {
		t.Error("somebody is beside who has it alone")
	}
	if err := alone.Release(ctx); err != nil {
		t.Fatal(err)
	}
	acquire(t, l, alice)
	join(t, l, alice) // And back.
	_, err = l.Join(ctx, key, carol, 2)
	if err != nil {
		t.Error(err)
	}
}

func sample(t *testing.T, name string) *coordinationv1.Lease {
	t.Helper()
	text, err := os.ReadFile("testdata/" + name)
	if err != nil {
		t.Fatal(err)
	}
	l := &coordinationv1.Lease{}
	if err := yaml.UnmarshalStrict(text, l); err != nil {
		t.Fatal(err)
	}
	return l
}

// TestReadsLeaseFromOlderVersion: it is held by whom it says, and what is written for one who has it alone is still the same.
func TestReadsLeaseFromOlderVersion(t *testing.T) {
	ctx, clk := context.Background(), fakeClock()
	a := newAPI(sample(t, "alone.yaml"))
	l := a.process(clk)
	for range 2 {
		_, err := l.Join(ctx, key, bob, 2)
		refused(t, err, `the lock is held for the removal of Machine "a" since 2026-05-04T03:02:01Z; that`)
		clk.Step(leaseDuration)
	}
	clk.SetTime(fakeClock().Now())
	acquire(t, l, alice)
	got, want := a.lease(t), sample(t, "alone.yaml")
	got.Annotations[annotationSession] = want.Annotations[annotationSession]
	if d := cmp.Diff(want.Annotations, got.Annotations) + cmp.Diff(want.Spec, got.Spec); d != "" {
		t.Error(d)
	}
}

// TestUnreadableSlotsAreHeld: what is not understood holds, and expires as a whole.
func TestUnreadableSlotsAreHeld(t *testing.T) {
	for _, text := range []string{"", "[]", "[1]", "{", `[{"holder":3}]`} {
		lease := sample(t, "together.yaml")
		lease.Annotations[annotationSharedHolders] = text
		lease.Annotations[annotationWaiting] = text
		a, clk := newAPI(lease), fakeClock()
		l := a.process(clk, gone(true, nil))
		_, err := l.Join(context.Background(), key, dave, 5)
		refused(t, err, `unknown holder "a, b"`)
		clk.Step(leaseDuration)
		if _, err := l.Join(context.Background(), key, dave, 5); err != nil {
			t.Errorf("%s: %v", fmt.Sprintf("%q", text), err)
		}
	}
}
