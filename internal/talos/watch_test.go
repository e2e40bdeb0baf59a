package talos

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/cosi-project/runtime/pkg/resource"
	"github.com/siderolabs/talos/pkg/machinery/resources/config"
	"github.com/siderolabs/talos/pkg/machinery/resources/runtime"
)

// A watching is a watch that a test listens to.
type watching struct {
	told  chan StateDigest
	ended chan error
	stop  context.CancelFunc
}

func watchOf(t *testing.T, c *Client) watching {
	t.Helper()
	ctx, stop := context.WithCancel(t.Context())
	w := watching{told: make(chan StateDigest), ended: make(chan error, 1), stop: stop}
	t.Cleanup(stop)
	tell := func(g StateDigest) {
		select {
		case w.told <- g:
		case <-ctx.Done():
		}
	}
	c.Watch(ctx, tell, func(err error) { w.ended <- err; close(w.ended) }) // A second end would panic.
	return w
}

func (w watching) next(t *testing.T) StateDigest {
	t.Helper()
	select {
	case g := <-w.told:
		return g
	case err := <-w.ended:
		t.Fatalf("the watch ended: %v", err)
	case <-time.After(20 * time.Second):
		t.Fatal("nothing was told")
	}
	return 0
}

func (w watching) end(t *testing.T) error {
	t.Helper()
	select {
	case err := <-w.ended:
		return err
	case <-time.After(20 * time.Second):
		t.Fatal("the watch goes on")
	}
	return nil
}

// change a resource that the machine has.
func (m *machine) change(t *testing.T, r resource.Resource) {
	t.Helper()
	was, err := m.resources.Get(t.Context(), r.Metadata())
	if err != nil {
		t.Fatal(err)
	}
	r.Metadata().SetVersion(was.Metadata().Version())
	if err := m.resources.Update(t.Context(), r); err != nil {
		t.Fatal(err)
	}
}

// readDigest returns the digest that a reconcile would compute.
func readDigest(t *testing.T, c *Client) StateDigest {
	t.Helper()
	is, err := c.Config(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	s, err := c.Status(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return StateDigestOf(is, s)
}

// TestWatch: whatever a pass would see anew is told, and nothing else looks like it.
func TestWatch(t *testing.T) {
	m, c := running(t)
	w := watchOf(t, c)
	first := w.next(t)
	if got := readDigest(t, c); got != first {
		t.Errorf("a pass sees %x, and the watch tells %x", got, first)
	}

	m.change(t, rawMachineConfig(t, config.ActiveID, "another"))
	second := w.next(t)
	status := runtime.NewMachineStatus()
	status.TypedSpec().Stage = runtime.MachineStageRebooting
	m.change(t, status)
	third := w.next(t)
	if first == second || second == third || third != readDigest(t, c) {
		t.Errorf("the watch told %x, %x and %x; a pass sees %x", first, second, third, readDigest(t, c))
	}
	if n := m.accepted(); n != 1 {
		t.Errorf("there are %d connections, want the one that calls go over", n)
	}
}

// TestWatchEnds: a watch that hears nothing any more must not look like a machine on which nothing happens.
func TestWatchEnds(t *testing.T) {
	t.Run("Cut", func(t *testing.T) {
		m, c := running(t)
		w := watchOf(t, c)
		w.next(t)
		m.cut()
		if err := w.end(t); ClassOf(err) != Unreachable {
			t.Errorf("got %v", err)
		}
	})
	t.Run("Renewed", func(t *testing.T) {
		ca := newAuthority(t)
		m := start(t, ca.configured(t))
		m.create(t, runtime.NewMachineStatus())
		c := pool(t, Options{}).Machine(m.address(), ca.client(t))
		w := watchOf(t, c)
		w.next(t)
		if _, err := c.pool.Machine(m.address(), ca.client(t)).Status(t.Context()); err != nil {
			t.Fatal(err)
		}
		if err := w.end(t); !errors.Is(err, errReplaced) {
			t.Errorf("got %v", err)
		}
	})
	t.Run("Stopped", func(t *testing.T) {
		_, c := running(t)
		w := watchOf(t, c)
		w.next(t)
		w.stop()
		if err := w.end(t); ClassOf(err) != Canceled {
			t.Errorf("got %v", err)
		}
	})
	t.Run("Nobody", func(t *testing.T) {
		l := listen(t, "127.0.0.1:0")
		ca := newAuthority(t)
		w := watchOf(t, pool(t, Options{DialTimeout: 50 * time.Millisecond}).Machine(l.Addr().String(), ca.client(t)))
		if err := w.end(t); ClassOf(err) != Unreachable {
			t.Errorf("got %v", err)
		}
	})
}
