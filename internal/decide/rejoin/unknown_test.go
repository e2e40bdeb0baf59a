package rejoin

import (
	"testing"

	"github.com/maesh/provider-ichor/internal/decide/etcd"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/test/fixture"
)

type input = fixture.Input[struct{}]

func isAct(d step.Decision) bool { _, ok := d.(step.Act); return ok }

// TestUnknown checks that an unknown fact never allows a step and never counts as success.
func TestUnknown(t *testing.T) {
	fixture.UnknownProperty[struct{}]{
		Decisions: map[string]func(input) fixture.Result{
			"Next":          func(in input) fixture.Result { return fixture.Decided(Next(in.Cluster, in.Target)) },
			"Correct":       func(in input) fixture.Result { return fixture.AllowedIf(isAct(Correct(in.Cluster, in.Target))) },
			"CheckVolumes":  func(in input) fixture.Result { return fixture.AllowedIf(CheckVolumes(in.Cluster, in.Machine()) == nil) },
			"AwaitsRestore": func(in input) fixture.Result { return fixture.AllowedIf(AwaitsRestore(in.Cluster, in.Machine())) },
		},
		Exceptions: unknownExceptions,
	}.Check(t)
}

var unknownExceptions = []fixture.Exception[struct{}]{
	{
		Reason: "etcd must stay operable while a minority is down. A member that is not known to be healthy cannot contradict the " +
			"healthy voters.",
		Decisions: []string{"Next"},
		Facts:     []string{"other " + fixture.EtcdStatus},
		From:      []string{"refuse MembersDisagree", "refuse UnknownMembers"},
		To:        []string{"act"},
		When:      fixture.HasHealthyVoter[struct{}],
	},
	{
		Reason: "The machine has no record of membership and no etcd member, and the Kubernetes API may need it to start. Only a " +
			"leftover Node could show that it was a member.",
		Decisions: []string{"Next"},
		Facts:     []string{"target Machine.Node"},
		From:      []string{"wait DiskLost"},
		To:        []string{"act Install"},
		When: func(in input, owner facts.Machine) bool {
			return owner.Joined == "" && (owner.Role == facts.ControlPlane || !etcd.HasStarted(in.Cluster))
		},
	},
	{
		Reason: "If the target's Node is unknown too, the Kubernetes API is down and may need this machine. The etcd guards still " +
			"apply.",
		Decisions: []string{"Next"},
		Facts:     []string{"Machine.Node"},
		From:      []string{"refuse OtherMachineCordoned"},
		To:        []string{"act RemoveLostMember"},
		When: func(in input, _ facts.Machine) bool {
			return !in.Machine().Node.IsKnown()
		},
	},
}
