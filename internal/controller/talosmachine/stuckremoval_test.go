package talosmachine

import (
	"strings"
	"testing"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// neverAnswered declares a machine that was never there.
func (b *bench) neverAnswered(name string, role v1alpha1.MachineRole) {
	b.t.Helper()
	x := b.Add(name, false)
	x.Address, x.UUID, x.Unreachable = "192.0.2.200", "00000000-0000-4000-8000-0000000000ff", true
	b.declare(x, role)
	b.change(name, func(m *v1alpha1.TalosMachine) { meta.SetExternalName(m, "") })
	b.pass(name)
	b.forget()
}

// TestNeverReachedWorkerIsRemovedImmediately, also while the number of control planes is even and another one has the lock: there is
// nothing to disturb.
func TestNeverReachedWorkerIsRemovedImmediately(t *testing.T) {
	b := newBench(t, 3, four, nil)
	b.neverAnswered("w-9", v1alpha1.RoleWorker)
	b.annotate("cp-4", v1alpha1.AnnotationHoldPrefix+"me", "thinking")
	b.remove("cp-4")
	b.passUntil("cp-4", func() bool { return len(b.cordoned()) > 0 })
	b.forget()
	b.remove("w-9")
	b.pass("w-9")
	b.pass("w-9")
	if m := b.get("w-9"); m != nil {
		t.Errorf("a machine that never was keeps its object: %+v", m.GetCondition(v1alpha1.TypeRemoval))
	}
	if len(b.sent()) > 0 || b.lockHolder() == nil {
		t.Errorf("it was sent %q, and the lock of the other one is %v", b.sent(), b.lockHolder())
	}
}

// TestTeardownDoesNotWaitForNeverReachedMachine, be it a worker or a control plane.
func TestTeardownDoesNotWaitForNeverReachedMachine(t *testing.T) {
	for _, role := range []v1alpha1.MachineRole{v1alpha1.RoleWorker, v1alpha1.RoleControlPlane} {
		t.Run(string(role), func(t *testing.T) {
			b := newBench(t, 1, four[:1], nil)
			b.neverAnswered("x-9", role)
			b.tearDown()
			for range maxPasses {
				b.pass("x-9")
				b.pass("cp-1")
			}
			for _, name := range []string{"x-9", "cp-1"} {
				if !b.isRemoved(name) {
					t.Errorf("%s is not taken down: %+v", name, b.get(name).GetCondition(v1alpha1.TypeRemoval))
				}
			}
		})
	}
}

// TestMachineChangesAddressInMaintenanceMode has a machine lose its static address with its configuration. What the text says to do
// ends the removal, also where a certificate of its first boot is pinned. Only a control plane keeps the lock meanwhile.
func TestMachineChangesAddressInMaintenanceMode(t *testing.T) {
	for _, victim := range []string{"cp-4", "w-1"} {
		t.Run(victim, func(t *testing.T) {
			b := newBench(t, 3, four, nil)
			if victim == "w-1" {
				b = newBench(t, 3, four[:3], []string{"w-1", "w-2"})
			}
			b.change(victim, func(m *v1alpha1.TalosMachine) {
				m.Spec.ForProvider.MaintenanceFingerprint = "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA="
			})
			b.remove(victim)
			b.passUntil(victim, func() bool { return count(b.sent(), "Reset") > 0 })
			b.Machine(victim).Address = "192.0.2.222"
			b.pass(victim)
			b.pass(victim)
			c := b.get(victim).GetCondition(v1alpha1.TypeRemoval)
			if c.Reason != reasons.WaitingForReset || !strings.Contains(c.Message, "correct spec.forProvider.address") {
				t.Errorf("the way out is not told: %s: %s", c.Reason, c.Message)
			}
			if held := b.lockHolder() != nil; held != (victim == "cp-4") {
				t.Errorf("the lock is held while %s is waited for: %t", victim, held)
			}
			if victim == "w-1" {
				b.remove("w-2")
				b.walk("w-2")
				b.removed("w-2")
			}
			b.change(victim, func(m *v1alpha1.TalosMachine) { m.Spec.ForProvider.Address = "192.0.2.222" })
			b.walk(victim)
			b.removed(victim)
		})
	}
}

// TestResetWorkerRemovalCompletesOnEvenCount has the number of control planes become even while a worker that was sent its reset is
// away, without the lock: there is only forward, so it is not parked.
func TestResetWorkerRemovalCompletesOnEvenCount(t *testing.T) {
	b := newBench(t, 3, four[:3], []string{"w-1"})
	b.remove("w-1")
	b.passUntil("w-1", func() bool { return count(b.sent(), "Reset") > 0 })
	b.Machine("w-1").Unreachable = true
	b.pass("w-1")
	b.pass("w-1")
	b.declare(b.Join("cp-4", true), v1alpha1.RoleControlPlane)
	b.Machine("w-1").Unreachable = false
	b.walk("w-1")
	b.removed("w-1")
}
