package act

import (
	"context"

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
	return a.withCapacity(t, d.Step, func() error {
		if err := a.prepareIrreversible(ctx, lock, d, t, m); err != nil {
			return err
		}
		return a.inBackground(lock, t, Call{Step: d.Step}, m.LeaveEtcd)
	})
}
