package act

import (
	"context"
	"fmt"

	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/talos"
)

// A Rebooter reboots a machine. *talos.Client implements it.
type Rebooter interface {
	SystemReader
	BootID(ctx context.Context) (string, error)
	Reboot(ctx context.Context, mode talos.RebootMode) error
}

// reboot reboots the target. The call returns immediately; a new boot ID and a running, ready machine confirm the reboot. A machine that
// has rebooted since the step was decided is not rebooted again, because it needs a new decision. The machine returns after a reboot, so
// the lock is not marked irreversible.
func (a *Actor) reboot(ctx context.Context, lock Lock, d step.Act, t Target, m Rebooter) error {
	if err := a.checkBeforeReboot(ctx, lock, d, t, m); err != nil {
		return err
	}
	if err := m.Reboot(ctx, rebootModes[d.Reboot]); err != nil {
		return fmt.Errorf("cannot reboot %q: %w", t.Name, err)
	}
	return nil
}

var rebootModes = map[step.RebootMode]talos.RebootMode{0: talos.Kexec, step.PowerCycle: talos.PowerCycle, step.Forced: talos.Forced}

// A PowerController reboots, shuts down or rolls back a machine. *talos.Client implements it.
type PowerController interface {
	Rebooter
	Shutdown(ctx context.Context) error
	Rollback(ctx context.Context) error
}

// rollback reboots the target into the Talos version that it ran before its last upgrade. Like Reboot, the call returns immediately.
func (a *Actor) rollback(ctx context.Context, lock Lock, d step.Act, t Target, m PowerController) error {
	if err := a.checkBeforeReboot(ctx, lock, d, t, m); err != nil {
		return err
	}
	if err := m.Rollback(ctx); err != nil {
		return fmt.Errorf("cannot roll back %q: %w", t.Name, err)
	}
	return nil
}

// shutdown powers off the target. The call returns immediately. The shutdown is confirmed when the machine is unreachable and its Node is
// not Ready.
func (a *Actor) shutdown(ctx context.Context, lock Lock, d step.Act, t Target, m PowerController) error {
	if err := a.checkBeforeReboot(ctx, lock, d, t, m); err != nil {
		return err
	}
	if err := m.Shutdown(ctx); err != nil {
		return fmt.Errorf("cannot shut down %q: %w", t.Name, err)
	}
	return nil
}

// checkBeforeReboot verifies the permit, the identity, the boot ID and the lock before a call that reboots the target.
func (a *Actor) checkBeforeReboot(ctx context.Context, lock Lock, d step.Act, t Target, m Rebooter) error {
	if err := a.checkPermit(d, t); err != nil {
		return err
	}
	if err := verifyIdentity(ctx, t, m); err != nil {
		return fmt.Errorf("cannot %s %q: %w", d.Step, t.Name, err)
	}
	if err := checkBootID(ctx, t, m); err != nil {
		return fmt.Errorf("cannot %s %q: %w", d.Step, t.Name, err)
	}
	if err := lock.Check(ctx); err != nil {
		return fmt.Errorf("cannot %s %q: %w", d.Step, t.Name, err)
	}
	return nil
}

// checkBootID returns an error unless the machine still has the boot ID that the step was decided for.
func checkBootID(ctx context.Context, t Target, m Rebooter) error {
	boot, err := m.BootID(ctx)
	if err != nil {
		return fmt.Errorf("cannot read the boot ID of the machine: %w", err)
	}
	if t.BootID == "" || boot != t.BootID {
		return fmt.Errorf("the machine has boot ID %q, but the step was decided for boot ID %q; no change was sent, retrying", boot, t.BootID)
	}
	return nil
}
