package act

import (
	"context"
	"fmt"

	"github.com/maesh/provider-ichor/internal/decide/step"
)

// A Leader transfers etcd leadership to another member. *talos.Client implements it.
type Leader interface {
	SystemReader
	ForfeitLeadership(ctx context.Context) error
}

// moveLeadership transfers etcd leadership from the target to another member. The call also succeeds if the target is not the leader, so
// the next survey verifies the result.
func (a *Actor) moveLeadership(ctx context.Context, lock Lock, d step.Act, t Target, m Leader) error {
	if err := a.checkPermitAndLock(ctx, lock, d, t); err != nil {
		return err
	}
	if err := verifyIdentity(ctx, t, m); err != nil {
		return fmt.Errorf("cannot transfer etcd leadership from %q: %w", t.Name, err)
	}
	if err := m.ForfeitLeadership(ctx); err != nil {
		return fmt.Errorf("cannot transfer etcd leadership from %q: %w", t.Name, err)
	}
	return nil
}
