package guard_test

import (
	"fmt"
	"testing"

	"github.com/cockroachdb/datadriven"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/internal/decide/deleteguard"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/guard"
	"github.com/maesh/provider-ichor/internal/test/fixture"
)

var checks = map[string]func(facts.Cluster, facts.MachineID) *guard.Refusal{
	"identity":   guard.Identity,
	"admission":  deleteguard.CheckAdmission,
	"etcd":       guard.Leave,
	"removal":    deleteguard.CheckRemoval,
	"reboot":     guard.Reboot,
	"change":     guard.Change,
	"defragment": guard.Defragment,
	"teardown":   guard.Teardown,
	"cordons":    guard.Cordons,
}

// TestScenarios asks guards about clusters. Run it with -rewrite to write down what they say now, and commit that only if you
// understand what changed and want it.
func TestScenarios(t *testing.T) {
	fixture.Stories(t, func(t *testing.T, d *datadriven.TestData, f facts.Cluster, target facts.MachineID) string {
		r := checks[d.Cmd](f, target)
		if r == nil {
			return "may go\n"
		}
		return fmt.Sprintf("%s\n  %s\n", r.Reason, r.Error())
	})
}

// TestGuardOrder asks about a cluster in which everything is wrong, and rights one wrong after the other: the order of a chain
// decides which reason is shown, and here is that order.
func TestGuardOrder(t *testing.T) {
	cases := map[string]struct {
		reason string
		check  func(facts.Cluster, facts.MachineID) *guard.Refusal
		steps  []struct {
			want reasons.Reason
			text string
		}
	}{
		"Removal": {
			reason: "Which machine it is, then what objects say, then what etcd says.",
			check:  deleteguard.CheckRemoval,
			steps: []struct {
				want reasons.Reason
				text string
			}{
				{reasons.DuplicateMachine, "prod declared=? alarms=?\ncp-1 voter follows=a2\ncp-2 voter mute term=8\ncp-3 voter uuid=x " +
					"same=y\nmember a9 name=gone\nmember b1 learner"},
				{reasons.IdentityMismatch, "prod declared=? alarms=?\ncp-1 voter follows=a2\ncp-2 voter mute term=8\ncp-3 voter uuid=x\nmember a9 " +
					"name=gone\nmember b1 learner"},
				{reasons.UnknownIdentity, "prod declared=? alarms=?\ncp-1 voter follows=a2\ncp-2 voter mute term=8\ncp-3 voter unpinned\nmember " +
					"a9 name=gone\nmember b1 learner"},
				{reasons.NotAllowed, "prod declared=? alarms=?\ncp-1 voter follows=a2\ncp-2 voter mute term=8\ncp-3 voter\nmember a9 " +
					"name=gone\nmember b1 learner"},
				{reasons.QuorumWouldBreak, "prod declared=? alarms=?\ncp-1 voter follows=a2\ncp-2 voter mute term=8 removed\ncp-3 voter " +
					"allowed\nmember a9 name=gone\nmember b1 learner"},
				{reasons.UnknownCount, "prod declared=? alarms=?\ncp-1 voter follows=a2\ncp-2 voter mute term=8\ncp-3 voter allowed\nmember a9 " +
					"name=gone\nmember b1 learner"},
				{reasons.BelowDeclaredCount, "prod declared=3 alarms=?\ncp-1 voter follows=a2\ncp-2 voter mute term=8\ncp-3 voter allowed\nmember " +
					"a9 name=gone\nmember b1 learner"},
				{reasons.NoLeader, "prod declared=2 alarms=?\ncp-1 voter sick\ncp-2 voter mute sick\ncp-3 voter allowed etcd-down\nmember a9 " +
					"name=gone\nmember b1 learner"},
				{reasons.UnknownMembers, "prod declared=2 alarms=?\ncp-1 voter follows=a2\ncp-2 voter mute term=8\ncp-3 voter allowed\nmember a9 " +
					"name=gone\nmember b1 learner"},
				{reasons.MembersDisagree, "prod declared=2 alarms=?\ncp-1 voter follows=a2\ncp-2 voter term=8\ncp-3 voter allowed\nmember a9 " +
					"name=gone\nmember b1 learner"},
				{reasons.UnknownAlarms, "prod declared=2 alarms=?\ncp-1 voter\ncp-2 voter\ncp-3 voter allowed\nmember a9 name=gone\nmember b1 learner"},
				{reasons.EtcdAlarm, "prod declared=2 alarms=CORRUPT:a1\ncp-1 voter\ncp-2 voter\ncp-3 voter allowed\nmember a9 name=gone\nmember " +
					"b1 learner"},
				{reasons.LearnerPresent, "prod declared=2\ncp-1 voter\ncp-2 voter\ncp-3 voter allowed\nmember a9 name=gone\nmember b1 learner"},
				{reasons.QuorumWouldBreak, "prod declared=2\ncp-1 voter\ncp-2 voter silent\ncp-3 voter allowed\nmember a9 name=gone"},
				{reasons.OtherMemberUnhealthy, "prod declared=4\ncp-1 voter\ncp-2 voter\ncp-3 voter allowed\ncp-4 voter\ncp-5 voter\nmember a9 " +
					"name=gone"},
				{reasons.MemberUnmapped, "prod declared=5\ncp-1 voter\ncp-2 voter\ncp-3 voter allowed sick\ncp-4 voter\ncp-5 voter\ncp-6 " +
					"voter\nmember a9 name=gone"},
				{reasons.BelowDeclaredCount, "prod declared=3\ncp-1 voter\ncp-2 voter\ncp-3 voter allowed\ncp-4 blank"},
				{reasons.OtherMachineCordoned, "prod declared=3\ncp-1 voter\ncp-2 voter node=ours\ncp-3 voter allowed\ncp-4 voter"},
				{"", "prod declared=3\ncp-1 voter\ncp-2 voter\ncp-3 voter allowed\ncp-4 voter"},
			},
		},
		"Reboot": {
			reason: "Nobody asks for permission or counts: it comes back.",
			check:  guard.Reboot,
			steps: []struct {
				want reasons.Reason
				text string
			}{
				{reasons.DuplicateMachine, "prod declared=? alarms=?\ncp-1 voter\ncp-2 voter\ncp-3 voter same=y"},
				{reasons.UnknownAlarms, "prod declared=? alarms=?\ncp-1 voter\ncp-2 voter\ncp-3 voter"},
				{reasons.LearnerPresent, "prod declared=?\ncp-1 voter\ncp-2 voter\ncp-3 learner"},
				{reasons.QuorumWouldBreak, "prod declared=?\ncp-1 voter\ncp-3 voter"},
				{reasons.OtherMemberUnhealthy, "prod declared=?\ncp-1 voter\ncp-2 voter sick\ncp-3 voter\ncp-4 voter\ncp-5 voter"},
				{reasons.OtherMachineCordoned, "prod declared=?\ncp-1 voter node=ours\ncp-2 voter\ncp-3 voter"},
				{"", "prod declared=?\ncp-1 voter\ncp-2 voter\ncp-3 voter"},
			},
		},
	}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			for _, s := range tc.steps {
				f, err := fixture.Parse(s.text)
				if err != nil {
					t.Fatal(err)
				}
				if r := tc.check(f, "id-cp-3"); reasonOf(r) != s.want {
					t.Errorf("\n%s\n%s\nis answered with %q, want %q: %v", tc.reason, s.text, reasonOf(r), s.want, r)
				}
			}
		})
	}
}
