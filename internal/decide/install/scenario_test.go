package install

import (
	"fmt"
	"testing"

	"github.com/cockroachdb/datadriven"

	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/test/fixture"
)

// TestScenarios checks the phases of installs. Run it with -rewrite to record the current results, and review the diff.
func TestScenarios(t *testing.T) {
	fixture.Stories(t, func(_ *testing.T, d *datadriven.TestData, f facts.Cluster, _ facts.MachineID) string {
		if d.Cmd == "starting" {
			return fmt.Sprintln(IsClusterStarting(f))
		}
		out := ""
		for _, m := range f.Machines {
			if d.Cmd == "start" {
				m.Install = Start(m.Install, f.TakenAt)
			}
			out += m.Name + ": " + describe(f, m) + "\n"
		}
		return out
	})
}

func describe(f facts.Cluster, m facts.Machine) string {
	progress, r := Advance(f, m), Check(f, m)
	if r.Phase == "" {
		return "no install"
	}
	state := "stalled"
	if r.IsNormal() {
		state = "normal"
	}
	return fmt.Sprintf("%s for %s, %d restarts, %s: %s", progress.Phase, f.TakenAt.Sub(progress.Since), progress.Restarts, state, r.Text)
}
