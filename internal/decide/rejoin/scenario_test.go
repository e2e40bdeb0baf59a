package rejoin

import (
	"fmt"
	"testing"

	"github.com/cockroachdb/datadriven"

	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/test/fixture"
)

// TestScenarios looks at blank machines. Run it with -rewrite to write down what is decided now, and commit that only if you
// understand what changed and want it.
func TestScenarios(t *testing.T) {
	fixture.Stories(t, func(t *testing.T, d *datadriven.TestData, f facts.Cluster, target facts.MachineID) string {
		m, _ := f.Machine(target)
		if d.Cmd == "restore" {
			return fmt.Sprintln(AwaitsRestore(f, m))
		}
		if d.Cmd == "note" {
			return fmt.Sprintf("%q\n", JoinedValue(m))
		}
		lost, decide := Lost(f, target), Next
		if d.Cmd == "correct" {
			decide = Correct
		}
		switch d := decide(f, target).(type) {
		case step.Act:
			if err := d.Permit.Check(target, d.Step, f.TakenAt); err != nil {
				t.Errorf("the permit is not good: %v", err)
			}
			if d.Step == step.RemoveLostMember {
				return fmt.Sprintf("remove member %x\n  %s\n", uint64(d.Member), d.Message)
			}
			return fmt.Sprintf("install, again: %t, under the lock: %t\n  %s\n", lost, !d.Free, d.Message)
		case step.Wait:
			return fmt.Sprintf("wait\n  %s\n", d.Message)
		case step.Refuse:
			return fmt.Sprintf("refuse %s, lost: %t\n  %s\n", d.Refusal.Reason, lost, d.Refusal.Error())
		case step.Done:
			return "done\n"
		default:
			t.Fatalf("Next said %T", d)
			return ""
		}
	})
}
