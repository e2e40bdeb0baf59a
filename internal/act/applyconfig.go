package act

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/maesh/provider-ichor/apis/phase"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/kube/optimistic"
	"github.com/maesh/provider-ichor/internal/talos"
	"github.com/maesh/provider-ichor/internal/talos/machineconfig"
)

// A Configurer applies a machine configuration. *talos.Client implements it.
type Configurer interface {
	SystemReader
	ApplyConfig(ctx context.Context, config []byte, mode talos.Mode) error
}

// A Change is a new configuration or Talos version for a running machine.
type Change struct {
	// Talos is the new Talos version. Its image is empty for a configuration change.
	Talos Upgrade

	// Config is the desired configuration.
	Config []byte
	// Screen hides the values from Secrets that Talos quotes when it rejects a configuration.
	Screen machineconfig.Screen
	// Before is the configuration on the machine's disk. It is restored if the machine runs a try that no longer matches the spec.
	Before []byte
	// Runs is the configuration that the machine ran at the time of the comparison.
	Runs []byte
	// Keys identifies the disk encryption keys of Runs. ChangedKeys names the volumes that have other keys in Config.
	Keys        string
	ChangedKeys []string
	// Record is the change record, which is persisted before the change is sent.
	Record v1alpha1.ChangeRecord
	// TryFor is the try mode timeout, after which Talos reverts an unconfirmed configuration.
	TryFor time.Duration
}

// A TryConfigurer applies a machine configuration in try mode. *talos.Client implements it.
type TryConfigurer interface {
	Configurer
	Config(ctx context.Context) (talos.Config, error)
	TryConfig(ctx context.Context, config []byte, revertAfter time.Duration) error
}

// tryConfig applies a configuration in try mode: it takes effect without a reboot, and Talos reverts it automatically. The call needs the
// lock because it can restart or break essential services, which must not happen on all machines at once.
func (a *Actor) tryConfig(ctx context.Context, lock Lock, d step.Act, t Target, m TryConfigurer, c Change) error {
	if err := a.checkPermitAndLock(ctx, lock, d, t); err != nil {
		return err
	}
	if err := verifyIdentity(ctx, t, m); err != nil {
		return fmt.Errorf("cannot change the configuration of %q: %w", t.Name, err)
	}
	if err := m.TryConfig(ctx, c.Config, c.TryFor); err != nil {
		return fmt.Errorf("cannot change the configuration of %q: %w", t.Name, err)
	}
	return nil
}

// exposeDiskConfig makes the configuration on disk readable before the first try of a boot, by staging the same bytes again. Otherwise the
// try would hide the previous configuration, and the provider could not revert it when the spec changes.
func (a *Actor) exposeDiskConfig(ctx context.Context, lock Lock, d step.Act, t Target, m TryConfigurer) error {
	now, err := m.Config(ctx)
	if err != nil {
		return fmt.Errorf("cannot change the configuration of %q: %w", t.Name, err)
	}
	if !now.Unmodified {
		return nil
	}
	err = a.stageConfig(ctx, lock, d, t, m, Change{Config: now.Active})
	if talos.ClassOf(err) == talos.Rejected {
		return nil // Talos validates more on apply than on boot. The new configuration may be the fix, so the try must proceed.
	}
	return err
}

// confirmConfig saves a configuration under the lock. If c has no configuration, the caller has already read it from disk.
func (a *Actor) confirmConfig(ctx context.Context, lock Lock, d step.Act, t Target, m TryConfigurer, c Change) error {
	if err := a.checkPermitAndLock(ctx, lock, d, t); err != nil || len(c.Config) == 0 {
		return err
	}
	return saveConfig(ctx, t, m, c.Config)
}

// saveConfig applies a configuration permanently, without a reboot, and reads it back.
func saveConfig(ctx context.Context, t Target, m TryConfigurer, config []byte) error {
	if err := applyConfig(ctx, t, m, config, talos.NoReboot); err != nil {
		return err
	}
	now, err := m.Config(ctx)
	if err != nil {
		return fmt.Errorf("cannot verify that %q saved its configuration: %w", t.Name, err)
	}
	if disk, known := now.OnDisk(); !known || !bytes.Equal(disk, config) {
		return fmt.Errorf("cannot confirm the configuration of %q: Talos accepted it but does not report it as persistent", t.Name)
	}
	return nil
}

// stageConfig writes a configuration for the target's next boot. The running configuration is unchanged.
func (a *Actor) stageConfig(ctx context.Context, lock Lock, d step.Act, t Target, m Configurer, c Change) error {
	if err := a.checkPermitAndLock(ctx, lock, d, t); err != nil {
		return err
	}
	return applyConfig(ctx, t, m, c.Config, talos.Staged)
}

func applyConfig(ctx context.Context, t Target, m Configurer, config []byte, mode talos.Mode) error {
	if err := verifyIdentity(ctx, t, m); err != nil {
		return fmt.Errorf("cannot apply the configuration of %q: %w", t.Name, err)
	}
	if err := m.ApplyConfig(ctx, config, mode); err != nil {
		return fmt.Errorf("cannot apply the configuration of %q: %w", t.Name, err)
	}
	return nil
}

