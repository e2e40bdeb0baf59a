package removal

import (
	"testing"

	"github.com/maesh/provider-ichor/internal/decide/etcd"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/guard"
	"github.com/maesh/provider-ichor/internal/test/fixture"
)

type input = fixture.Input[struct{}]

// TestUnknown checks that an unknown fact never allows a step and never counts as success.
func TestUnknown(t *testing.T) {
	fixture.UnknownProperty[struct{}]{
		Decisions: map[string]func(input) fixture.Result{
			"Next": func(in input) fixture.Result { return fixture.Decided(Next(in.Cluster, in.Target)) },
			"CheckWorkloads": func(in input) fixture.Result {
				return fixture.AllowedIf(CheckWorkloads(in.Cluster, in.Machine()) == nil)
			},
			"FirstWait":    func(in input) fixture.Result { return fixture.AllowedIf(FirstWait(in.Cluster, in.Machine()) == nil) },
			"Irreversible": func(in input) fixture.Result { return fixture.AllowedIf(!Irreversible(in.Cluster, in.Target)) },
		},
		Exceptions: unknownExceptions,
	}.Check(t)
}

var unknownExceptions = []fixture.Exception[struct{}]{
	{
		Reason:    "A machine that may hold a virtual IP hands it over first. That restarts only its kubelet.",
		Decisions: []string{"Next"},
		Facts:     []string{"target Machine.Target"},
		From:      []string{"act", "wait Prepared"},
		To:        []string{"act MoveVirtualIP"},
	},
	{
		Reason: "The last member ID of a wiped machine counts as its own unless another machine reports it. The step only records it, " +
			"and the guards run again.",
		Decisions: []string{"Next"},
		Facts:     []string{"other Live.Member", "other Machine.Live"},
		From:      []string{"act Release"},
		To:        []string{"act Record"},
	},
	{
		Reason: "etcd must stay operable while a minority is down. A member that is not known to be healthy cannot contradict the " +
			"healthy voters.",
		Decisions: []string{"Next"},
		Facts:     []string{fixture.EtcdStatus},
		From: []string{
			"refuse MembersDisagree", "refuse UnknownMembers", "refuse MemberUnmapped", "wait WaitingForAbsence", "wait AwaitingOtherMachines",
		},
		To:   []string{"act"},
		When: fixture.HasHealthyVoter[struct{}],
	},
	{
		Reason:    "The healthy voters show that the target has no vote, so the control plane counts do not apply to it.",
		Decisions: []string{"Next"},
		Facts:     []string{fixture.EtcdStatus},
		From:      []string{"refuse BelowDeclaredCount"},
		To:        []string{"act"},
		When: func(in input, _ facts.Machine) bool {
			return guard.HasNoVote(in.Cluster, in.Machine())
		},
	},
	{
		Reason: "A failed member does not respond, and it must be possible to remove it through a peer. Quorum is checked without the " +
			"target.",
		Decisions: []string{"Next"},
		Facts:     []string{"target " + fixture.EtcdStatus},
		From:      []string{"refuse BelowDeclaredCount", "refuse OtherMemberUnhealthy", "act LeaveEtcd", "act MoveLeadership"},
		To:        []string{"act"},
		When:      fixture.HasHealthyVoter[struct{}],
	},
	{
		Reason:    "A teardown deletes the whole cluster, so it must finish without etcd.",
		Decisions: []string{"Next"},
		Facts:     []string{fixture.EtcdStatus},
		From:      []string{"wait", "act"},
		To:        []string{"act"},
		When: func(in input, _ facts.Machine) bool {
			return in.Cluster.Teardown && len(etcd.Healthy(in.Cluster.Etcd.Views)) == 0
		},
	},
	{
		Reason:    "A teardown must finish without the Kubernetes API, and the Nodes are deleted with the cluster.",
		Decisions: []string{"Next"},
		Facts:     []string{"target Machine.Node"},
		From:      []string{"act DeleteNode"},
		To:        []string{"act"},
		When: func(in input, _ facts.Machine) bool {
			return in.Cluster.Teardown
		},
	},
	{
		Reason: "The user has allowed the removal of this machine while it is unreachable, with the RemoveMember policy, " +
			"accept-unwiped-disk or reset.disposable.",
		Decisions: []string{"Next"},
		Facts:     []string{"Machine.Live"},
		To:        []string{"act"},
		When: func(_ input, owner facts.Machine) bool {
			return owner.RemoveUnreachable || owner.AcceptedUnwiped != "" || owner.Disposable
		},
	},
	{
		Reason:    "The provider has never sent a configuration to the machine, so there is nothing to undo.",
		Decisions: []string{"Next"},
		Facts:     []string{"target Machine.Live"},
		To:        []string{"act"},
		When: func(_ input, owner facts.Machine) bool {
			return owner.Untouched
		},
	},
	{
		Reason: "A removal counts as reversible while a healthy member lists the target, because the guards run again before every " +
			"step.",
		Decisions: []string{"Irreversible"},
		Facts:     []string{fixture.EtcdStatus, "View.Members"},
		From:      []string{"refuse"},
		To:        []string{"allow"},
		When: func(in input, _ facts.Machine) bool {
			return etcd.Find(in.Cluster, in.Machine()).State == etcd.Listed
		},
	},
	{
		Reason:    "The healthy voters show that an unreachable machine is not a member, and it was never configured.",
		Decisions: []string{"Next"},
		Facts:     []string{"other " + fixture.EtcdStatus},
		From:      []string{"wait MachineUnreachable"},
		To:        []string{"act Release"},
		When: func(in input, owner facts.Machine) bool {
			return in.Machine().Untouched && fixture.HasHealthyVoter(in, owner)
		},
	},
	{
		Reason: "A machine that runs no pods needs no drain, so its member can be removed while the Kubernetes API is down. The etcd " +
			"guards still apply.",
		Decisions: []string{"Next"},
		Facts:     []string{"Machine.Node"},
		From:      []string{"refuse OtherMachineCordoned"},
		To:        []string{"act"},
		When: func(in input, _ facts.Machine) bool {
			live, _ := in.Machine().Live.Get()
			return !in.Machine().Node.IsKnown() && (live.Mode == facts.Maintenance || in.Machine().Untouched)
		},
	},
	{
		Reason:    "The step only records a member ID that other voters list. The guards then refuse until every member list is known.",
		Decisions: []string{"Next"},
		Facts:     []string{"other View.Members"},
		From:      []string{"wait WaitingForAbsence"},
		To:        []string{"act Record"},
		When: func(in input, _ facts.Machine) bool {
			return in.Cluster.Teardown && etcd.Find(in.Cluster, in.Machine()).State == etcd.Listed
		},
	},
}
