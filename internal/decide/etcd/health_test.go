package etcd_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/maesh/provider-ichor/internal/decide/etcd"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/test/fixture"
)

// tell the health of etcd as stories have it.
func tell(h etcd.Health) string {
	verdicts := map[etcd.Verdict]string{
		etcd.NotBootstrapped: "not begun",
		etcd.MembersUnknown:  "untold",
		etcd.QuorumLost:      "quorum lost",
		etcd.Degraded:        "degraded",
		etcd.AllHealthy:      "well",
	}
	out := fmt.Sprintf("%s: %d of %d voters serve, leader %x of term %d\n", verdicts[h.Verdict], h.Serving, h.Voters, uint64(h.Leader), h.Term)
	for _, c := range h.Members {
		words := []string{fmt.Sprintf("%x", uint64(c.ID))}
		switch serves, known := c.Healthy.Get(); {
		case !known:
			words = append(words, "silent")
		case !serves:
			words = append(words, "sick")
		}
		if c.Machine != "" {
			words = append(words, "runs on "+c.Machine)
		}
		if c.Learner {
			words = append(words, "learner")
		}
		if c.Unstarted {
			words = append(words, "unstarted")
		}
		if c.AddedFor != "" {
			words = append(words, "added for "+c.AddedFor)
		}
		out += "  " + strings.Join(append(words, c.Alarms...), ", ") + "\n"
	}
	return out
}

func TestHealthOfOneMachine(t *testing.T) {
	f, err := fixture.Parse("prod\ncp-1 voter sees=a1,a2\ncp-2 voter silent\ncp-3 voter sick\ncp-4 blank")
	if err != nil {
		t.Fatal(err)
	}
	cases := map[string]struct {
		reason  string
		machine int
		want    facts.MemberID
	}{
		"Listed":  {reason: "Its own member is listed.", machine: 0, want: 0xa1},
		"Silent":  {reason: "What a machine was last seen to be says nothing of what it is.", machine: 1},
		"Removed": {reason: "Its etcd runs, and those that serve do not list it.", machine: 2},
		"Blank":   {reason: "A blank machine runs no member.", machine: 3},
	}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			c, ok := etcd.HealthOf(f).MemberOf(f.Machines[tc.machine])
			if diff := cmp.Diff(tc.want, c.ID); diff != "" || ok != (tc.want != 0) {
				t.Errorf("\n%s\nOf(%s): listed %t, -want, +got:\n%s", tc.reason, f.Machines[tc.machine].Name, ok, diff)
			}
		})
	}
}
