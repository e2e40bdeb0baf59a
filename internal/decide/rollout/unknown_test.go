package rollout

import (
	"testing"

	"github.com/cockroachdb/datadriven"

	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/test/fixture"
)

type input = fixture.Input[string]

// TestUnknown checks that an unknown fact never allows a step and never counts as success.
func TestUnknown(t *testing.T) {
	fixture.UnknownProperty[string]{
		Args: func(_ *testing.T, d *datadriven.TestData, _ facts.Cluster) []string { return []string{d.Cmd} },
		Decisions: map[string]func(input) fixture.Result{
			"CheckOrder": func(in input) fixture.Result {
				return fixture.Decided(CheckOrder(step.NewTarget(in.Cluster, in.Machine()), Change{ID: in.Args}))
			},
		},
		Exceptions: unknownExceptions,
	}.Check(t)
}

var unknownExceptions = []fixture.Exception[string]{
	{
		Reason:    "An unreachable machine does not block the rollout unless it has received the change. The guards still check etcd.",
		Decisions: []string{"CheckOrder"},
		Facts:     []string{"other Machine.Live", "other Machine.Node"},
		From:      []string{"wait WaitingForTurn"},
		To:        []string{"allow"},
		When: func(_ input, owner facts.Machine) bool {
			return !owner.Config.Unverified && (!owner.Config.Reverted || owner.Role == facts.ControlPlane)
		},
	},
	{
		Reason:    "The etcd leader goes last only to avoid extra elections. If no healthy member names a leader, the order is by name.",
		Decisions: []string{"CheckOrder"},
		Facts:     []string{fixture.EtcdStatus},
		From:      []string{"wait WaitingForTurn"},
		To:        []string{"allow"},
		When: func(in input, _ facts.Machine) bool {
			return len(findLeaders(in.Cluster)) == 0
		},
	},
}
