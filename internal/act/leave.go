package act

import (
	"context"
	"fmt"

	"github.com/maesh/provider-ichor/internal/decide/step"
)

// A Leaver can take its own member out of etcd. *talos.Client satisfies it.
type Leaver interface {
	Prover
	LeaveEtcd(ctx context.Context) error
}

// leaveEtcd starts the target's leave from etcd and returns. The call may take nine minutes, in which the lock is
// renewed; if the lock is lost, the call is cancelled. Whatever it answers proves nothing: an error may hide a leave that
// happened, and a second leave would hang. Only the member lists of the others tell.
func (a *Actor) leaveEtcd(ctx context.Context, lock Lock, d step.Act, t Target, m Leaver) error {
	if a.Running(t.By) {
		return nil
	}
	if err := a.irreversible(ctx, lock, d, t, m); err != nil {
		return err
	}
	return a.inBackground(lock, t, Call{Step: d.Step}, m.LeaveEtcd)
}

// inBackground starts a long call and returns. The lock is renewed while it runs.
func (a *Actor) inBackground(lock Lock, t Target, c Call, fn func(ctx context.Context) error) error {
	started := a.background.Go(t.By.String(), c, func(ctx context.Context) error { return lock.RenewWhile(ctx, fn) })
	if !started && !a.Running(t.By) {
		return fmt.Errorf("cannot %s %q: too many long calls run already", c.Step, t.Name)
	}
	return nil
}
