package service

import (
	"fmt"
	"testing"

	"github.com/cockroachdb/datadriven"

	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/test/fixture"
)

func TestScenarios(t *testing.T) {
	fixture.Stories(t, func(t *testing.T, d *datadriven.TestData, f facts.Cluster, target facts.MachineID) string {
		if m, _ := f.Machine(target); d.Cmd == "return" {
			return fmt.Sprintln(MayReturn(m))
		}
		next := Next(f, target)
		if act, ok := next.(step.Act); ok {
			return fmt.Sprintf("act %s\n  %s\n", act.Step, act.Message)
		}
		return fixture.Outcome(t, next)
	})
}

// TestUnknown checks that an unknown fact never allows a step and never counts as success.
func TestUnknown(t *testing.T) {
	type input = fixture.Input[struct{}]
	fixture.UnknownProperty[struct{}]{
		Decisions: map[string]func(input) fixture.Result{
			"Next":      func(in input) fixture.Result { return fixture.Decided(Next(in.Cluster, in.Target)) },
			"IsOut":     func(in input) fixture.Result { return fixture.AllowedIf(IsOut(in.Machine())) },
			"MayReturn": func(in input) fixture.Result { return fixture.AllowedIf(MayReturn(in.Machine())) },
		},
		Exceptions: []fixture.Exception[struct{}]{
			{
				Reason:    "A failed member does not respond, and it must be possible to repair it. Quorum is checked without the target.",
				Decisions: []string{"Next"},
				Facts:     []string{"target " + fixture.EtcdStatus},
				From:      []string{"refuse OtherMemberUnhealthy"},
				To:        []string{"act"},
				When:      fixture.HasHealthyVoter[struct{}],
			},
			{
				Reason:    "A machine that neither Talos nor Kubernetes can reach counts as off already, so no guard can protect its vote.",
				Decisions: []string{"Next", "IsOut"},
				Facts:     []string{"target Machine.Live"},
				From:      []string{"refuse"},
				To:        []string{"act TakeOut", "done", "allow"},
				When: func(in input, _ facts.Machine) bool {
					node, known := in.Machine().Node.Get()
					return known && !node.HasKubelet()
				},
			},
			{
				Reason:    "An unreachable machine has no identity to check. The steps change only its Node, which is found by its UUID.",
				Decisions: []string{"Next"},
				Facts:     []string{"target Machine.Live"},
				From:      []string{"refuse IdentityMismatch"},
				To:        []string{"act"},
			},
		},
	}.Check(t)
}
