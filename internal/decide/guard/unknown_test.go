package guard_test

import (
	"testing"

	"github.com/maesh/provider-ichor/internal/decide/deleteguard"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/guard"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/test/fixture"
)

type input = fixture.Input[struct{}]

// TestUnknown checks that an unknown fact never allows a step and never counts as success.
func TestUnknown(t *testing.T) {
	fixture.UnknownProperty[struct{}]{
		Decisions: map[string]func(input) fixture.Result{
			"Policy": func(in input) fixture.Result {
				return fixture.Decided(step.Refuse{Refusal: guard.Policy(in.Machine(), facts.Update)})
			},
			"Recovery": func(in input) fixture.Result {
				return fixture.Decided(step.Refuse{Refusal: guard.Recovery(in.Cluster)})
			},
			"Peer": func(in input) fixture.Result {
				return fixture.Decided(step.Refuse{Refusal: guard.Peer(in.Cluster, in.Target)})
			},
			"OutOfService": func(in input) fixture.Result {
				return fixture.Decided(step.Refuse{Refusal: guard.OutOfService(in.Machine())})
			},
			"Identity":       guarded(guard.Identity),
			"Leave":          guarded(guard.Leave),
			"Reboot":         guarded(guard.Reboot),
			"Defragment":     guarded(guard.Defragment),
			"Change":         guarded(guard.Change),
			"Teardown":       guarded(guard.Teardown),
			"Cordons":        guarded(guard.Cordons),
			"ProviderNode":   guarded(guard.ProviderNode),
			"Rejoin":         guarded(guard.Rejoin),
			"UnknownMachine": guarded(guard.UnknownMachine),
			"CheckAdmission": guarded(deleteguard.CheckAdmission),
			"CheckObjects":   guarded(deleteguard.CheckObjects),
			"CheckRemoval":   guarded(deleteguard.CheckRemoval),
			"UnknownCount": func(in input) fixture.Result {
				return fixture.Decided(step.Refuse{Refusal: guard.UnknownCount(in.Cluster, in.Machine())})
			},
			"HasNoVote": func(in input) fixture.Result { return fixture.AllowedIf(guard.HasNoVote(in.Cluster, in.Machine())) },
		},
		Exceptions: unknownExceptions,
	}.Check(t)
}

var unknownExceptions = []fixture.Exception[struct{}]{
	{
		Reason:    "No API server serves the provider, and the change or the reboot may be the repair.",
		Decisions: []string{"Change", "Reboot"},
		Facts:     []string{"target Machine.Node"},
		From:      []string{"refuse WaitingForAPIServer"},
		To:        []string{"allow"},
	},
	{
		Reason: "etcd must stay operable while a minority is down. A member that is not known to be healthy cannot contradict the " +
			"healthy voters.",
		Decisions: []string{"Change", "CheckRemoval", "Defragment", "Leave", "Reboot", "Rejoin", "Teardown"},
		Facts:     []string{fixture.EtcdStatus},
		From:      []string{"refuse MembersDisagree", "refuse UnknownMembers", "refuse MemberUnmapped"},
		To:        []string{"allow"},
		When:      fixture.HasHealthyVoter[struct{}],
	},
	{
		Reason:    "The healthy voters show that the target has no vote, so the control plane counts do not apply to it.",
		Decisions: []string{"HasNoVote", "CheckObjects", "CheckRemoval"},
		Facts:     []string{fixture.EtcdStatus},
		From:      []string{"refuse"},
		To:        []string{"allow"},
		When: func(in input, owner facts.Machine) bool {
			return guard.HasNoVote(in.Cluster, in.Machine()) && fixture.HasHealthyVoter(in, owner)
		},
	},
	{
		Reason: "A failed member does not respond, and it must be possible to remove or repair it. Quorum is checked without the " +
			"target.",
		Decisions: []string{"Change", "CheckRemoval", "Defragment", "Leave", "Reboot"},
		Facts:     []string{"target " + fixture.EtcdStatus},
		From:      []string{"refuse BelowDeclaredCount", "refuse UnknownCount", "refuse OtherMemberUnhealthy"},
		To:        []string{"allow"},
		When:      fixture.HasHealthyVoter[struct{}],
	},
	{
		Reason: "An unreachable machine has no identity to check. Callers wait for it, and every call to a machine verifies its UUID " +
			"again.",
		Decisions: []string{"Identity", "Change", "CheckRemoval", "Defragment", "Reboot"},
		Facts:     []string{"target Machine.Live"},
		From:      []string{"refuse IdentityMismatch", "refuse UnknownIdentity"},
		To:        []string{"allow"},
	},
	{
		Reason: "If the target's Node is unknown too, the Kubernetes API is down. No Node can be drained, and a configuration change may be the " +
			"repair.",
		Decisions: []string{"Cordons", "Change", "CheckRemoval", "Reboot", "Rejoin"},
		Facts:     []string{"Machine.Node"},
		From:      []string{"refuse OtherMachineCordoned"},
		To:        []string{"allow"},
		When: func(in input, _ facts.Machine) bool {
			return !in.Machine().Node.IsKnown()
		},
	},
}

func guarded(check func(facts.Cluster, facts.MachineID) *guard.Refusal) func(input) fixture.Result {
	return func(in input) fixture.Result {
		return fixture.Decided(step.Refuse{Refusal: check(in.Cluster, in.Target)})
	}
}
