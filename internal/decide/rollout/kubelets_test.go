package rollout

import (
	"strings"
	"testing"

	"github.com/maesh/provider-ichor/internal/decide/facts"
)

// TestKubeletBlocker names the control plane that a person has to look at, and none that has nothing to do with it.
func TestKubeletBlocker(t *testing.T) {
	with := func(c facts.Config) facts.Machine {
		return facts.Machine{
			Name: "cp-2", Role: facts.ControlPlane, Approved: true,
			Config: c,
		}
	}
	kept := with(facts.Config{})
	kept.Record = &facts.Record{KeptOut: true}
	out := with(facts.Config{APIServer: "v1.35.4", Frozen: true})
	out.OutOfService = true
	for _, tc := range []struct {
		reason string
		second facts.Machine
		want   string
	}{
		{"all run it", with(facts.Config{APIServer: "v1.36.1"}), ""},
		{"its turn is still to come", with(facts.Config{APIServer: "v1.35.4"}), "cp-2 runs v1.35.4. Check"},
		{"it is paused", with(facts.Config{APIServer: "v1.35.4", Frozen: true}), "cp-2 is paused"},
		{"it is out of service", out, "cp-2 is out of service"},
		{"it is dead", with(facts.Config{APIServer: "v1.35.4", Unreachable: true}), "cp-2 is unreachable"},
		{"its image has no tag", with(facts.Config{}), "by digest, specify it by tag"},
		{"it is kept out of the cluster", kept, ""},
		{"it has no API server yet", facts.Machine{
			Name: "cp-2", Role: facts.ControlPlane, Approved: true,
			Untouched: true,
		}, ""},
		{"a worker has none", facts.Machine{Name: "w-1", Role: facts.Worker, Approved: true}, ""},
	} {
		first := facts.Machine{
			Name: "cp-1", Role: facts.ControlPlane, Approved: true,
			Config: facts.Config{APIServer: "v1.36.1"},
		}
		got := KubeletBlocker(facts.Cluster{Machines: []facts.Machine{first, tc.second}}, "v1.36.1")
		if !strings.Contains(got, tc.want) || (got == "") != (tc.want == "") {
			t.Errorf("%s: %q, want %q", tc.reason, got, tc.want)
		}
	}
}
