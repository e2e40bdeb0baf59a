package rollout

import (
	"cmp"
	"fmt"
	"slices"
	"testing"

	"github.com/cockroachdb/datadriven"

	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/test/fixture"
)

// TestScenarios asks every machine of a cluster at the same moment whether it is its turn. Run it with -rewrite to write down what is
// decided now, and commit that only if you understand what changed and want it.
func TestScenarios(t *testing.T) {
	fixture.Stories(t, func(t *testing.T, d *datadriven.TestData, f facts.Cluster, _ facts.MachineID) string {
		f.Rollout.MaxConcurrent = cmp.Or(f.Rollout.MaxConcurrent, 3)
		var names, answers []string
		for _, m := range f.Machines {
			if !m.Config.Pending && d.Cmd != "all" {
				continue
			}
			names, answers = append(names, m.Name), append(answers, ask(f, m, d.Cmd))
		}
		return told(names, answers)
	})
}

// ask a machine whether it is its turn.
func ask(f facts.Cluster, m facts.Machine, change string) string {
	if wait, ok := CheckOrder(step.NewTarget(f, m), Change{ID: change}).(step.Wait); ok {
		return fmt.Sprintf("waits: %s\n  %s\n", wait.Reason, wait.Message)
	}
	if n := MaxConcurrent(f, m, change); n > 0 {
		return fmt.Sprintf("begins, with others: %d in all\n", n)
	}
	return "begins\n"
}

// told is what each machine answers. Ten or more in a row that answer the same do so once.
func told(names, answers []string) string {
	text := ""
	for len(names) > 0 {
		n := slices.IndexFunc(answers, func(a string) bool { return a != answers[0] })
		if n < 0 {
			n = len(answers)
		}
		who := names[0]
		if n >= 10 {
			who = fmt.Sprintf("each of %s..%s", names[0], names[n-1])
		} else {
			n = 1
		}
		text += who + " " + answers[0]
		names, answers = names[n:], answers[n:]
	}
	return text
}

func TestTalosPreflightBlocksOnlyUpgrades(t *testing.T) {
	f, err := fixture.Parse("prod declared=1\ncp-1 voter pending")
	if err != nil {
		t.Fatal(err)
	}
	f.Machines[0].Target = facts.Of(facts.TargetFacts{TalosBlocked: "w-1 cannot be upgraded"})
	for _, change := range []Change{{ID: "patch"}, {ID: "installer", Talos: "v1.14.1"}} {
		if d := CheckOrder(step.NewTarget(f, f.Machines[0]), change); (d != nil) != (change.Talos != "") {
			t.Errorf("the decision for the change %s is %v", change.ID, d)
		}
	}
}

func TestControlPlaneIsComparedWithSharedPatchFirst(t *testing.T) {
	for versions, waits := range map[facts.Names]bool{"ConfigMap/a=1": true, "ConfigMap/a=2,Secret/b=1": false, "": false} {
		f, err := fixture.Parse("prod\ncp-1 voter leader\nw-1 worker pending")
		if err != nil {
			t.Fatal(err)
		}
		f.Machines[0].Config.PatchVersions = versions
		if d := CheckOrder(step.NewTarget(f, f.Machines[1]), Change{ID: "c", PatchVersions: "ConfigMap/a=2"}); (d != nil) != waits {
			t.Errorf("with the versions %q: got %+v", versions, d)
		}
	}
}
