package e2e

import (
	"context"
	"errors"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
)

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
