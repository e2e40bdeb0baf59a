package operation

import (
	"slices"
	"testing"

	"github.com/cockroachdb/datadriven"

	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/test/fixture"
)

type input = fixture.Input[Operation]

// TestUnknown checks that an unknown fact never allows a step and never counts as success.
func TestUnknown(t *testing.T) {
	fixture.UnknownProperty[Operation]{
		Args: func(t *testing.T, d *datadriven.TestData, f facts.Cluster) []Operation {
			t.Helper()
			o, _ := read(t, d, f)
			stopped := o
			stopped.Stopped = true
			return []Operation{o, stopped}
		},
		Decisions: map[string]func(input) fixture.Result{
			"NextStep": func(in input) fixture.Result {
				result := fixture.Decided(NextStep(in.Cluster, in.Target, in.Args))
				switch {
				case result != "done":
					return result
				case !IsMachineDone(in.Cluster, in.Target, in.Args):
					return "done skipped"
				case Failure(in.Cluster, in.Target, in.Args) != "":
					return "done failed"
				}
				return "done succeeded"
			},
			"Validate": func(in input) fixture.Result {
				return fixture.Decided(step.Refuse{Refusal: Validate(in.Cluster, in.Args, nil)})
			},
			"CheckObjects": func(in input) fixture.Result {
				return fixture.Decided(step.Refuse{Refusal: CheckObjects(in.Cluster, in.Args, nil)})
			},
			"BlocksRemoval": func(in input) fixture.Result {
				return fixture.Decided(step.Refuse{Refusal: BlocksRemoval(in.Cluster, in.Machine(), []facts.Operation{{Name: "weekly"}})})
			},
			"Reinstall": func(in input) fixture.Result {
				state, _ := Reinstall(in.Cluster, in.Machine(), true, true)
				return fixture.AllowedIf(state == Rejoined)
			},
			"SnapshotSource": func(in input) fixture.Result {
				_, refusal := SnapshotSource(in.Cluster)
				return fixture.Decided(step.Refuse{Refusal: refusal})
			},
		},
		Exceptions: unknownExceptions,
	}.Check(t)
}

var unknownExceptions = []fixture.Exception[Operation]{
	{
		Reason: "etcd must stay operable while a minority is down. A member that is not known to be healthy cannot contradict the " +
			"healthy voters.",
		Decisions: []string{"Validate", "NextStep"},
		Facts:     []string{fixture.EtcdStatus},
		From:      []string{"refuse UnknownMembers", "refuse MembersDisagree"},
		To:        []string{"allow", "act"},
		When:      fixture.HasHealthyVoter[Operation],
	},
	{
		Reason: "Without a record of the lost members, an old etcd cluster is indistinguishable from the current one while that is down. " +
			"Refusing then would stop the snapshots of every cluster with a failed member.",
		Decisions: []string{"SnapshotSource"},
		Facts:     []string{fixture.EtcdStatus},
		From:      []string{"refuse EtcdSplit"},
		To:        []string{"allow"},
		When:      func(in input, _ facts.Machine) bool { return len(in.Cluster.LostMembers) == 0 },
	},
	{
		Reason: "A machine that is shut down cannot respond. It counts as off when it is unreachable and its Node is NotReady, or when " +
			"it is the only control plane.",
		Decisions: []string{"NextStep"},
		Facts:     []string{"target Machine.Live"},
		To:        []string{"done succeeded"},
		When: func(in input, _ facts.Machine) bool {
			return in.Args.Down == step.Shutdown
		},
	},
	{
		Reason:    "A machine that becomes unreachable before it acknowledges a shutdown may still run, so the operation reports a failure.",
		Decisions: []string{"NextStep"},
		Facts:     []string{"target Machine.Live"},
		To:        []string{"done failed"},
		When: func(in input, _ facts.Machine) bool {
			return in.Args.Down == step.Shutdown && !in.Args.Turns[in.Target].Acknowledged
		},
	},
	{
		Reason:    "A paused or cancelled operation releases a machine that it has not taken down. The machine is not reported as done.",
		Decisions: []string{"NextStep"},
		Facts:     []string{"target Machine.Live", "target Live.BootID"},
		To:        []string{"done skipped"},
		When: func(in input, _ facts.Machine) bool {
			return in.Args.Stopped
		},
	},
	{
		Reason:    "An operation that is ending stops waiting for a machine that is not known to be healthy, and reports a failure.",
		Decisions: []string{"NextStep"},
		Facts:     []string{"target Live.BootID", "target Machine.Node", "target Machine.Target", fixture.EtcdStatus},
		To:        []string{"done failed"},
		When: func(in input, _ facts.Machine) bool {
			return in.Args.Abandoned
		},
	},
	{
		Reason: "The operation does not apply to a cluster that is being torn down, or to the etcd of a worker, so it has no result to " +
			"verify.",
		Decisions: []string{"NextStep"},
		Facts:     []string{"target Machine.Live", "target Live.BootID"},
		From:      []string{"done failed"},
		To:        []string{"done succeeded"},
		When: func(in input, owner facts.Machine) bool {
			return in.Cluster.Teardown || (in.Args.Down == step.Defragment && owner.Role == facts.Worker)
		},
	},
	{
		Reason: "If the machine's own Node is unknown too, the Kubernetes API is down. The operation may start, and then waits before " +
			"the cordon.",
		Decisions: []string{"Validate", "NextStep"},
		Facts:     []string{"Machine.Node"},
		From:      []string{"refuse OtherMachineCordoned"},
		To:        []string{"allow", "act Note"},
		When: func(in input, _ facts.Machine) bool {
			isUnknown := func(id facts.MachineID) bool {
				m, _ := in.Cluster.Machine(id)
				return !m.Node.IsKnown()
			}
			return isUnknown(in.Target) || slices.ContainsFunc(Next(in.Cluster, in.Args), isUnknown)
		},
	},
	{
		Reason:    "An unreachable machine has no identity to check. NextStep waits until the machine responds.",
		Decisions: []string{"Validate"},
		Facts:     []string{"Machine.Live"},
		From:      []string{"refuse IdentityMismatch"},
		To:        []string{"allow"},
	},
}
