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

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/kube/optimistic"
	"github.com/maesh/provider-ichor/internal/talos"
)

// A Configurer can be given a machine configuration. *talos.Client satisfies it.
type Configurer interface {
	Prover
	ApplyConfig(ctx context.Context, config []byte, mode talos.Mode) (talos.ApplyResult, error)
}

// A Change is another configuration, or another version of Talos, for a machine that runs.
type Change struct {
	// Talos is the other version; its image is empty if the configuration is what changes.
	Talos Upgrade

	// Config is the declared configuration.
	Config []byte
	// Before is what the machine would boot with. It goes back to that if it tries what is not declared any more.
	Before []byte
	// Runs is the configuration that the machine ran when that was compared.
	Runs []byte
	// Record of the change, to be written down before it is sent.
	Record v1alpha1.ChangeRecord
	// TryFor is how long the machine has to show that it works before it goes back by itself.
	TryFor time.Duration
}

// A Trier can be given a machine configuration for a while. *talos.Client satisfies it.
type Trier interface {
	Configurer
	Config(ctx context.Context) (talos.Config, error)
	Volumes(ctx context.Context) ([]talos.Volume, error)
	TryConfig(ctx context.Context, config []byte, revertAfter time.Duration) error
}

// tryConfig gives the target a configuration that it takes on without a reboot, and from which it goes back by itself. What the cluster
// lives on may be restarted by it, or ended by a mistake, and all at once if all machines got it at once.
func (a *Actor) tryConfig(ctx context.Context, lock Lock, d step.Act, t Target, m Trier, c Change) error {
	if err := a.permitted(ctx, lock, d, t); err != nil {
		return err
	}
	if err := prove(ctx, t, m); err != nil {
		return fmt.Errorf("cannot change the configuration of %q: %w", t.Name, err)
	}
	if err := m.TryConfig(ctx, c.Config, c.TryFor); err != nil {
		return fmt.Errorf("cannot change the configuration of %q: %w", t.Name, err)
	}
	return nil
}

