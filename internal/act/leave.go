package act

import (
	"context"
	"fmt"

	"github.com/maesh/provider-ichor/internal/decide/step"
)

// A Leaver removes its own member from etcd. *talos.Client implements it.
type Leaver interface {
	SystemReader
	LeaveEtcd(ctx context.Context) error
}

// leaveEtcd starts the target's LeaveEtcd call in the background. The call may take nine minutes. The lock is renewed during that time,
// and the call is canceled if the lock is lost. The response proves nothing: the member may have left despite an error, and a second call
// would hang. Only the member lists of the other control planes confirm the result.
func (a *Actor) leaveEtcd(ctx context.Context, lock Lock, d step.Act, t Target, m Leaver) error {
	if a.Running(t.By) {
		return nil
	}
	if err := a.prepareIrreversible(ctx, lock, d, t, m); err != nil {
		return err
	}
	return a.inBackground(lock, t, Call{Step: d.Step}, m.LeaveEtcd)
}

// inBackground starts a background call and renews the lock while the call runs.
func (a *Actor) inBackground(lock Lock, t Target, c Call, fn func(ctx context.Context) error) error {
	started := a.background.Go(ownerOf(t, c.Step), t.By.String(), c, func(ctx context.Context) error { return lock.RenewWhile(ctx, fn) })
	if !started && !a.Running(t.By) {
		return noCapacityError(t, c.Step)
	}
	return nil
}

// withCapacity runs a function that records a call and then starts it. A record without the call would count as an interrupted call.
func (a *Actor) withCapacity(t Target, s step.Step, recordAndStart func() error) error {
	if !a.background.reserve(ownerOf(t, s), t.By.String()) {
		return noCapacityError(t, s)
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

func noCapacityError(t Target, s step.Step) error {
	return fmt.Errorf("cannot %s %q: too many background calls are running", s, t.Name)
}
