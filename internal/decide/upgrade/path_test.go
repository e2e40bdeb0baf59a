package upgrade

import (
	"strings"
	"testing"

	"github.com/maesh/provider-ichor/internal/compat"
	"github.com/maesh/provider-ichor/internal/decide/facts"
)

func TestCheckPath(t *testing.T) {
	step := compat.Versions{Talos: "v1.13.9", Kubernetes: "v1.35.4"}
	next := compat.Versions{Talos: "v1.14.1", Kubernetes: "v1.35.4"}
	for name, tc := range map[string]struct {
		change           func(*facts.Machine)
		pending, problem string
	}{
		"Passed":      {change: func(*facts.Machine) {}},
		"NoResult":    {change: func(m *facts.Machine) { m.Config.PathPassed = false }, pending: "w-1"},
		"Unreachable": {change: func(m *facts.Machine) { m.Config = facts.Config{Unreachable: true} }},
		"Problem":     {change: func(m *facts.Machine) { m.Config = facts.Config{PathProblem: "no image"} }, problem: "w-1 cannot follow"},
		"Behind":      {change: func(m *facts.Machine) { m.LastVersion = "v1.12.11" }, problem: "w-1 has not completed the current step"},
		"Pinned":      {change: func(m *facts.Machine) { m.PinnedTalos = "v1.13.9" }},
		"Ahead":       {change: func(m *facts.Machine) { m.LastVersion = "v1.14.2" }, problem: "Talos v1.14.2 is already running"},
	} {
		m := facts.Machine{
			Name: "w-1", Role: facts.Worker, Approved: true, LastVersion: step.Talos, Config: facts.Config{PathPassed: true},
			Node: facts.Of(facts.Node{Exists: true, KubeletVersion: step.Kubernetes}),
		}
		tc.change(&m)
		f := facts.Cluster{Machines: []facts.Machine{m}}
		got := CheckPath(f, Observed(f.Machines, nil), step, next)
		if got.Pending != tc.pending || !strings.Contains(got.Problem, tc.problem) || (got.Problem == "") != (tc.problem == "") {
			t.Errorf("%s: got %+v, want %q pending and the problem %q", name, got, tc.pending, tc.problem)
		}
	}
}
