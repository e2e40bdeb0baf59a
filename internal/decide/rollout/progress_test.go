package rollout

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/test/fixture"
)

func TestProgress(t *testing.T) {
	oldKubelets := func(f *facts.Cluster) {
		for i := range f.Machines {
			f.Machines[i].Node = facts.Of(facts.Node{Ready: true, KubeletVersion: "v1.35.4"})
		}
	}
	for name, tc := range map[string]struct {
		cluster string
		change  func(*facts.Cluster)
		want    Progress
		settled bool
	}{
		"Complete":               {cluster: "\ncp-1\nw-1 worker frozen pending", want: Progress{Total: 1, Updated: 1}, settled: true},
		"Absent":                 {cluster: "\nw-1 worker pending node=down", want: Progress{Total: 1, Absent: 1, Active: true}, settled: true},
		"UnknownNodeIsNotAbsent": {cluster: "\nw-1 worker pending node=?", want: Progress{Total: 1, Active: true}},
		"EarlierGeneration":      {cluster: "\ncp-1 behind", want: Progress{Total: 1, Active: true}},
		"Changing":               {cluster: "\nholder given", want: Progress{Total: 1, Changing: []string{"holder"}, Active: true}},
		"Failed": {
			cluster: "\ncp-1 reverted",
			want:    Progress{Total: 1, Failed: []string{"cp-1"}, Failure: "cp-1 was unhealthy with the desired configuration (generation 7)"},
		},
		"FailedAndPaused": {
			cluster: "\ncp-1 reverted frozen failed=c1",
			want:    Progress{Total: 1, Failed: []string{"cp-1"}, Failure: "cp-1 was unhealthy with the desired configuration (generation 7)"},
		},
		"OldKubelet": {
			cluster: "\ncp-1 frozen\nw-1 worker",
			change:  oldKubelets,
			want:    Progress{Total: 1, Active: true, Waits: "Kubelets are upgraded"},
		},
		"Paused": {cluster: " paused=audit", want: Progress{Waits: "Paused: audit"}},
		"Closed": {cluster: " closed", want: Progress{Waits: "Outside the rollout windows"}},
		"Unmet":  {cluster: " unmet=x", want: Progress{Waits: "A rollout check is failing"}},
	} {
		f, err := fixture.Parse("prod" + tc.cluster)
		if err != nil {
			t.Fatal(err)
		}
		if tc.change != nil {
			tc.change(&f)
		}
		got := ProgressOf(f, 0, "v1.36.1", "id-holder")
		if tc.want.Waits != "" && strings.HasPrefix(got.Waits, tc.want.Waits) {
			got.Waits = tc.want.Waits
		}
		if diff := cmp.Diff(tc.want, got); diff != "" || got.IsSettled() != tc.settled {
			t.Errorf("%s: settled: %t; -want, +got:\n%s", name, got.IsSettled(), diff)
		}
	}
}