// changeConfig executes the steps of a configuration change and records their outcome. The change is recorded before it is sent, because
// a machine that reverted a change is indistinguishable from one that never received it.
func (a *Actor) changeConfig(ctx context.Context, j Job, t Target, d step.Act) error {
	before, err := j.Object.ChangeRecord()
	if err != nil {
		return err
	}
	given := j.Change.Record
	given.At, given.NodeBefore, given.WorkedBefore = metav1.NewTime(a.clock.Now()), string(d.NodeBefore), string(d.WorkedBefore)
	switch d.Step {
	case step.Confirm:
		if err := a.confirm(ctx, j, t, d, before); err != nil {
			return err
		}
		if err := a.recordChange(ctx, j.Object, confirmedRecord(before, j.Target, j.Change.Runs)); err != nil {
			return err
		}
		return a.recordVerifiedKeys(ctx, j.Object)
	case step.Revert:
		if err := a.confirmConfig(ctx, j.Lock, d, t, j.machine, Change{Config: j.Change.Before}); err != nil {
			return err
		}
		// The change has no outcome. Only the baseline is kept, because the Node may still be affected when the next change starts.
		return a.recordChange(ctx, j.Object, v1alpha1.ChangeRecord{NodeBefore: given.NodeBefore, WorkedBefore: given.WorkedBefore, At: given.At})
	case step.Begin, step.Discard, step.RecordFailure, step.Postpone:
		if err := a.checkPermitAndLock(ctx, j.Lock, d, t); err != nil {
			return err
		}
		return a.recordChange(ctx, j.Object, recordAfter(d, before, given))
	case step.Try:
		given = given.To(phase.Tried)
		given.FailingPods = string(d.FailingPods)
	default:
		given = given.To(phase.Staged)
	}
	given.Digest = digest(j.Change.Config)
	return a.sendChange(ctx, j, t, d, before, given)
}

// sendChange records a change and then tries or stages it. It restores the previous record if the machine certainly did not get the change.
func (a *Actor) sendChange(ctx context.Context, j Job, t Target, d step.Act, before, given v1alpha1.ChangeRecord) error {
	m := j.machine
	if d.Step == step.Try {
		if err := j.Lock.Begin(ctx); err != nil { // A corrected configuration also gets the full timeout.
			return fmt.Errorf("cannot renew the cluster lock: %w", err)
		}
		if err := a.exposeDiskConfig(ctx, j.Lock, d, t, m); err != nil {
			return err
		}
	}
	if err := a.recordKeyChange(ctx, j); err != nil {
		return err
	}
	err := a.recordChange(ctx, j.Object, given)
	if err != nil {
		return err
	}
	if d.Step == step.Stage {
		err = a.stageConfig(ctx, j.Lock, d, t, m, j.Change)
	} else {
		err = a.tryConfig(ctx, j.Lock, d, t, m, j.Change)
	}
	if class := talos.ClassOf(err); class == 0 || class == talos.Ambiguous {
		return err // Keep the record even if the lock was lost: another process may have recorded the same change and be about to send it.
	}
	return errors.Join(err, a.recordChange(ctx, j.Object, before)) // The machine did not receive the change.
}

// recordAfter returns the change record after a step that makes no call to the machine.
func recordAfter(d step.Act, last, given v1alpha1.ChangeRecord) v1alpha1.ChangeRecord {
	switch d.Step {
	case step.RecordFailure:
		return last.To(phase.Reverted)
	case step.Discard:
		return last.To(phase.None)
	case step.Postpone:
		last.At, last.Blockers = given.At, string(d.Blockers)
		return last.To(phase.Postponed)
	default:
		return given.To(phase.Draining)
	}
}

// confirmedRecord returns the change record after a confirmation. The last change counts as kept only if the machine runs it. The machine
// may instead run its previous configuration or version, if the spec was reverted.
func confirmedRecord(last v1alpha1.ChangeRecord, m facts.Machine, running []byte) v1alpha1.ChangeRecord {
	live, _ := m.Live.Get()
	version, _ := live.TalosVersion.Get()
	switch {
	case !last.Phase().IsOpen():
		return last
	case last.Reached() == phase.Draining, last.Talos != "" && last.TalosVersion() != version,
		last.Digest != "" && last.Digest != digest(running):
		return last.To(phase.None)
	}
	return last.To(phase.Kept)
}

// digest identifies a machine configuration. It cannot be used to guess a secret, because the input also contains the cluster's keys.
func digest(config []byte) string {
	sum := sha256.Sum256(config)
	return hex.EncodeToString(sum[:8])
}

// confirm persists the configuration that the machine is healthy with. After a Talos upgrade it applies no configuration, because a
// pending configuration change follows separately.
func (a *Actor) confirm(ctx context.Context, j Job, t Target, d step.Act, last v1alpha1.ChangeRecord) error {
	if last.Phase().IsOpen() && (last.Talos != "" || last.Reached() == phase.Draining) {
		j.Change.Config = nil
	}
	if err := checkStillRunning(ctx, t, j.machine, j.Change); err != nil {
		return err
	}
	return a.confirmConfig(ctx, j.Lock, d, t, j.machine, j.Change)
}

// checkStillRunning returns an error if the target no longer runs the configuration to confirm. Talos may have reverted the try between
// the comparison and the health check. The machine is then healthy without the change, and a confirmation could persist a configuration
// that breaks it.
func checkStillRunning(ctx context.Context, t Target, m TryConfigurer, c Change) error {
	if len(c.Config) == 0 {
		return nil // The configuration is already persistent.
	}
	now, err := m.Config(ctx)
	if err != nil {
		return fmt.Errorf("cannot confirm the configuration of %q over a new connection: %w", t.Name, err)
	}
	if !bytes.Equal(now.Active, c.Runs) {
		return fmt.Errorf("cannot confirm the configuration of %q: the machine no longer runs it", t.Name)
	}
	return nil
}

func (a *Actor) recordChange(ctx context.Context, mg *v1alpha1.TalosMachine, r v1alpha1.ChangeRecord) error {
	if err := optimistic.Set(ctx, a.kube, mg, (*v1alpha1.TalosMachine).SetChangeRecord, r); err != nil {
		return fmt.Errorf("cannot record the change of %q: %w", mg.GetName(), err)
	}
	return nil
}
