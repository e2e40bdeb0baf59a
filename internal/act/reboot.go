package act

import (
	"context"
	"fmt"

	"github.com/maesh/provider-ichor/internal/decide/step"
)

// A Rebooter can be rebooted. *talos.Client satisfies it.
type Rebooter interface {
	Prover
	BootID(ctx context.Context) (string, error)
	Reboot(ctx context.Context) error
}

// reboot reboots the target. The call returns at once; a changed boot ID and a running, ready machine tell that it
// happened. A machine that has booted since the step was decided is left alone: it may have been for the same reason, and what
// it needs now is to be decided anew. A reboot comes back, so the lock is not marked irreversible.
func (a *Actor) reboot(ctx context.Context, lock Lock, d step.Act, t Target, m Rebooter) error {
	if err := a.mayReboot(ctx, lock, d, t, m); err != nil {
		return err
	}
	if err := m.Reboot(ctx); err != nil {
		return fmt.Errorf("cannot reboot %q: %w", t.Name, err)
	}
	return nil
}

// A Switch turns a machine off, or back to what it ran before. *talos.Client satisfies it.
type Switch interface {
	Rebooter
	Shutdown(ctx context.Context) error
	Rollback(ctx context.Context) error
}

// rollback has the target boot what it ran before its last upgrade. The call returns at once, as that of Reboot does.
func (a *Actor) rollback(ctx context.Context, lock Lock, d step.Act, t Target, m Switch) error {
	if err := a.mayReboot(ctx, lock, d, t, m); err != nil {
		return err
	}
	if err := m.Rollback(ctx); err != nil {
		return fmt.Errorf("cannot roll %q back: %w", t.Name, err)
	}
	return nil
}

// shutdown turns the target off. The call returns at once. That the machine does not answer any more, and its Node is not Ready, tells
// that it happened.
func (a *Actor) shutdown(ctx context.Context, lock Lock, d step.Act, t Target, m Switch) error {
	if err := a.mayReboot(ctx, lock, d, t, m); err != nil {
		return err
	}
	if err := m.Shutdown(ctx); err != nil {
		return fmt.Errorf("cannot shut %q down: %w", t.Name, err)
	}
	return nil
}

// mayReboot is what stands before a call that reboots the target.
func (a *Actor) mayReboot(ctx context.Context, lock Lock, d step.Act, t Target, m Rebooter) error {
	if err := a.checkPermit(d, t); err != nil {
		return err
	}
	if err := prove(ctx, t, m); err != nil {
		return fmt.Errorf("cannot %s %q: %w", d.Step, t.Name, err)
	}
	if err := sameBoot(ctx, t, m); err != nil {
		return fmt.Errorf("cannot %s %q: %w", d.Step, t.Name, err)
	}
	if err := lock.Check(ctx); err != nil {
		return fmt.Errorf("cannot %s %q: %w", d.Step, t.Name, err)
	}
	return nil
}

// sameBoot returns an error unless the machine is in the boot that the step was decided for.
func sameBoot(ctx context.Context, t Target, m Rebooter) error {
	boot, err := m.BootID(ctx)
	if err != nil {
		return fmt.Errorf("cannot read the boot ID of the machine: %w", err)
	}
	if t.BootID == "" || boot != t.BootID {
		return fmt.Errorf("it is in boot %q, and this was decided for boot %q: nothing was sent to it, and it is looked at again", boot, t.BootID)
	}
	return nil
}
