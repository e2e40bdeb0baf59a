package drift

import (
	"bytes"
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/utils/clock"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/talos"
	"github.com/maesh/provider-ichor/internal/talos/machineconfig"
)

func TestLargeConfigurationsTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		inputs := map[string]machineconfig.Input{
			"heavy": {Running: lines(200_000)},
			"other": {Running: lines(10_000)},
		}
		refused := 0
		r := LimitMemory(reconcile.Func(func(ctx context.Context, req reconcile.Request) (reconcile.Result, error) {
			if err := reserve(ctx, inputs[req.Namespace]); errors.Is(err, ErrNoMemory) {
				refused++
			} else {
				<-time.After(time.Second)
			}
			return reconcile.Result{RequeueAfter: time.Hour}, nil
		}))
		run := func(namespace, name string) (took, next time.Duration) {
			began := time.Now()
			result, _ := r.Reconcile(t.Context(), reconcile.Request{Namespace: namespace, Name: name})
			return time.Since(began), result.RequeueAfter
		}
		go run("heavy", "first")
		synctest.Wait()
		if took, next := run("heavy", "second"); took != 0 || next != time.Second || refused != 1 {
			t.Errorf("a second large configuration was kept for %s and is retried after %s; want it dropped at once", took, next)
		}
		other := make(chan time.Duration)
		go func() { took, _ := run("other", "first"); other <- took }()
		if took, next := run("heavy", "second"); took != 2*time.Second || next != time.Hour || refused != 1 {
			t.Errorf("the retry took %s and is repeated after %s; want it to wait for the first", took, next)
		}
		if took := <-other; took != time.Second {
			t.Errorf("another namespace waited for %s", took-time.Second)
		}
	})
}

// A slowMachine calls during in each request.
type slowMachine struct{ during func() }

var errTimeout = errors.New("timeout")

func (m slowMachine) Volumes(context.Context) ([]talos.Volume, error) {
	m.during()
	return nil, errTimeout
}

func (m slowMachine) InstallerRuns(context.Context) (bool, error) {
	m.during()
	return true, nil
}

func (m slowMachine) DefaultBootEntry(context.Context) (string, error) {
	m.during()
	return "", nil
}

func TestSlowMachineKeepsNoSmallReservation(t *testing.T) {
	in := machineconfig.Input{Running: lines(20_000)}
	isFree := func() bool {
		release, ok := in.Cost().Pool().TryReserve("slow", int64(in.Cost()))
		if ok {
			release()
		}
		return ok
	}
	for name, request := range map[string]func(*comparison, context.Context) error{
		"Volumes":   (*comparison).readVolumes,
		"BootEntry": func(c *comparison, ctx context.Context) error { _, err := c.entryChanged(ctx); return err },
		"Installer": func(c *comparison, ctx context.Context) error { _, err := c.installerEnded(ctx); return err },
	} {
		during := false
		c := &comparison{Detector: &Detector{Clock: clock.RealClock{}}}
		c.Image = facts.Of(talos.Image{SystemdBoot: true})
		c.record.At.Time = time.Now().Add(-5 * time.Minute)
		c.Machine, c.API = &v1alpha1.TalosMachine{}, slowMachine{func() { during = isFree() }}
		_, err := LimitMemory(reconcile.Func(func(ctx context.Context, _ reconcile.Request) (reconcile.Result, error) {
			err := errors.Join(reserve(ctx, in), request(c, ctx))
			if after := isFree(); !during || after {
				t.Errorf("%s: the memory is free during the request: %t, and after it: %t", name, during, after)
			}
			return reconcile.Result{}, err
		})).Reconcile(t.Context(), reconcile.Request{Namespace: "slow"})
		if err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func lines(n int) *machineconfig.Config {
	return &machineconfig.Config{Bytes: bytes.Repeat([]byte("key: value\n"), n)}
}
