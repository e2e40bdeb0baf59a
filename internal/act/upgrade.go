package act

import (
	"context"
	"errors"
	"fmt"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/maesh/provider-ichor/apis/phase"
	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/decide/upgrade"
	"github.com/maesh/provider-ichor/internal/talos"
)

// An Upgrade is a new Talos version for a running machine.
type Upgrade struct {
	// Image is the installer image.
	Image string
	// WithReboot is true if the machine can install the version only in the call that reboots it.
	WithReboot bool
}

// An Upgrader upgrades Talos on a machine. *talos.Client implements it.
type Upgrader interface {
	Rebooter
	PullImage(ctx context.Context, image string, store talos.ImageStore) error
	InstallTalos(ctx context.Context, image string) error
	UpgradeTalos(ctx context.Context, image string, mode talos.RebootMode) error
	DefaultBootEntry(ctx context.Context) (string, error)
}

// A PullError means that a machine failed to pull an image. The machine is unchanged.
type PullError struct {
	Name, Image string
	Err         error
}

func (e *PullError) Error() string {
	return fmt.Sprintf("cannot pull image %s on %s: %v. Resumes automatically when the pull succeeds. Check that the registry has "+
		"the image and is reachable from the machine", e.Image, e.Name, e.Err)
}

// Wait implements Blocked. The machine is unchanged, so the lock is released.
func (*PullError) Wait() (reasons.Reason, step.Lock) {
	return reasons.ImageUnavailable, step.ReleaseLock
}

// Unwrap returns the cause.
func (e *PullError) Unwrap() error { return e.Err }

// installTalos installs a new Talos version alongside the running one. This takes minutes and is not disruptive, so the image pull and
// then the installation run in the background, and later reconciles record their results. After the installation, any reboot boots the
// new version.
func (a *Actor) installTalos(ctx context.Context, j Job, d step.Act, t Target, m Upgrader) error {
	if err := a.checkPermitAndLock(ctx, j.Lock, d, t); err != nil {
		return err
	}
	before, err := j.Object.ChangeRecord()
	if err != nil {
		return err
	}
	record := j.Change.Record
	record.At, record.NodeBefore, record.WorkedBefore = metav1.NewTime(a.clock.Now()), string(d.NodeBefore), string(d.WorkedBefore)
	last, failure := a.background.Last(t.By.String())
	i := upgrade.Installer{BootID: t.BootID, WithReboot: j.Change.Talos.WithReboot, HasFailed: failure != nil}
	for action, call := range installCalls(record.Change, t.BootID) {
		if call == last {
			i.Ended = action
		}
	}
	if before.Change == record.Change {
		i.Recorded = upgrade.Installation{Phase: before.Reached(), BootID: before.BootID}
	}
	return a.advanceInstall(ctx, j, t, m, i, before, record)
}

// installCalls identifies the background calls of an installation.
func installCalls(change, boot string) map[upgrade.InstallerAction]Call {
	return map[upgrade.InstallerAction]Call{
		upgrade.Pull:    {Step: step.InstallTalos, With: "pull " + change},
		upgrade.Install: {Step: step.InstallTalos, With: "install " + change + " in boot " + boot},
	}
}

// advanceInstall executes the next action of an installation.
func (a *Actor) advanceInstall(
	ctx context.Context, j Job, t Target, m Upgrader, i upgrade.Installer, before, record v1alpha1.ChangeRecord,
) error {
	key, image, action := t.By.String(), j.Change.Talos.Image, i.Next()
	_, failure := a.background.Last(key)
	switch action {
	case upgrade.Resume:
		return a.recordChange(ctx, j.Object, record.Resumed(before))
	case upgrade.RecordResult:
		return a.recordInstallResult(ctx, j, t, before, failure)
	case upgrade.AwaitInstaller:
		a.background.Forget(key)
		return &talos.Error{
			Op: "install a new Talos version", Address: j.Object.Address(), Class: talos.Ambiguous,
			Err: errors.New("another process has already started the installation"),
		}
	case upgrade.ReportFailedPull:
		a.background.Forget(key)
		return &PullError{Name: t.Name, Image: image, Err: failure}
	case upgrade.RecordPulled:
		return a.recordResult(ctx, j, key, record.To(phase.Pulled))
	case upgrade.Install:
		record.Again = i.IsRepetition()
		return a.withCapacity(t, step.InstallTalos, func() error {
			if err := a.recordInstallation(ctx, j, m, record.InBoot(t.BootID).To(phase.Installing)); err != nil {
				return err
			}
			return a.startInstallCall(ctx, j, t, m, action)
		})
	case upgrade.Pull:
	}
	return a.startInstallCall(ctx, j, t, m, action)
}

