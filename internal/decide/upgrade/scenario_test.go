package upgrade

import (
	"testing"

	"github.com/cockroachdb/datadriven"

	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/rollout"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/test/fixture"
)

// TestScenarios asks which machine is taken. Run it with -rewrite to write down what is decided now, and commit that only if you understand
// what changed and want it.
func TestScenarios(t *testing.T) {
	fixture.Stories(t, func(t *testing.T, _ *datadriven.TestData, f facts.Cluster, _ facts.MachineID) string {
		act, ok := SyncManifests(f, rollout.Progress{}).(step.Act)
		if !ok {
			return "nobody\n"
		}
		if err := act.Permit.Check(act.Machine, step.SyncManifests, f.TakenAt); err != nil {
			t.Errorf("the permit is not good: %v", err)
		}
		return act.Message + "\n"
	})
}
