package act

import (
	"context"
	"errors"
	"fmt"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/talos"
)

// An Upgrade is another version of Talos for a machine that runs.
type Upgrade struct {
	// Image of its installer.
	Image string
	// WithReboot is true if the machine installs it only in the call that reboots it.
	WithReboot bool
}

// An Upgrader can run another version of Talos. *talos.Client satisfies it.
type Upgrader interface {
	Rebooter
	PullImage(ctx context.Context, image string, store talos.ImageStore) error
	InstallTalos(ctx context.Context, image string) error
	// InstallerRuns reports whether any installer runs, whoever began it.
	InstallerRuns(ctx context.Context) (bool, error)
	UpgradeTalos(ctx context.Context, image string) error
}

// A PullError says that a machine does not get an image. It is as it was.
type PullError struct {
	Name, Image string
	Err         error
}

func (e *PullError) Error() string {
	return fmt.Sprintf("cannot get the image %s on %s: %v. This goes on by itself when it can. See that the registry has the image, "+
		"and that the machine reaches it", e.Image, e.Name, e.Err)
}

// Wait implements Blocked. The machine is unchanged, so the lock is released.
func (*PullError) Wait() (reasons.Reason, step.Lock) { return reasons.ImageUnavailable, step.GiveBack }

// Unwrap returns the cause.
func (e *PullError) Unwrap() error { return e.Err }

// installTalos has the target install another version of Talos beside the one that it runs. That takes minutes and disturbs nobody, so it
// goes on in the background, first the image and then the installation, and later passes write down how they ended. Any reboot boots the
// other version from then on.
//
// Nothing is installed twice in one boot: the second time it would take the place of the version that runs, and the machine could not go
// back any more. So it is written down before it begins, and what the installer refuses it is not asked again.
func (a *Actor) installTalos(ctx context.Context, j Job, d step.Act, t Target, m Upgrader) error {
	if err := a.permitted(ctx, j.Lock, d, t); err != nil {
		return err
	}
	before, err := j.Object.ChangeRecord()
	if err != nil {
		return err
	}
	record := j.Change.Record
	record.At, record.NodeBefore = metav1.NewTime(a.clock.Now()), string(d.NodeBefore)
	if before.Change == record.Change && before.Prepared && (before.BootID == "" || before.BootID == t.BootID) {
		record.Prepared, record.BootID = true, before.BootID // It was given back and has its next turn.
		return a.noteChange(ctx, j.Object, record)
	}
	return a.nextCall(ctx, j, d, t, m, before, record)
}

// nextCall begins the next of the long calls that install another version, or writes down how the last one has ended.
func (a *Actor) nextCall(
	ctx context.Context, j Job, d step.Act, t Target, m Upgrader, before, record v1alpha1.ChangeRecord,
) error {
	same, key := before.Change == record.Change, t.By.String()
	pull := Call{Step: d.Step, With: "pull " + record.Change}
	install := Call{Step: d.Step, With: "install " + record.Change + " in boot " + t.BootID}
	switch last, err := a.background.Last(key); {
	case last == install:
		return a.installed(ctx, j, t, before, err)
	case same && before.BootID != "" && before.BootID == t.BootID:
		a.background.Forget(key)
		return &talos.Error{
			Op: "install another version of Talos", Address: j.Object.Spec.ForProvider.Address, Class: talos.Ambiguous,
			Err: errors.New("another process has begun that"),
		}
	case last != pull:
		return a.prepare(ctx, j, t, m, pull)
	case err != nil:
		a.background.Forget(key)
		return &PullError{Name: t.Name, Image: j.Change.Talos.Image, Err: err}
	}
	if j.Change.Talos.WithReboot {
		record.Prepared = true
		return a.noteEnd(ctx, j, key, record)
	}
	record.BootID, record.Again = t.BootID, same && before.BootID != "" && !before.Prepared
	if err := a.noteChange(ctx, j.Object, record); err != nil {
		return err
	}
	return a.prepare(ctx, j, t, m, install)
}

// noteEnd writes down how a long call ended. Until that is done this process remembers it: nobody else knows.
func (a *Actor) noteEnd(ctx context.Context, j Job, key string, record v1alpha1.ChangeRecord) error {
	if err := a.noteChange(ctx, j.Object, record); err != nil {
		return err
	}
	a.background.Forget(key)
	return nil
}

// prepare begins one of the two long calls that make a machine ready for another version.
func (a *Actor) prepare(ctx context.Context, j Job, t Target, m Upgrader, c Call) error {
	if err := prove(ctx, t, m); err != nil {
		return fmt.Errorf("cannot %s %q: %w", c.Step, t.Name, err)
	}
	image := j.Change.Talos.Image
	return a.inBackground(j.Lock, t, c, func(ctx context.Context) error {
		if strings.HasPrefix(c.With, "pull ") {
			return m.PullImage(ctx, image, talos.SystemImages)
		}
		return m.InstallTalos(ctx, image)
	})
}

// installed writes down how an installation ended. One whose end nobody knows may have been done: the next boot tells.
func (a *Actor) installed(ctx context.Context, j Job, t Target, record v1alpha1.ChangeRecord, err error) error {
	record.At = metav1.NewTime(a.clock.Now())
	switch talos.ClassOf(err) {
	case talos.Rejected:
		// The machine boots what it ran, so that a person may have it tried again in this boot.
		record.Outcome, record.Why, record.BootID = v1alpha1.ChangeReverted, talos.Says(err), ""
		err = nil
	case talos.Ambiguous:
		a.background.Forget(t.By.String())
		return nil
	default:
		if record.Prepared = err == nil; err != nil {
			record.BootID = "" // It never began.
			err = fmt.Errorf("cannot install another version of Talos on %q: %w", t.Name, err)
		}
	}
	return errors.Join(err, a.noteEnd(ctx, j, t.By.String(), record))
}

// upgradeTalos makes the target install another Talos version and reboot into it. The boot ID is recorded first, because a machine that
// rolled back looks like one that was never upgraded. Talos downloads the installer before it responds, so the call runs in the background
// and a later reconcile reports its failure.
func (a *Actor) upgradeTalos(ctx context.Context, j Job, d step.Act, t Target, m Upgrader) error {
	record, err := j.Object.ChangeRecord()
	if err != nil {
		return err
	}
	call := Call{Step: d.Step}
	if last, failure := a.background.Last(t.By.String()); last == call {
		if class := talos.ClassOf(failure); class != 0 && class != talos.Ambiguous {
			record.BootID = "" // The upgrade did not start, so a later boot is not a rollback.
		}
		return errors.Join(fmt.Errorf("cannot upgrade %q: %w", t.Name, failure), a.noteEnd(ctx, j, t.By.String(), record))
	}
	record.BootID = t.BootID
	if err := a.noteChange(ctx, j.Object, record); err != nil {
		return err
	}
	if err := a.mayReboot(ctx, j.Lock, d, t, m); err != nil {
		return err
	}
	return a.inBackground(j.Lock, t, call, func(ctx context.Context) error { return m.UpgradeTalos(ctx, j.Change.Talos.Image) })
}
