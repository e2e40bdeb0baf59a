package talosmachine

import (
	"bytes"
	"errors"
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/talos"
)

func (b *bench) patchMachine(name, patch string) {
	b.t.Helper()
	b.change(name, func(m *v1alpha1.TalosMachine) {
		if m.Spec.ForProvider.ConfigPatches = nil; patch != "" {
			m.Spec.ForProvider.ConfigPatches = []v1alpha1.ConfigPatch{{Inline: patch}}
		}
	})
}

// leaveUnconfirmed reproduces the state in which the released provider leaves a machine: it runs the desired configuration in try mode, its
// disk is unreadable, and the change is recorded with the given outcome.
func (b *bench) leaveUnconfirmed(name string, outcome v1alpha1.ChangeOutcome) {
	b.t.Helper()
	b.must(b.API(b.Machine(name).Address, false).TryConfig(b.t.Context(), b.rendered(name), 0))
	b.change(name, func(m *v1alpha1.TalosMachine) {
		b.must(m.SetChangeRecord(v1alpha1.ChangeRecord{Change: "earlier", Tried: true, Outcome: outcome, At: metav1.NewTime(b.clock.Now())}))
	})
}

// rollOut reconciles all machines until each reports its configuration as applied. It fails as soon as a machine reports that without
// having the configuration on disk.
func (b *bench) rollOut(names []string) {
	b.t.Helper()
	for range maxPasses {
		applied := 0
		for _, name := range names {
			b.pass(name)
			if b.condition(name, v1alpha1.TypeConfigApplied).Status != corev1.ConditionTrue {
				continue
			}
			if applied++; !bytes.Equal(b.Machine(name).Persistent, b.rendered(name)) {
				b.t.Fatalf("I17: %s reports its configuration as applied, and its disk has another one; sent: %q", name, b.sent())
			}
		}
		if applied == len(names) && b.lockHolder() == nil {
			return
		}
	}
	b.t.Fatalf("the rollout does not finish; sent: %q", b.sent())
}

func TestRolloutSurvivesAPowerCut(t *testing.T) {
	all := append(slices.Clone(four[:3]), "w-1")
	for name, prepare := range map[string]func(b *bench, machine string){
		"BootedFromDisk":       func(*bench, string) {},
		"ReleasedVersionTries": func(b *bench, machine string) { b.leaveUnconfirmed(machine, "") },
		"ReleasedVersionKept":  func(b *bench, machine string) { b.leaveUnconfirmed(machine, v1alpha1.ChangeKept) },
		"ReleasedVersionExpired": func(b *bench, machine string) {
			b.leaveUnconfirmed(machine, v1alpha1.ChangeKept)
			b.Machine(machine).GoBack()
		},
	} {
		t.Run(name, func(t *testing.T) {
			b := newConfigured(t, four[:3], all[3:])
			b.patchAll("17")
			for _, machine := range all {
				prepare(b, machine)
			}
			b.rollOut(all)
			for _, x := range b.Machines {
				x.PowerCycle()
			}
			b.forget()
			b.rollOut(all)
			if got := b.has("17"); !slices.Equal(got, all) || len(b.sent()) > 0 {
				t.Errorf("after the power cut %q have the change, and the provider sent %q", got, b.sent())
			}
		})
	}
}

// TestSpecChangesDuringATry checks that the machine returns to its proven configuration before it receives another one.
func TestSpecChangesDuringATry(t *testing.T) {
	const first, second, reboot = "machine: {sysctls: {vm.swappiness: \"1\"}}", "machine: {sysctls: {vm.swappiness: \"2\"}}", "machine: {env: {A: b}}"
	try := func(b *bench) { b.passUntil("w-1", func() bool { return len(b.has("1")) > 0 }) }
	for name, tc := range map[string]struct {
		try  func(b *bench)
		next string
		// reverts is true if the provider can revert the try. Otherwise it must send nothing until Talos has.
		reverts bool
	}{
		"AnotherTry":      {try: try, next: second, reverts: true},
		"NeedsAReboot":    {try: try, next: reboot, reverts: true},
		"SpecReverted":    {try: try, reverts: true},
		"ReleasedVersion": {try: func(b *bench) { b.leaveUnconfirmed("w-1", "") }, next: second},
		"RunningConfigRejected": {next: second, try: func(b *bench) {
			b.Machine("w-1").Fault = func(op string) (bool, error) {
				if op == "ApplyConfig(3)" {
					return false, &talos.Error{Class: talos.Rejected, Err: errors.New("not valid")}
				}
				return true, nil
			}
			try(b)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			b := newConfigured(t, four[:1], []string{"w-1"})
			x := b.Machine("w-1")
			proven := x.Active
			b.pass("cp-1")
			b.patchMachine("w-1", first)
			tc.try(b)
			b.patchMachine("w-1", tc.next)
			b.pass("w-1")
			if !tc.reverts {
				if b.pass("w-1"); len(b.sent()) > 0 {
					t.Fatalf("sent during a try that cannot be reverted: %q", b.sent())
				}
				x.GoBack()
			}
			if !bytes.Equal(x.Active, proven) || !bytes.Equal(x.Persistent, proven) {
				t.Fatalf("the machine did not return to its proven configuration; sent: %q", b.sent())
			}
			b.rollOut([]string{"w-1"})
		})
	}
}
