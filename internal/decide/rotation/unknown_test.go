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
		Args: func(*testing.T, *datadriven.TestData, facts.Cluster) []Rotation {
			var all []Rotation
			for _, phase := range []string{"", "Accept", "Swap", "Drop"} {
				all = append(all, Rotation{Of: "Talos", Phase: phase}, Rotation{Of: "Kubernetes", Phase: phase})
			}
			return all
		},
		Decisions: map[string]func(input) fixture.Result{
			"Next": func(in input) fixture.Result { return fixture.Decided(Next(in.Cluster, in.Args)) },
			"Judge": func(in input) fixture.Result {
				return fixture.Decided(step.Refuse{Refusal: Judge(in.Cluster, in.Args, nil)})
			},
		},
		Exceptions: unknownExceptions,
	}.Check(t)
}

var unknownExceptions = []fixture.Exception[Rotation]{}
