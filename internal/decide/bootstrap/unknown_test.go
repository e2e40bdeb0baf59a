package bootstrap

import (
	"testing"

	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/test/fixture"
)

type input = fixture.Input[struct{}]

// TestUnknown checks that an unknown fact never allows a step and never counts as success.
func TestUnknown(t *testing.T) {
	fixture.UnknownProperty[struct{}]{
		Decisions: map[string]func(input) fixture.Result{
			"Next": func(in input) fixture.Result { return fixture.Decided(Next(in.Cluster)) },
			"NextRepair": func(in input) fixture.Result {
				if a, isDue := NextRepair(in.Cluster).(step.Act); isDue {
					return fixture.Decided(a)
				}
				return fixture.Decided(step.Wait{}) // No repair is due, which reports no success.
			},
		},
		Exceptions: unknownExceptions,
	}.Check(t)
}

var unknownExceptions = []fixture.Exception[struct{}]{
	{
		Reason: "The desired count is unknown only if the TalosCluster does not exist, so there is nothing to bootstrap and no status " +
			"to report.",
		Decisions: []string{"Next"},
		Facts:     []string{"Cluster.DesiredCount"},
		To:        []string{"done"},
	},
}
