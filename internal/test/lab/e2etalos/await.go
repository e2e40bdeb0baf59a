package e2etalos

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
)

const (
	// pollInterval is long because every query takes CPU time from an emulated guest.
	pollInterval = 5 * time.Second
	queryTimeout = time.Minute

	// bootLimit bounds one boot, and rolloutLimit bounds a job that involves both machines. Both allow for emulation on a busy host.
	bootLimit    = 10 * time.Minute
	rolloutLimit = 30 * time.Minute
)

// A condition returns nil if it is met.
type condition func(context.Context) error

// await polls until the condition is met, and prints the cause of the wait every minute. It fails early if a process of the lab exits.
func (s *suite) await(ctx context.Context, limit time.Duration, c condition) error {
	deadline, nextReport := time.Now().Add(limit), time.Now().Add(time.Minute)
	for {
		if err := errors.Join(s.lab.Err(), s.network.Err()); err != nil {
			return err
		}
		started := time.Now()
		err := s.query(ctx, c)
		if err == nil {
			return nil
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("timed out after %s: %w", limit, err)
		}
		if time.Now().After(nextReport) {
			nextReport = time.Now().Add(time.Minute)
			probe.Printf(s.out, "        %s waiting: %s\n", time.Now().Format(time.TimeOnly), strings.ReplaceAll(err.Error(), "\n", "; "))
		}
		// A slow query indicates a busy guest.
		if err := lab.Pause(ctx, pollInterval+min(2*time.Since(started), 2*pollInterval)); err != nil {
			return err
		}
	}
}

// pause waits and keeps printing progress.
func (s *suite) pause(ctx context.Context, d time.Duration) error {
	end := time.Now().Add(d)
	return s.await(ctx, d+queryTimeout, func(context.Context) error {
		if time.Now().Before(end) {
			return errors.New("the pause is not over")
		}
		return nil
	})
}

// eventually returns a check function that awaits each condition in turn.
func (s *suite) eventually(limit time.Duration, conditions ...condition) func(context.Context) error {
	return func(ctx context.Context) error {
		for _, c := range conditions {
			if err := s.await(ctx, limit, c); err != nil {
				return err
			}
		}
		return nil
	}
}

// steps returns a check function that runs each step once, and stops at the first error.
func steps(all ...func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		for _, step := range all {
			if err := step(ctx); err != nil {
				return err
			}
		}
		return nil
	}
}

func (s *suite) query(ctx context.Context, c condition) error {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	s.printProgress(ctx)
	return c(ctx)
}

// printProgress prints the conditions whose status or reason changed. It skips objects that it cannot read.
func (s *suite) printProgress(ctx context.Context) {
	if c, err := s.cluster(ctx); err == nil {
		s.printConditions(c.Name, c.Status.Conditions)
	}
	machines, operations := &v1alpha1.TalosMachineList{}, &v1alpha1.TalosOperationList{}
	own := client.InNamespace(s.namespace)
	if s.kube.List(ctx, machines, own) != nil || s.kube.List(ctx, operations, own) != nil {
		return
	}
	for _, m := range machines.Items {
		s.printConditions(m.Name, m.Status.Conditions)
	}
	for _, o := range operations.Items {
		s.printConditions(o.Name, []xpv2.Condition{{Type: "Phase", Reason: xpv2.ConditionReason(o.Status.Phase), Message: o.Status.Message}})
	}
}

func (s *suite) printConditions(object string, conditions []xpv2.Condition) {
	for _, c := range conditions {
		key, state := object+" "+string(c.Type), string(c.Status)+" "+string(c.Reason)
		if s.reported[key] != state {
			s.reported[key] = state
			probe.Printf(s.out, "        %s %s=%s %s\n", time.Now().Format(time.TimeOnly), key, state, c.Message)
		}
	}
}
