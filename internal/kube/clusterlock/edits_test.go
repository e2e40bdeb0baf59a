package clusterlock

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"

	coordinationv1 "k8s.io/api/coordination/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// A crowd are many who hold the lock together, in one process.
type crowd struct {
	api     *api
	locks   *Locks
	holders []*Held
	// writes that came to the API server, and gate for them.
	writes atomic.Int64
	gate   chan error
}

const crowded = 3 * maxRaces

func newCrowd(t *testing.T) *crowd {
	t.Helper()
	c := &crowd{api: newAPI(), gate: make(chan error)}
	c.locks = c.api.process(fakeClock())
	for i := range crowded {
		h, err := c.locks.Join(t.Context(), key, member(i), crowded)
		if err != nil {
			t.Fatal(err)
		}
		c.holders = append(c.holders, h)
	}
	c.api.before("update", func(context.Context, client.Object) error { c.writes.Add(1); return <-c.gate })
	return c
}

func member(i int) Holder {
	return Holder{Kind: "Machine", Name: fmt.Sprint(i), UID: types.UID(fmt.Sprint("uid-", i))}
}

// renew has everybody renew at once, the first one first, and returns what each is told.
func (c *crowd) renew(ctx context.Context) []chan error {
	told := make([]chan error, len(c.holders))
	for i, h := range c.holders {
		told[i] = make(chan error, 1)
		go func() { told[i] <- h.Renew(ctx) }()
		synctest.Wait()
	}
	return told
}

// TestEditsAreBatched: if each wrote for itself, a rollout over thousands would mostly wait for its own writes.
func TestEditsAreBatched(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCrowd(t)
		told := c.renew(t.Context())
		late := make(chan error, 1)
		go func() {
			_, err := c.locks.Join(t.Context(), key, carol, crowded)
			late <- err
		}()
		synctest.Wait()
		close(c.gate)
		for i := range told {
			if err := <-told[i]; err != nil {
				t.Errorf("renewal %d: %v", i, err)
			}
		}
		refused(t, <-late, "of at most")
		if n := c.writes.Load(); n != 2 {
			t.Errorf("%d renewals took %d writes, want 2", crowded, n)
		}
		for i, h := range c.holders {
			if err := h.Check(t.Context()); err != nil {
				t.Errorf("holder %d: %v", i, err)
			}
		}
	})
}

// TestBatchedWriteFails: whoever is told that the lock was renewed acts on it.
func TestBatchedWriteFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, broken := newCrowd(t), errors.New("broken")
		told := c.renew(t.Context())
		c.gate <- nil
		c.gate <- broken
		if err := <-told[0]; err != nil {
			t.Errorf("the first, which wrote alone: %v", err)
		}
		for i := 1; i < len(told); i++ {
			if err := <-told[i]; !errors.Is(err, broken) {
				t.Errorf("renewal %d: %v, want %v", i, err, broken)
			}
		}
	})
}

// TestCanceledEditIsNotWritten: the others are, also if it is the one who would have written for all.
func TestCanceledEditIsNotWritten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCrowd(t)
		first := make(chan error, 1)
		go func() { first <- c.holders[0].Renew(t.Context()) }()
		synctest.Wait()
		ctx, cancel := context.WithCancel(t.Context())
		released, renewed := make(chan error, 1), make(chan error, 1)
		go func() { released <- c.holders[1].Release(ctx) }()
		synctest.Wait()
		go func() { renewed <- c.holders[2].Renew(t.Context()) }()
		synctest.Wait()
		cancel()
		if err := <-released; !errors.Is(err, context.Canceled) {
			t.Errorf("who gave up is told %v", err)
		}
		close(c.gate)
		if err := errors.Join(<-first, <-renewed, c.holders[1].Check(t.Context())); err != nil {
			t.Error(err)
		}
	})
}

// TestBatchWriterIsCanceled while it writes for others, who still wait.
func TestBatchWriterIsCanceled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCrowd(t)
		hangs := make(chan struct{})
		c.api.before("update", func(ctx context.Context, _ client.Object) error {
			select {
			case <-ctx.Done():
				return ctx.Err()
			case <-hangs:
				return nil
			}
		})
		ctx, cancel := context.WithCancel(t.Context())
		told := make([]chan error, 3)
		for i := range told {
			told[i] = make(chan error, 1)
			with := t.Context()
			if i == 1 {
				with = ctx // It writes for the third.
			}
			go func() { told[i] <- c.holders[i].Renew(with) }()
			synctest.Wait()
		}
		hangs <- struct{}{}
		synctest.Wait()
		cancel()
		synctest.Wait()
		close(hangs)
		for i := range told {
			if err := <-told[i]; err != nil {
				t.Errorf("renewal %d: %v", i, err)
			}
		}
	})
}

// TestRenewedAndReplacedInOneBatch: in the Lease stands who came last. Whoever was renewed by the same write must not take that for its own place.
func TestRenewedAndReplacedInOneBatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCrowd(t)
		written := make(chan error, 3)
		for i := range 2 {
			go func() { written <- c.holders[i].Renew(t.Context()) }()
			synctest.Wait()
		}
		go func() {
			_, err := c.locks.take(t.Context(), key, member(1), false, func(s State, want Slot) (State, error) { return s.Enter(want, crowded) })
			written <- err
		}()
		synctest.Wait()
		close(c.gate)
		if err := errors.Join(<-written, <-written, <-written); err != nil {
			t.Fatal(err)
		}
		var lost *LostError
		if err := c.holders[1].Check(t.Context()); !errors.As(err, &lost) || !lost.Elsewhere {
			t.Errorf("who was replaced is told %v", err)
		}
	})
}

// TestPanicIsNoSuccess: a reconciler survives a panic, and so do those for whom it was about to write.
func TestPanicIsNoSuccess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCrowd(t)
		start := func(do func() error) chan error {
			told := make(chan error, 1)
			go func() {
				defer func() {
					if p := recover(); p != nil {
						told <- fmt.Errorf("panic: %v", p)
					}
				}()
				told <- do()
			}()
			synctest.Wait()
			return told
		}
		first := start(func() error { return c.holders[0].Renew(t.Context()) })
		second := start(func() error { return c.holders[1].Renew(t.Context()) })
		third := start(func() error {
			_, err := c.locks.change(t.Context(), key, func(*coordinationv1.Lease, State) (*State, error) { panic("boom") })
			return err
		})
		close(c.gate)
		if err := <-first; err != nil {
			t.Error(err)
		}
		for _, told := range []chan error{second, third} {
			if err := <-told; err == nil {
				t.Error("who was never written is told nothing")
			}
		}
		if err := c.holders[2].Renew(t.Context()); err != nil {
			t.Errorf("nobody can write any more: %v", err)
		}
	})
}
