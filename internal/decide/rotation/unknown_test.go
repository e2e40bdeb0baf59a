package rotation

import (
	"testing"

	"github.com/cockroachdb/datadriven"

	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/test/fixture"
)

type input = fixture.Input[Rotation]

// TestUnknown checks that an unknown fact never allows a step and never counts as success.
func TestUnknown(t *testing.T) {
	fixture.UnknownProperty[Rotation]{
		Args: func(_ *testing.T, _ *datadriven.TestData, f facts.Cluster) []Rotation {
			var all []Rotation
			for _, phase := range []string{"", "Accept", "Swap", "Drop"} {
				for _, disk := range []string{"", phase} {
					progress := map[facts.MachineID]Progress{}
					for _, m := range f.Machines {
						progress[m.ID] = Progress{Running: facts.Of(phase), Disk: facts.Of(disk)}
					}
					all = append(all, Rotation{Of: "Talos", Phase: phase, Progress: progress},
						Rotation{Of: "Kubernetes", Phase: phase, Progress: progress, Pods: Pods{HasNewCA: facts.Of(disk == "")}})
				}
				all = append(all, Rotation{Of: "Kubernetes", Phase: phase})
			}
			return all
		},
		Decisions: map[string]func(input) fixture.Result{
			"Next": func(in input) fixture.Result { return fixture.Decided(Next(in.Cluster, in.Args)) },
			"Validate": func(in input) fixture.Result {
				return fixture.Decided(step.Refuse{Refusal: Validate(in.Cluster, in.Args, nil)})
			},
		},
		Exceptions: unknownExceptions,
	}.Check(t)
}

var unknownExceptions = []fixture.Exception[Rotation]{}
