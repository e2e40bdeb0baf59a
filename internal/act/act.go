// Package act executes the steps that the decide packages return. It contains the only call sites of disruptive and destructive calls. It
// must never make decisions. Each irreversible call requires the cluster lock, a permit from the decide packages, and a matching SMBIOS
// UUID from the machine at the address.
package act

import (
	"context"
	"fmt"
	"strings"
	"time"

	"k8s.io/utils/clock"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/kube/optimistic"
	"github.com/maesh/provider-ichor/internal/talos"
)

// A Target is the machine that a step applies to.
type Target struct {
	// By is the disruption that the step belongs to. It marks changes that must be undone later, and is the key of background calls.
	By facts.Disruption
	// ID is the UID of its TalosMachine.
	ID facts.MachineID
	// Name is the name of its TalosMachine, for messages. Namespace selects the capacity for background calls.
	Name, Namespace string
	// UUID is the SMBIOS UUID that the machine must report. HardwareAddress is the MAC address that it must have, or empty.
	UUID, HardwareAddress string
	// BootID is the boot ID of the machine when the step was decided, or empty if it is unknown.
	BootID string
	// Node is the name of its Kubernetes Node; empty if it has none.
	Node string
	// NodeMachineID is the machine ID that this Node must have. If it is empty, the Node must have the UUID.
	NodeMachineID string
	// CordonedAt is when that Node was cordoned, or zero.
	CordonedAt time.Time
}

// A Lock is a held cluster lock. *clusterlock.Held implements it.
type Lock interface {
	// Check reads the lock without a cache and returns an error unless it is still held.
	Check(ctx context.Context) error
	// Begin resets the recorded start time of the lock.
	Begin(ctx context.Context) error
	// MarkIrreversible records that the following steps are irreversible.
	MarkIrreversible(ctx context.Context) error
	// RenewWhile renews the lock while fn runs. It cancels the context of fn if renewal fails for too long.
	RenewWhile(ctx context.Context, fn func(ctx context.Context) error) error
}

// A SystemReader reads the identity of a machine.
type SystemReader = talos.IdentityReader

// An IdentityError means that a machine other than the target responded at the target's address. No change was sent to that machine.
type IdentityError struct {
	Name, Want, Got string
}

func (e *IdentityError) Error() string {
	return fmt.Sprintf("the machine at the address of %q has SMBIOS UUID %q, not %q; no change was sent to it", e.Name, e.Got, e.Want)
}

// A Blocked error means that a step has to wait. It is not a failure.
type Blocked interface {
	error
	// Wait returns the reason for the wait, and how to handle the cluster lock in the meantime.
	Wait() (reasons.Reason, step.Lock)
}

// Records stores what an Actor records in the resources of a cluster.
type Records interface {
	optimistic.Patcher
	Create(ctx context.Context, o client.Object, options ...client.CreateOption) error
}

// An Actor executes steps.
type Actor struct {
	kube       Records
	clock      clock.PassiveClock
	background *Background
}

// New returns an Actor that writes records with kube, reads the time from clk and runs long calls in background.
func New(kube Records, clk clock.PassiveClock, background *Background) *Actor {
	return &Actor{kube: kube, clock: clk, background: background}
}

// Running reports whether this process is running a background call for a disruption. The outcome of the call comes from observed state.
func (a *Actor) Running(by facts.Disruption) bool { return a.background.Running(by.String()) }

// RunningStep returns the step whose background call runs in this process, or an empty step. own is true if the call belongs to this
// disruption, and false if it belongs to another disruption of the same object.
func (a *Actor) RunningStep(by facts.Disruption) (s step.Step, own bool) {
	if s = a.background.Current(by.String()).Step; s != "" {
		return s, true
	}
	by.Purpose = ""
	return a.background.stepByPrefix(by.String()), false
}

// HasUnrecordedResult reports whether this process holds the result of a disruption's last background call and has not recorded it yet.
func (a *Actor) HasUnrecordedResult(by facts.Disruption) bool {
	last, _ := a.background.Last(by.String())
	return last != Call{}
}

// CallFailed returns the error of the last LeaveEtcd or Defragment call, or nil. The error is only for display: observed state determines
// whether the call took effect.
func (a *Actor) CallFailed(by facts.Disruption) error {
	last, err := a.background.Last(by.String())
	if last.Step != step.LeaveEtcd && last.Step != step.Defragment {
		return nil
	}
	return err
}

// checkPermit runs in Do, and again before each call: the permit can expire during the reads of a step.
func (a *Actor) checkPermit(d step.Act, t Target) error {
	if err := d.Permit.Check(t.ID, d.Step, a.clock.Now()); err != nil {
		return fmt.Errorf("cannot %s %q: %w", d.Step, t.Name, err)
	}
	return nil
}

// checkPermitAndLock runs before a step that is disruptive but reversible.
func (a *Actor) checkPermitAndLock(ctx context.Context, lock Lock, d step.Act, t Target) error {
	if err := a.checkPermit(d, t); err != nil {
		return err
	}
	if err := lock.Check(ctx); err != nil {
		return fmt.Errorf("cannot %s %q: %w", d.Step, t.Name, err)
	}
	return nil
}

// prepareIrreversible runs the checks for an irreversible step and marks the lock. It reads the lock last, directly before the call,
// because the lock is the only precondition that another process can change at any time.
func (a *Actor) prepareIrreversible(ctx context.Context, lock Lock, d step.Act, t Target, m SystemReader) error {
	if err := a.checkPermit(d, t); err != nil {
		return err
	}
	if m != nil {
		if err := verifyIdentity(ctx, t, m); err != nil {
			return fmt.Errorf("cannot %s %q: %w", d.Step, t.Name, err)
		}
	}
	if err := lock.MarkIrreversible(ctx); err != nil {
		return fmt.Errorf("cannot %s %q: %w", d.Step, t.Name, err)
	}
	if err := lock.Check(ctx); err != nil {
		return fmt.Errorf("cannot %s %q: %w", d.Step, t.Name, err)
	}
	return nil
}

// verifyIdentity returns an error unless the machine reports the SMBIOS UUID and the hardware address of the target.
func verifyIdentity(ctx context.Context, t Target, m SystemReader) error {
	uuid, err := talos.Pin{UUID: t.UUID, HardwareAddress: t.HardwareAddress}.Identify(ctx, m)
	if err != nil {
		return fmt.Errorf("cannot read the identity of the machine: %w", err)
	}
	if t.UUID == "" || !strings.EqualFold(uuid, t.UUID) {
		return &IdentityError{Name: t.Name, Want: t.UUID, Got: uuid}
	}
	return nil
}
