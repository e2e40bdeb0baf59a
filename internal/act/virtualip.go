package act

import (
	"context"
	"fmt"

	"github.com/maesh/provider-ichor/internal/decide/step"
)

// A KubeletRestarter restarts the kubelet of a machine. *talos.Client implements it.
type KubeletRestarter interface {
	SystemReader
	RestartKubelet(ctx context.Context) error
}

// moveVirtualIP records the attempt, and makes the target release its virtual IPs. Talos has no call for that, but it resigns when the
// kubelet stops, and then queues behind the other candidates. The next survey verifies the result.
func (a *Actor) moveVirtualIP(ctx context.Context, j Job, d step.Act, t Target, m KubeletRestarter) error {
	if err := a.recordRemoval(ctx, j.Lock, j.Object, d.Record); err != nil {
		return err
	}
	if err := a.checkPermitAndLock(ctx, j.Lock, d, t); err != nil {
		return err
	}
	if err := verifyIdentity(ctx, t, m); err != nil {
		return fmt.Errorf("cannot move the virtual IP from %q: %w", t.Name, err)
	}
	if err := m.RestartKubelet(ctx); err != nil {
		return fmt.Errorf("cannot move the virtual IP from %q: %w", t.Name, err)
	}
	return nil
}
