package deleteguard

import (
	"strings"
	"testing"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/guard"
)

func reasonOf(r *guard.Refusal) reasons.Reason {
	if r == nil {
		return ""
	}
	return r.Reason
}

func TestCheckDelete(t *testing.T) {
	if r := CheckDelete("TalosCluster", "prod", true); r != nil {
		t.Errorf("a delete that a person allowed is refused: %v", r)
	}
	r := CheckDelete("TalosCluster", "prod", false)
	if reasonOf(r) != reasons.NotAllowed {
		t.Fatalf("a delete that nobody allowed: %v", r)
	}
	for _, want := range []string{`TalosCluster "prod"`, `ichor.maesh.dev/allow-delete: "true"`, "managementPolicies"} {
		if !strings.Contains(r.Error(), want) {
			t.Errorf("%q does not say %q", r.Error(), want)
		}
	}
}

// TestCheckControlPlaneQuorum is the table of the decision record, and what lies around it.
func TestCheckControlPlaneQuorum(t *testing.T) {
	cases := []struct {
		current int
		want    reasons.Reason
		numbers []string
	}{
		{current: -1, want: reasons.LastControlPlane},
		{current: 0, want: reasons.LastControlPlane},
		{current: 1, want: reasons.LastControlPlane, numbers: []string{"1 is approved"}},
		{current: 2, want: reasons.QuorumWouldBreak, numbers: []string{
			"2 control planes are approved", "1 would remain", "quorum for 2 members is 2",
		}},
		{current: 3}, {current: 4}, {current: 5}, {current: 6}, {current: 7},
	}
	for _, tc := range cases {
		r := CheckControlPlaneQuorum(tc.current)
		if got := reasonOf(r); got != tc.want {
			t.Errorf("one of %d: %q, want %q", tc.current, got, tc.want)
		}
		for _, n := range tc.numbers {
			if !strings.Contains(r.Error(), n) {
				t.Errorf("one of %d: %q does not say %q", tc.current, r.Error(), n)
			}
		}
	}
}

func TestCheckControlPlaneCount(t *testing.T) {
	for declared := 1; declared <= 5; declared += 2 {
		for current := range 8 {
			want := reasons.Reason("")
			if current <= declared {
				want = reasons.BelowDeclaredCount
			}
			if got := reasonOf(CheckControlPlaneCount(current, declared)); got != want {
				t.Errorf("one of %d with %d declared: %q, want %q", current, declared, got, want)
			}
		}
	}
}

// TestDeleteOneOfTwoControlPlanes is where objects alone cannot tell: of two control planes one may go only if no more than one is declared, and then
// etcd decides. The table of the decision record stands for whoever asks without that knowledge.
func TestDeleteOneOfTwoControlPlanes(t *testing.T) {
	cases := []struct {
		reason   string
		declared facts.Known[int]
		want     reasons.Reason
	}{
		{"One is declared: the second is one too many, by mistake or on the way down.", facts.Of(1), ""},
		{"Three are declared: the cluster is on its way up.", facts.Of(3), reasons.QuorumWouldBreak},
		{"Unknown is not one.", facts.Unknown[int]("gone"), reasons.QuorumWouldBreak},
		{"Nor is zero, which nobody can declare.", facts.Of(0), reasons.QuorumWouldBreak},
	}
	for _, tc := range cases {
		f := facts.Cluster{DesiredCount: tc.declared}
		for _, id := range []facts.MachineID{"a", "b"} {
			f.Machines = append(
				f.Machines,
				facts.Machine{ID: id, Role: facts.ControlPlane, Approved: true, AllowDelete: true},
			)
		}
		if got := reasonOf(CheckAdmission(f, "a")); got != tc.want {
			t.Errorf("%s got %q, want %q", tc.reason, got, tc.want)
		}
	}
}

func TestAllowDeleteDoesNotOverrideQuorum(t *testing.T) {
	for _, n := range []int{1, 2} {
		f := facts.Cluster{DesiredCount: facts.Of(2*n - 1)}
		for i := range n {
			f.Machines = append(
				f.Machines,
				facts.Machine{
					ID: facts.MachineID(rune('a' + i)), Role: facts.ControlPlane,
					Approved: true, AllowDelete: true,
				},
			)
		}
		allowed := reasonOf(CheckAdmission(f, "a"))
		f.Machines[0].AllowDelete = false
		if got := reasonOf(CheckAdmission(f, "a")); got != reasons.NotAllowed {
			t.Errorf("%d control planes, not allowed: %q", n, got)
		}
		if allowed != reasons.LastControlPlane && allowed != reasons.QuorumWouldBreak {
			t.Errorf("%d control planes: with the annotation the answer is %q, and not the one about quorum", n, allowed)
		}
	}
}

func TestCheckDeleteCluster(t *testing.T) {
	for name, tc := range map[string]struct {
		allowed, isSelfManaged bool
		want                   reasons.Reason
	}{
		"Allowed":     {allowed: true},
		"NotAllowed":  {want: reasons.NotAllowed},
		"SelfManaged": {allowed: true, isSelfManaged: true, want: reasons.SelfManaged},
	} {
		var got reasons.Reason
		if r := CheckDeleteCluster("prod", tc.allowed, tc.isSelfManaged); r != nil {
			got = r.Reason
		}
		if got != tc.want {
			t.Errorf("%s: got the reason %q, want %q", name, got, tc.want)
		}
	}
}
