package e2e

import (
	"context"
	"errors"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
)

// sizes are how many machines the claims have whose times are printed, three of them control planes.
var sizes = []int{5, 9, 16}

// times of the steps that the owner of a claim waits for, and what core counted until all machines were ready.
type times struct {
	serves, whole, edited, allowed, gone time.Duration
	counts                               breakerCounts
}

// timed makes a claim of each size, edits it and deletes it, and prints how long its owner waits for what.
func (e *E2E) timed(ctx context.Context) error {
	e.sayf("        %8s %10s %10s %10s %10s %10s %8s   breaker\n", "machines", "API up", "ready", "edited", "delete ok", "deleted", "events")
	for _, n := range sizes {
		t, err := e.timesOf(ctx, n)
		if err != nil {
			return fmt.Errorf("with %d machines: %w", n, err)
		}
		s := func(d time.Duration) string { return d.Round(time.Second).String() }
		e.sayf(
			"        %8d %10s %10s %10s %10s %10s %8d   %s\n",
			n,
			s(t.serves),
			s(t.whole),
			s(t.edited),
			s(t.allowed),
			s(t.gone),
			t.counts.events,
			t.counts.breaker(),
		)
	}
	return nil
}

func (e *E2E) timesOf(ctx context.Context, n int) (t times, err error) {
	if e.claim, err = e.example("three-control-planes-claim.yaml"); err != nil {
		return t, err
	}
	pool := &e.claim.Spec.Pools[0]
	for i := len(pool.Machines) + 1; i <= n-3; i++ {
		list(&pool.Machines, fmt.Sprintf("worker-%d", i), fmt.Sprintf("127.10.0.%d", 13+i))
	}
	since := func(begun time.Time, into *time.Duration, what string, ask func(context.Context) error) error {
		err := e.await(ctx, what, ask)
		*into = time.Since(begun)
		return err
	}
	before, err := e.readBreakerCounts(ctx)
	if err != nil {
		return t, err
	}
	begun := time.Now()
	if err := e.write(ctx, e.claim); err != nil {
		return t, err
	}
	if err := errors.Join(
		since(begun, &t.serves, "the claim is Ready", e.serves),
		since(begun, &t.whole, "all machines are ready", e.claimReady),
	); err != nil {
		return t, err
	}
	if t.counts, err = e.breakerCountsSince(ctx, before); err != nil {
		return t, err
	}
	pool.Node = &v1alpha1.MachineNode{Labels: map[string]string{"example.org/edited": "true"}}
	begun = time.Now()
	if err := e.write(ctx, e.claim); err != nil {
		return t, err
	}
	err = since(begun, &t.edited, "the edit has reached a machine", func(ctx context.Context) error {
		m := &v1alpha1.TalosMachine{}
		if err := e.object(ctx, claimName+"-worker-1", m); err != nil {
			return err
		}
		if m.Spec.ForProvider.Node.Labels["example.org/edited"] == "" {
			return errors.New("the TalosMachine does not have the new Node label")
		}
		return nil
	})
	if err != nil {
		return t, err
	}
	begun = time.Now()
	err = e.allowAndDelete(ctx, topology.KindClaim, claimName)
	t.allowed = time.Since(begun)
	if err != nil {
		return t, err
	}
	return t, since(begun, &t.gone, "all machines are in maintenance mode and no objects remain", func(ctx context.Context) error {
		return errors.Join(e.nothingRemains(ctx), probe.AllBlank(ctx, e.lab.Fleet))
	})
}

// many is the number of machines in the largest topology. They are unapproved and do not exist, so the test measures only Crossplane.
const many = 200

// composed declares a large topology, and prints how long Crossplane takes to make its objects, and to take them away.
func (e *E2E) composed(ctx context.Context) error {
	d, err := e.example("three-control-planes-claim.yaml")
	if err != nil {
		return err
	}
	pool := &d.Spec.Pools[0]
	pool.Machines = nil
	for i := range d.Spec.ControlPlanes.Machines {
		d.Spec.ControlPlanes.Machines[i].Approved = false
	}
	for i := range many - len(d.Spec.ControlPlanes.Machines) {
		pool.Machines = append(pool.Machines, topology.Machine{Name: fmt.Sprintf("worker-%d", i+1), Address: fmt.Sprintf("127.10.1.%d", i+1)})
	}
	before, err := e.readBreakerCounts(ctx)
	if err != nil {
		return err
	}
	begun := time.Now()
	if err := e.write(ctx, d); err != nil {
		return err
	}
	err = e.await(ctx, fmt.Sprintf("%d TalosMachines exist", many), func(ctx context.Context) error {
		machines, err := e.machines(ctx)
		if err == nil && len(machines) != many {
			return fmt.Errorf("found %d", len(machines))
		}
		return err
	})
	if err != nil {
		return err
	}
	e.sayf("        %d machines are composed after %s\n", many, time.Since(begun).Round(time.Second))
	if err := e.listensAgain(ctx); err != nil {
		return err
	}
	h, err := e.breakerCountsSince(ctx, before)
	if err != nil {
		return err
	}
	e.sayf("        Crossplane counted %d events, and its circuit breaker %s\n", h.events, h.breaker())
	begun = time.Now()
	if err := e.takeDown(ctx, topology.KindClaim, claimName); err != nil {
		return err
	}
	e.sayf("        all objects were deleted %s after the annotation was set\n", time.Since(begun).Round(time.Second))
	return nil
}

// patienceWithCore is how long it may say that it leaves out events: its break, a minute, and what it takes to look again.
const patienceWithCore = 6*time.Minute + 30*time.Second

// listensAgain waits until core says that it leaves out events, and then until it says that this is over, although nothing happens.
func (e *E2E) listensAgain(ctx context.Context) error {
	err := e.await(
		ctx,
		"the circuit breaker opens",
		func(ctx context.Context) error { return e.responsive(ctx, corev1.ConditionFalse) },
	)
	if err != nil {
		return err
	}
	begun := time.Now()
	err = e.lab.Await(ctx, "the circuit breaker closes", patienceWithCore, func(ctx context.Context) error {
		return e.responsive(ctx, corev1.ConditionTrue)
	})
	if err != nil {
		return errors.Join(err, e.crossplane.Err())
	}
	e.sayf("        the circuit breaker opened, and closed after %s\n", time.Since(begun).Round(time.Second))
	return nil
}