// startInstallCall starts Pull or Install in the background.
func (a *Actor) startInstallCall(ctx context.Context, j Job, t Target, m Upgrader, action upgrade.InstallerAction) error {
	if err := verifyIdentity(ctx, t, m); err != nil {
		return fmt.Errorf("cannot %s %q: %w", step.InstallTalos, t.Name, err)
	}
	image := j.Change.Talos.Image
	return a.inBackground(j.Lock, t, installCalls(j.Change.Record.Change, t.BootID)[action], func(ctx context.Context) error {
		if action == upgrade.Pull {
			return m.PullImage(ctx, image, talos.SystemImages)
		}
		return m.InstallTalos(ctx, image)
	})
}

// recordInstallation records an installation before it starts, with the default boot entry that a failure may change.
func (a *Actor) recordInstallation(ctx context.Context, j Job, m Upgrader, record v1alpha1.ChangeRecord) (err error) {
	if record.BootEntry, err = m.DefaultBootEntry(ctx); err != nil {
		return fmt.Errorf("cannot install the new Talos version on %q: %w", j.Target.Name, err)
	}
	return a.recordChange(ctx, j.Object, record)
}

// recordResult records the result of a background call. The result exists only in this process, so it stays in memory until the write
// succeeds.
func (a *Actor) recordResult(ctx context.Context, j Job, key string, record v1alpha1.ChangeRecord) error {
	if err := a.recordChange(ctx, j.Object, record); err != nil {
		return err
	}
	a.background.Forget(key)
	return nil
}

// recordInstallResult records the result of an installation. An installation with an unknown result may have succeeded, which the next
// boot shows.
func (a *Actor) recordInstallResult(ctx context.Context, j Job, t Target, record v1alpha1.ChangeRecord, err error) error {
	record.At = metav1.NewTime(a.clock.Now())
	next, key := phase.Installed, t.By.String()
	switch class := talos.ClassOf(err); {
	case class == talos.Rejected:
		next, record.Why = phase.Reverted, j.Change.Screen.Hide(talos.CauseOf(err))
	case class == talos.Partial: // The outcome depends on the default boot entry, which the next comparison reads.
		next, record.Why = phase.InstallFailed, j.Change.Screen.Hide(talos.CauseOf(err))
	case class == talos.Ambiguous:
		a.background.Forget(key)
		return nil
	case err != nil:
		err = fmt.Errorf("cannot install the new Talos version on %q: %w", t.Name, err)
		return errors.Join(err, a.recordResult(ctx, j, key, record.To(phase.NotInstalled)))
	}
	return a.recordResult(ctx, j, key, record.To(next))
}

// recordWithdrawal marks the record of an upgrade before the rollback that withdraws it. The next boot of the running version would
// otherwise look like a fallback. It does nothing for the rollback of an operation.
func (a *Actor) recordWithdrawal(ctx context.Context, j Job) error {
	if j.Change.Talos.Image == "" {
		return nil
	}
	record, err := j.Object.ChangeRecord()
	if err != nil || record.Phase() == phase.Withdrawing {
		return err
	}
	return a.recordChange(ctx, j.Object, record.To(phase.Withdrawing))
}

// upgradeTalos makes the target install a new Talos version and reboot into it. The boot ID is recorded first, because a machine that
// rolled back is indistinguishable from one that was never upgraded. Talos downloads the installer before it responds, so the call runs
// in the background and a later reconcile reports its failure.
func (a *Actor) upgradeTalos(ctx context.Context, j Job, d step.Act, t Target, m Upgrader) error {
	record, err := j.Object.ChangeRecord()
	if err != nil {
		return err
	}
	call := Call{Step: d.Step}
	if last, failure := a.background.Last(t.By.String()); last == call {
		if class := talos.ClassOf(failure); class != 0 && class != talos.Ambiguous {
			record = record.To(phase.Pulled) // The upgrade did not start, so a later boot is not a rollback.
		}
		return errors.Join(fmt.Errorf("cannot upgrade %q: %w", t.Name, failure), a.recordResult(ctx, j, t.By.String(), record))
	}
	return a.withCapacity(t, d.Step, func() error {
		if err := a.recordChange(ctx, j.Object, record.InBoot(t.BootID)); err != nil {
			return err
		}
		if err := a.checkBeforeReboot(ctx, j.Lock, d, t, m); err != nil {
			return err
		}
		return a.inBackground(j.Lock, t, call, func(ctx context.Context) error {
			return m.UpgradeTalos(ctx, j.Change.Talos.Image, rebootModes[d.Reboot])
		})
	})
}
