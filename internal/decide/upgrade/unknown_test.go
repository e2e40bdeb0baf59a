package upgrade

import (
	"testing"

	"github.com/maesh/provider-ichor/internal/decide/rollout"
	"github.com/maesh/provider-ichor/internal/test/fixture"
)

type input = fixture.Input[struct{}]

// TestUnknown checks that an unknown fact never allows a step and never counts as success.
func TestUnknown(t *testing.T) {
	fixture.UnknownProperty[struct{}]{
		Decisions: map[string]func(input) fixture.Result{
			"SyncManifests": func(in input) fixture.Result { return fixture.Decided(SyncManifests(in.Cluster, rollout.Progress{})) },
		},
		Exceptions: unknownExceptions,
	}.Check(t)
}

var unknownExceptions = []fixture.Exception[struct{}]{
	{
		Reason:    "Every control plane has the same manifests after a rollout, so the next reachable one is used.",
		Decisions: []string{"SyncManifests"},
		Facts:     []string{"Machine.Live"},
		From:      []string{"act SyncManifests"},
		To:        []string{"act SyncManifests"},
	},
}
