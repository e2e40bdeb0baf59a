package act

import (
	"context"
	"fmt"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/internal/decide/step"
)

// A CapacityError means that a step has not started, because its pool of background calls is full.
type CapacityError struct{ Step step.Step }

func (e *CapacityError) Error() string {
	return fmt.Sprintf("step %s has not started, because other long-running calls use the capacity of the namespace or the provider. "+
		"Resumes automatically when one of these calls ends", e.Step)
}

// Wait implements Blocked. The lock is kept, because the Node may be drained already.
func (*CapacityError) Wait() (reasons.Reason, step.Lock) {
	return reasons.WaitingForCapacity, step.Keep
}

// inBackground starts a background call and renews the lock while the call runs.
func (a *Actor) inBackground(lock Lock, t Target, c Call, fn func(ctx context.Context) error) error {
	started := a.background.Go(ownerOf(t, c.Step), t.By.String(), c, func(ctx context.Context) error { return lock.RenewWhile(ctx, fn) })
	if !started && !a.Running(t.By) {
		return &CapacityError{c.Step}
	}
	return nil
}

// withCapacity runs a function that records a call and then starts it. A record without the call would count as an interrupted call.
func (a *Actor) withCapacity(t Target, s step.Step, recordAndStart func() error) error {
	if !a.background.reserve(ownerOf(t, s), t.By.String()) {
		return &CapacityError{s}
	}
	defer a.background.unreserve(t.By.String())
	return recordAndStart()
}

func ownerOf(t Target, s step.Step) Owner {
	if s == step.Recover {
		return Owner{Pool: Recoveries, Namespace: t.Namespace}
	}
	return Owner{Pool: Steps, Namespace: t.Namespace}
}
