package idle

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/clock"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"
)

const poll = time.Minute

var prod = types.NamespacedName{Namespace: "a", Name: "prod"}

// controllers counts the requests that both controllers receive.
type controllers struct {
	Queue

	poller                  *Poller
	clusters, controlPlanes atomic.Int32
}

func (c *controllers) Add(reconcile.Request) { c.clusters.Add(1) }

func start(t *testing.T) *controllers {
	c := &controllers{poller: New(clock.RealClock{}, poll)}
	planes := c.poller.ControlPlanes(func(context.Context, types.NamespacedName, Queue) { c.controlPlanes.Add(1) })
	if err := errors.Join(c.poller.Clusters().Start(t.Context(), c), planes.Start(t.Context(), c)); err != nil {
		t.Fatal(err)
	}
	return c
}

func (c *controllers) reconcile(t *testing.T, key types.NamespacedName, m mark, after time.Duration, err error) time.Duration {
	result, _ := c.poller.Wrap(reconcile.Func(func(ctx context.Context, _ reconcile.Request) (reconcile.Result, error) {
		Mark(ctx, m.probe)
		return reconcile.Result{RequeueAfter: after}, err
	})).Reconcile(t.Context(), reconcile.Request{NamespacedName: key})
	return result.RequeueAfter
}

func (c *controllers) expect(t *testing.T, within time.Duration, clusters, controlPlanes int32) {
	t.Helper()
	<-time.After(within)
	synctest.Wait()
	if a, b := c.clusters.Swap(0), c.controlPlanes.Swap(0); a != clusters || b != controlPlanes {
		t.Errorf("got %d requests for clusters and %d for control planes, want %d and %d", a, b, clusters, controlPlanes)
	}
}

func unchanged(context.Context) bool { return true }

func TestIdleClusterIsOnlyProbed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := start(t)
		var changed atomic.Bool
		m := mark{probe: func(context.Context) bool { return !changed.Load() }}
		c.expect(t, c.reconcile(t, prod, m, poll, nil)+poll, 0, 1)
		if after := c.reconcile(t, prod, m, poll, nil); after != (Factor-1)*poll || !c.poller.Covers(prod) {
			t.Errorf("the next poll is due after %s", after)
		}
		c.expect(t, 10*poll, 0, 1)
		c.poller.Wake(prod)
		c.poller.Wake(types.NamespacedName{Name: "busy"})
		c.expect(t, 0, 1, 0)
		changed.Store(true)
		c.expect(t, poll, 1, 0)

		// The control planes of a cluster that is no longer idle are polled once, and then resume their own polls.
		if after := c.reconcile(t, prod, mark{}, poll, nil); after != poll || c.poller.Covers(prod) {
			t.Errorf("the next poll of a cluster that is not idle is due after %s", after)
		}
		c.expect(t, 10*poll, 0, 1)
	})
}

func TestEarlierReconcilesAreKept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, m := start(t), mark{probe: unchanged}
		if after := c.reconcile(t, prod, m, 15*time.Second, nil); after != 15*time.Second || c.poller.Covers(prod) {
			t.Errorf("a wait of 15s became %s", after)
		}
		if c.reconcile(t, prod, m, poll, errors.New("cannot write the status")); c.poller.Covers(prod) {
			t.Error("a cluster is idle after a failed reconcile")
		}
	})
}

func TestHangingProbeDelaysNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := start(t)
		for _, name := range "abcdefghijklmnopqrst" {
			hangs := func(ctx context.Context) bool { <-ctx.Done(); return false }
			c.reconcile(t, types.NamespacedName{Name: string(name)}, mark{probe: hangs}, poll, nil)
		}
		c.reconcile(t, prod, mark{probe: func(context.Context) bool { return false }}, poll, nil)
		c.expect(t, poll, 1, 21)
	})
}
