package talosmachine

import (
	"strings"
	"testing"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/kube/requeue"
)

// TestResetThatDoesNotStart has Talos answer OK to every reset and refuse it: a person is told so and what to do, and the
// machine is not asked again each second.
func TestResetThatDoesNotStart(t *testing.T) {
	const told = "did not start"
	b := newBench(t, 3, four, nil)
	b.Machine("cp-1").Fault = func(op string) (bool, error) { return op != "Reset", nil }
	b.remove("cp-1")
	b.passUntil("cp-1", func() bool { return count(b.sent(), "Reset") == 1 })
	if c := b.condition("cp-1", v1alpha1.TypeRemoval); strings.Contains(c.Message, told) {
		t.Errorf("the first reset has only just been sent, and it says %q", c.Message)
	}
	result := b.pass("cp-1")
	if c := b.condition(
		"cp-1",
		v1alpha1.TypeRemoval,
	); c.Reason != reasons.Reset || !strings.Contains(c.Message, told) ||
		!strings.Contains(c.Message, "power-cycle") {
		t.Errorf("the second reset did not begin either, and it says %s: %q", c.Reason, c.Message)
	}
	if result.RequeueAfter != requeue.Interval {
		t.Errorf("it is asked again after %s, want %s", result.RequeueAfter, requeue.Interval)
	}
	b.Machine("cp-1").Fault = nil
	b.walk("cp-1")
	b.removed("cp-1")
}

// TestResetThatEndsInAReboot has each reset end in a reboot that wipes nothing. After the second one the machine is left alone, and
// holds nobody up. It goes on by itself once a person has wiped it.
func TestResetThatEndsInAReboot(t *testing.T) {
	b := newBench(t, 3, four, nil)
	x := b.Machine("cp-1")
	x.Fault = func(op string) (bool, error) {
		if op == "Reset" {
			x.Boots++
		}
		return op != "Reset", nil
	}
	b.remove("cp-1")
	b.passUntil("cp-1", func() bool { return count(b.sent(), "Reset") == 1 })
	b.pass("cp-1")
	if c := b.condition(
		"cp-1",
		v1alpha1.TypeRemoval,
	); !strings.Contains(c.Message, "again: it still has its configuration after a reboot") ||
		strings.Contains(c.Message, "did not start") {
		t.Errorf("it has rebooted, and it says %q", c.Message)
	}
	b.passUntil("cp-1", func() bool { return b.removalReason("cp-1") == reasons.KeptOut })
	for range 3 {
		b.pass("cp-1")
	}
	if n := count(b.sent(), "Reset"); n != 2 {
		t.Errorf("it was reset %d times, want 2", n)
	}
	if c := b.condition("cp-1", v1alpha1.TypeRemoval); !strings.Contains(c.Message, "wipe or replace its disk manually") {
		t.Errorf("it is not said what to do: %q", c.Message)
	}
	if l := b.lockHolder(); l != nil {
		t.Errorf("it keeps the lock: %+v", l)
	}
	b.remove("cp-2") // Three others are declared and left: it is refused for that, and not for the lock.
	b.pass("cp-2")
	if r := b.removalReason("cp-2"); r != "BelowDeclaredCount" {
		t.Errorf("the removal of another one is told %q", r)
	}
	x.Fault, x.Stage = nil, "resetting" // By hand.
	b.walk("cp-1")
	b.removed("cp-1")
}
