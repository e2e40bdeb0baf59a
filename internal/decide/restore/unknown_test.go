package restore

import (
	"errors"
	"slices"
	"testing"

	"github.com/cockroachdb/datadriven"

	"github.com/maesh/provider-ichor/internal/decide/etcd"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/test/fixture"
)

type input = fixture.Input[Restore]

// TestUnknown checks that an unknown fact never allows a step and never counts as success.
func TestUnknown(t *testing.T) {
	fixture.UnknownProperty[Restore]{
		Args: func(_ *testing.T, d *datadriven.TestData, _ facts.Cluster) []Restore { return []Restore{read(d)} },
		Decisions: map[string]func(input) fixture.Result{
			"Next":     func(in input) fixture.Result { return fixture.Decided(Next(in.Cluster, in.Args)) },
			"NextLost": func(in input) fixture.Result { return fixture.Decided(nextLostOrWait(in.Cluster)) },
			"CheckObstacle": func(in input) fixture.Result {
				in.Args.Obstacle = Unusable(errors.New("no key"))
				return fixture.Decided(step.Refuse{Refusal: CheckObstacle(in.Cluster, in.Args)})
			},
			"Validate": func(in input) fixture.Result {
				return fixture.Decided(step.Refuse{Refusal: Validate(in.Cluster, in.Args)})
			},
		},
		Exceptions: unknownExceptions,
	}.Check(t)
}

var unknownExceptions = []fixture.Exception[Restore]{
	{
		Reason:    "The user has listed the machine in spec.restore.lost, which applies only while it is unreachable.",
		Decisions: []string{"Next", "Validate"},
		Facts:     []string{"Machine.Live"},
		To:        []string{"act", "allow"},
		When: func(in input, owner facts.Machine) bool {
			return slices.Contains(in.Args.Lost, owner.ID)
		},
	},
	{
		Reason: "An etcd member without quorum may not respond, so a restore must be able to start when no member is known to be " +
			"healthy. It waits two minutes first if etcd may recover.",
		Decisions: []string{"Validate"},
		Facts:     []string{fixture.EtcdStatus},
		From:      []string{"refuse EtcdServes"},
		To:        []string{"allow"},
		When: func(in input, _ facts.Machine) bool {
			return len(etcd.Healthy(etcd.Voters(in.Cluster, ""))) == 0
		},
	},
	{
		Reason: "Once the wipes have started, the boot ID of another machine is recorded while one machine reboots. That changes no " +
			"machine, and each wipe still requires a copy of its own machine's data.",
		Decisions: []string{"Next"},
		Facts:     []string{"Machine.Live", "Live.BootID"},
		From:      []string{"wait RestoringEtcd", "wait SavingEtcdData", "refuse EtcdServes"},
		To:        []string{"act Note"},
		When: func(in input, owner facts.Machine) bool {
			return in.Args.Wiped[owner.ID] != ""
		},
	},
	{
		Reason:    "A cancelled restore may end when the new etcd is not known to serve. The operation is reported as cancelled.",
		Decisions: []string{"Next"},
		Facts:     []string{fixture.EtcdStatus},
		From:      []string{"wait RestoringEtcd"},
		To:        []string{"done"},
		When: func(in input, _ facts.Machine) bool {
			return in.Args.Stopped
		},
	},
}

// nextLostOrWait returns a wait instead of Done, because Done from NextLost means only that no machine is wiped now.
func nextLostOrWait(f facts.Cluster) step.Decision {
	if a, ok := NextLost(f).(step.Act); ok {
		return a
	}
	return step.Wait{}
}
