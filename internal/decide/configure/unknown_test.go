package configure

import (
	"testing"

	"github.com/cockroachdb/datadriven"

	"github.com/maesh/provider-ichor/internal/decide/etcd"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/test/fixture"
)

type input = fixture.Input[Config]

// TestUnknown checks that an unknown fact never allows a step and never counts as success.
func TestUnknown(t *testing.T) {
	fixture.UnknownProperty[Config]{
		Args: func(_ *testing.T, d *datadriven.TestData, _ facts.Cluster) []Config { return []Config{configs[d.Cmd]} },
		Decisions: map[string]func(input) fixture.Result{
			"Next":       func(in input) fixture.Result { return fixture.Decided(Next(in.Cluster, in.Target, in.Args)) },
			"CheckOrder": func(in input) fixture.Result { return fixture.Decided(CheckOrder(in.Cluster, in.Target, in.Args)) },
			"Verdict":    func(in input) fixture.Result { return fixture.AllowedIf(Verdict(in.Args) == InSync) },
		},
		Exceptions: unknownExceptions,
	}.Check(t)
}

var unknownExceptions = []fixture.Exception[Config]{
	{
		Reason:    "CheckOrder is only a precheck. If it has no objection, Next decides.",
		Decisions: []string{"CheckOrder"},
		Facts:     []string{"Config.Active", "Config.Persistent", "Config.NeedsReboot", "Machine.Live"},
		From:      []string{"wait"},
		To:        []string{"allow"},
	},
	{
		Reason: "For some documents it is never known whether Talos needs a reboot. They are applied with a reboot, which works in both " +
			"cases.",
		Decisions: []string{"Next"},
		Facts:     []string{"Config.NeedsReboot"},
		To:        []string{"act"},
		When: func(in input, _ facts.Machine) bool {
			withReboot := in.Args
			withReboot.NeedsReboot = facts.Of(true)
			return fixture.Decided(Next(in.Cluster, in.Target, in.Args)) == fixture.Decided(Next(in.Cluster, in.Target, withReboot))
		},
	},
	{
		Reason: "etcd must stay operable while a minority is down. A member that is not known to be healthy cannot contradict the " +
			"healthy voters.",
		Decisions: []string{"Next"},
		Facts:     []string{fixture.EtcdStatus},
		From:      []string{"refuse UnknownMembers", "wait WaitingForMachine"},
		To:        []string{"act", "done"},
		When: func(in input, owner facts.Machine) bool {
			return fixture.HasHealthyVoter(in, owner) && etcd.Find(in.Cluster, in.Machine()).State != etcd.Unknown
		},
	},
	{
		Reason:    "An unreachable machine does not block the rollout unless it has received the change. The guards still check etcd.",
		Decisions: []string{"Next"},
		Facts:     []string{"other Machine.Live", "other Machine.Node"},
		From:      []string{"wait WaitingForTurn"},
		To:        []string{"act"},
		When: func(_ input, owner facts.Machine) bool {
			return !owner.Config.Unverified
		},
	},
	{
		Reason:    "With an unknown Node, every DaemonSet must be ready after the change, so the baseline omits none.",
		Decisions: []string{"Next"},
		Facts:     []string{"target Machine.Node"},
		From:      []string{"wait WaitingForMachine"},
		To:        []string{"act Try", "act Stage"},
		When: func(in input, _ facts.Machine) bool {
			a, _ := Next(in.Cluster, in.Target, in.Args).(step.Act)
			return a.WorkedBefore == facts.AllNames
		},
	},
	{
		Reason: "If the target's Node is unknown too, the Kubernetes API is down and the change may be the repair. The cordon and the " +
			"reboot still wait.",
		Decisions: []string{"Next"},
		Facts:     []string{"Machine.Node"},
		From:      []string{"refuse OtherMachineCordoned"},
		To:        []string{"act Try", "act Stage", "act InstallTalos", "act Snapshot", "act RecordKeys", "act RecordEnrollment"},
		When: func(in input, _ facts.Machine) bool {
			return !in.Machine().Node.IsKnown()
		},
	},
	{
		Reason: "A snapshot changes no machine. It is skipped only if etcd is known to fail or the Node is known to be cordoned " +
			"already.",
		Decisions: []string{"Next"},
		Facts:     []string{"target " + fixture.EtcdStatus, "target Machine.Node", "target Live.EtcdService"},
		To:        []string{"act Snapshot"},
	},
	{
		Reason: "The only control plane has a failed etcd, so there is no Kubernetes API to drain it with. The user has accepted the " +
			"downtime.",
		Decisions: []string{"Next"},
		Facts:     []string{"target Machine.Node"},
		From:      []string{"act"},
		To:        []string{"act Reboot"},
		When: func(in input, owner facts.Machine) bool {
			return in.Cluster.Rollout.AcceptDowntime && in.Cluster.ApprovedControlPlanes() == 1 && etcd.IsUnhealthy(in.Cluster, owner)
		},
	},
	{
		Reason: "A machine that is not verified within the timeout after an upgrade may need the pending change, which is applied in " +
			"try mode.",
		Decisions: []string{"Next"},
		Facts:     []string{"target " + fixture.EtcdStatus, "target Machine.Node", "target Live.TalosVersion", "target Machine.Target"},
		From:      []string{"act Confirm"},
		To:        []string{"act Try"},
		When: func(in input, _ facts.Machine) bool {
			return in.Args.Timer == Overdue && in.Args.Last.Talos != ""
		},
	},
}
