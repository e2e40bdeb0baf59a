package etcd_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"

	"github.com/maesh/provider-ichor/internal/decide/etcd"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/test/fixture"
)

// TestScenarios asks what etcd says of machines. Run it with -rewrite to write down what is found now, and commit that only if
// you understand what changed and want it.
func TestScenarios(t *testing.T) {
	states := map[etcd.State]string{etcd.Listed: "listed", etcd.Vanishing: "vanishing", etcd.Absent: "absent", etcd.Unknown: "unknown"}
	fixture.Stories(t, func(_ *testing.T, d *datadriven.TestData, f facts.Cluster, target facts.MachineID) string {
		if d.Cmd == "begun" {
			return fmt.Sprintf("begun %t, never begun %t\n", etcd.HasStarted(f), etcd.NeverBootstrapped(f))
		}
		if d.Cmd == "split" {
			h := etcd.HealthOf(f)
			return fmt.Sprintf("split: %t, serves: %t, stale: %q\n", h.Verdict == etcd.Split, h.IsAvailable(), etcd.Stale(f))
		}
		if d.Cmd == "health" {
			return tell(etcd.HealthOf(f))
		}
		m, _ := f.Machine(target)
		found := etcd.Find(f, m)
		out := states[found.State]
		if found.Member.ID != 0 {
			out += fmt.Sprintf(" %x by %s", uint64(found.Member.ID), strings.Join(found.Listers, ", "))
		}
		if found.Why != "" {
			out += ": " + found.Why
		}
		return out + "\n"
	})
}

func TestOwner(t *testing.T) {
	f, err := fixture.Parse("prod\ncp-1 voter\ncp-2 voter silent\ncp-3 last=a1\ncp-4 silent last=a9\ncp-5 silent last=a9\ncp-6 voter " +
		"id=b1\ncp-7 voter id=b1\ncp-8 voter removed")
	if err != nil {
		t.Fatal(err)
	}
	cases := map[string]struct {
		reason    string
		id        facts.MemberID
		want      string
		name      string
		contested bool
	}{
		"SaysSo": {
			reason: "What a machine says to run now counts before what another was last seen to.",
			id:     0xa1,
			want:   "cp-1",
			name:   "cp-1",
		},
		"WasSeen":    {reason: "One that does not answer is what it was last seen to be.", id: 0xa2, want: "cp-2", name: "cp-2"},
		"TwoWere":    {reason: "Two that were seen to be the same are neither.", id: 0xa9, name: "member a9"},
		"TwoSaySo":   {reason: "Two that say to be the same are clones.", id: 0xb1, name: "member b1", contested: true},
		"Nobody":     {reason: "A member may have no machine.", id: 0xff, name: "member ff"},
		"WasRemoved": {reason: "A machine whose removal was completed runs nothing.", id: 0xa8, name: "member a8"},
	}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			m, ok := etcd.Owner(f, tc.id)
			if m.Name != tc.want || ok != (tc.want != "") {
				t.Errorf("\n%s\nOwner(%x) = %q, %t, want %q", tc.reason, uint64(tc.id), m.Name, ok, tc.want)
			}
			if got := etcd.Name(f, tc.id); got != tc.name {
				t.Errorf("\n%s\nName(%x) = %q, want %q", tc.reason, uint64(tc.id), got, tc.name)
			}
			if got := etcd.Contested(f, tc.id); got != tc.contested {
				t.Errorf("\n%s\nContested(%x) = %t, want %t", tc.reason, uint64(tc.id), got, tc.contested)
			}
		})
	}
}

func TestIsListed(t *testing.T) {
	f, err := fixture.Parse("prod\ncp-1 voter sees=a1,a2\ncp-2 voter sick sees=a1,a2,a9?\ncp-3 voter mute")
	if err != nil {
		t.Fatal(err)
	}
	cases := map[string]struct {
		reason string
		id     facts.MemberID
		want   bool
	}{
		"ByAll":    {reason: "Whoever lists it will do.", id: 0xa1, want: true},
		"BySick":   {reason: "A voter that does not serve may be the only one to tell.", id: 0xa9, want: true},
		"ByNobody": {reason: "Who tells no list lists nobody.", id: 0xa3},
	}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			if got := etcd.IsListed(f, tc.id); got != tc.want {
				t.Errorf("\n%s\nIsListed(%x) is %t, want %t", tc.reason, uint64(tc.id), got, tc.want)
			}
		})
	}
}