// exposeDiskConfig makes the configuration on disk readable before the first try of a boot, by staging the same bytes again. Otherwise the
// try would hide the previous configuration, and the provider could not revert it when the spec changes.
func (a *Actor) exposeDiskConfig(ctx context.Context, lock Lock, d step.Act, t Target, m Trier) error {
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

// confirmConfig applies a configuration permanently and reads it back. If c has no configuration, the caller has already read it from disk.
func (a *Actor) confirmConfig(ctx context.Context, lock Lock, d step.Act, t Target, m Trier, c Change) error {
	if err := a.permitted(ctx, lock, d, t); err != nil || len(c.Config) == 0 {
		return err
	}
	if err := applyConfig(ctx, t, m, c.Config, talos.NoReboot); err != nil {
		return err
	}
	now, err := m.Config(ctx)
	if err != nil {
		return fmt.Errorf("cannot verify that %q saved its configuration: %w", t.Name, err)
	}
	if disk, known := now.OnDisk(); !known || !bytes.Equal(disk, c.Config) {
		return fmt.Errorf("cannot confirm the configuration of %q: Talos accepted it but does not report it as persistent", t.Name)
	}
	return nil
}

// stageConfig gives the target a configuration for its next boot. The machine goes on with the one that it runs.
func (a *Actor) stageConfig(ctx context.Context, lock Lock, d step.Act, t Target, m Configurer, c Change) error {
	if err := a.permitted(ctx, lock, d, t); err != nil {
		return err
	}
	return applyConfig(ctx, t, m, c.Config, talos.Staged)
}

func applyConfig(ctx context.Context, t Target, m Configurer, config []byte, mode talos.Mode) error {
	if err := prove(ctx, t, m); err != nil {
		return fmt.Errorf("cannot apply the configuration of %q: %w", t.Name, err)
	}
	if _, err := m.ApplyConfig(ctx, config, mode); err != nil {
		return fmt.Errorf("cannot apply the configuration of %q: %w", t.Name, err)
	}
	return nil
}

// change carries out the steps of a change of configuration, and writes down what becomes of it. That it is given to the machine is
// written before the call: one that went back looks like one that never had it.
func (a *Actor) change(ctx context.Context, j Job, t Target, d step.Act) error {
	before, err := j.Object.ChangeRecord()
	if err != nil {
		return err
	}
	given := j.Change.Record
	given.Tried, given.Begun, given.At = d.Step == step.Try, d.Step == step.Begin, metav1.NewTime(a.clock.Now())
	given.NodeBefore = string(d.NodeBefore)
	switch d.Step {
	case step.Confirm:
		if err := a.confirm(ctx, j, t, d, before); err != nil {
			return err
		}
		return a.noteChange(ctx, j.Object, confirmed(before, j.Target, j.Change.Runs))
	case step.TakeBack:
		if err := a.confirmConfig(ctx, j.Lock, d, t, j.machine(), Change{Config: j.Change.Before}); err != nil {
			return err
		}
		// The change has no outcome. Only the baseline is kept, because the Node may still be affected when the next change starts.
		return a.noteChange(ctx, j.Object, v1alpha1.ChangeRecord{NodeBefore: given.NodeBefore, At: given.At})
	case step.Begin, step.Discard, step.GiveUp, step.Postpone:
		if err := a.permitted(ctx, j.Lock, d, t); err != nil {
			return err
		}
		return a.noteChange(ctx, j.Object, noted(d.Step, before, given))
	default:
	}
	given.Digest = digest(j.Change.Config)
	return a.sendChange(ctx, j, t, d, before, given)
}

// sendChange records a change and then tries or stages it. It restores the previous record if the machine certainly did not get the change.
func (a *Actor) sendChange(ctx context.Context, j Job, t Target, d step.Act, before, given v1alpha1.ChangeRecord) error {
	m := j.machine()
	if d.Step == step.Try {
		if err := j.Lock.Begin(ctx); err != nil { // A correction gets the full time to prove itself, too.
			return fmt.Errorf("cannot renew the lock of the cluster: %w", err)
		}
		if err := a.exposeDiskConfig(ctx, j.Lock, d, t, m); err != nil {
			return err
		}
	}
	err := a.noteChange(ctx, j.Object, given)
	if err != nil {
		return err
	}
	if d.Step == step.Stage {
		err = a.stageConfig(ctx, j.Lock, d, t, m, j.Change)
	} else {
		err = a.tryConfig(ctx, j.Lock, d, t, m, j.Change)
	}
	if class := talos.ClassOf(err); class == 0 || class == talos.Ambiguous {
		return err // Without the lock, too: another process may be about to send the same, and has written the same.
	}
	return errors.Join(err, a.noteChange(ctx, j.Object, before)) // It never got there.
}

// noted is what is written down of a change without a call to the machine.
func noted(s step.Step, last, given v1alpha1.ChangeRecord) v1alpha1.ChangeRecord {
	switch s {
	case step.GiveUp:
		last.Outcome = v1alpha1.ChangeReverted
	case step.Discard:
		return v1alpha1.ChangeRecord{}
	case step.Postpone:
		last.Outcome, last.At = v1alpha1.ChangePostponed, given.At
	default:
		return given
	}
	return last
}

// confirmed returns the change record after a confirmation. The last change counts as kept only if the machine runs it. The machine may
// instead run its previous configuration or version, if the spec was reverted to that.
func confirmed(last v1alpha1.ChangeRecord, m facts.Machine, running []byte) v1alpha1.ChangeRecord {
	live, _ := m.Live.Get()
	version, _ := live.TalosVersion.Get()
	switch {
	case !isOpen(last):
		return last
	case last.Begun, last.Talos != "" && last.TalosVersion() != version, last.Digest != "" && last.Digest != digest(running):
		return v1alpha1.ChangeRecord{}
	}
	last.Outcome = v1alpha1.ChangeKept
	return last
}

// isOpen reports whether the outcome of a change is not known yet.
func isOpen(r v1alpha1.ChangeRecord) bool {
	return r.Change != "" && r.Outcome != v1alpha1.ChangeKept && r.Outcome != v1alpha1.ChangeReverted
}

// digest identifies a machine configuration. It cannot be used to guess a secret, because the input also contains the cluster's keys.
func digest(config []byte) string {
	sum := sha256.Sum256(config)
	return hex.EncodeToString(sum[:8])
}

// confirm has a machine boot with the configuration with which it works. If it works with another Talos, another configuration comes after
// that.
func (a *Actor) confirm(ctx context.Context, j Job, t Target, d step.Act, last v1alpha1.ChangeRecord) error {
	if isOpen(last) && (last.Talos != "" || last.Begun) {
		j.Change.Config = nil
	}
	m := j.machine()
	if err := stillRuns(ctx, t, m, j.Change); err != nil {
		return err
	}
	return a.confirmConfig(ctx, j.Lock, d, t, m, j.Change)
}

// stillRuns returns an error if the target does not run any more what is to be confirmed. It may have gone back after that was compared and
// before it was seen to work: then it works without the change, and would be given for good what breaks it.
func stillRuns(ctx context.Context, t Target, m Trier, c Change) error {
	if len(c.Config) == 0 {
		return nil // It has that for good.
	}
	now, err := m.Config(ctx)
	if err != nil {
		return fmt.Errorf("cannot confirm the configuration of %q: %w", t.Name, err)
	}
	if !bytes.Equal(now.Active, c.Runs) {
		return fmt.Errorf("cannot confirm the configuration of %q: it does not run it any more", t.Name)
	}
	return nil
}

func (a *Actor) noteChange(ctx context.Context, mg *v1alpha1.TalosMachine, r v1alpha1.ChangeRecord) error {
	after := mg.DeepCopy()
	if err := after.SetChangeRecord(r); err != nil {
		return err
	}
	if err := optimistic.Patch(ctx, a.kube, mg, after); err != nil {
		return fmt.Errorf("cannot record the change of %q: %w", mg.GetName(), err)
	}
	return nil
}
