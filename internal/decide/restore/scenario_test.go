package restore

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"

	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/test/fixture"
)

// TestScenarios restores etcd in testdata. Run it with -rewrite to write down what is decided now, and commit that only if you understand
// what changed and want it.
//
//	next [unknown] [named] [lost=cp-2] [wiped=cp-1:boot-1] [founder=cp-1:boot-2] [minutes=20] [behind]
//	     [copies=(cp-1,cp-2:earlier-boot,cp-3:earlier-index,cp-1:60s)] [empty=cp-1:boot-1]
//	     [removed=(w-8,w-9)]
//	steps [known]
//	lost
//
// Without the argument copies, every machine has a current copy. A duration is the age of a copy of the serving cluster.
func TestScenarios(t *testing.T) {
	fixture.Stories(t, func(t *testing.T, d *datadriven.TestData, f facts.Cluster, _ facts.MachineID) string {
		r := read(d)
		r.Copies = readCopies(d, f)
		if d.HasArg("known") {
			r.Planned = Candidate{Name: "nightly", WrittenAt: fixture.TakenAt.Add(-13 * time.Hour), Revision: 4711}
		}
		if d.Cmd == "steps" {
			return strings.Join(Steps(f, r), "\n") + "\n"
		}
		if a, ok := NextLost(f).(step.Act); d.Cmd == "lost" && ok {
			return fmt.Sprintf("%s\n  %s\n", a.Step, a.Message)
		} else if d.Cmd == "lost" {
			return "nothing\n"
		}
		switch d := Next(f, r).(type) {
		case step.Act:
			if NextMachine(f, r) != d.Machine {
				t.Errorf("it is the turn of %s, and the step is for %s", NextMachine(f, r), d.Machine)
			}
			if err := d.Permit.Check(d.Machine, d.Step, f.TakenAt); err != nil {
				t.Errorf("the permit is not good: %v", err)
			}
			return fmt.Sprintf("%s, irreversible: %t\n  %s\n", d.Step, d.Irreversible, d.Message)
		case step.Wait:
			return fmt.Sprintf("wait\n  %s\n", d.Message)
		case step.Refuse:
			text := fmt.Sprintf("refuse %s, irreversible: %t\n  %s\n", d.Refusal.Reason, d.Irreversible, d.Refusal.Error())
			if IsObsolete(r, d.Refusal) {
				text += "  it is not needed any more\n"
			}
			return text
		case step.Done:
		}
		if names := WithoutNode(f); len(names) > 0 {
			return fmt.Sprintf("done, and these have no Node: %s\n", names)
		}
		return "done\n"
	})
}

func readCopies(d *datadriven.TestData, f facts.Cluster) (all []Copy) {
	var copies []string
	for _, m := range f.Machines {
		copies = append(copies, m.Name)
	}
	for _, a := range d.CmdArgs {
		if a.Key == "copies" {
			copies = a.Vals
		}
	}
	for _, v := range copies {
		name, kind, _ := strings.Cut(v, ":")
		m, _ := f.Machine(facts.MachineID("id-" + name))
		c := Copy{Machine: name, Position: SourceOf(f, m).Position}
		if kind == "earlier-boot" {
			c.Position.BootID = "boot-0"
		} else if kind != "" {
			c.Position.Index--
		}
		if age, err := time.ParseDuration(kind); err == nil {
			c.TakenAt, c.Covers = f.TakenAt.Add(-age), []facts.MemberID{0xa1, 0xa2, 0xa3}
		}
		all = append(all, c)
	}
	return all
}

func TestNextMachine(t *testing.T) {
	nobody, err := fixture.Parse("prod declared=1\nw-1 worker")
	if err != nil {
		t.Fatal(err)
	}
	unpacks, err := fixture.Parse("prod declared=1\ncp-1 service=Preparing")
	if err != nil {
		t.Fatal(err)
	}
	r := Restore{RecoveryMachine: "id-cp-1", RecoveryBootID: "boot-1", At: fixture.TakenAt}
	if a, b := NextMachine(nobody, r), NextMachine(unpacks, r); a != "" || b != "id-cp-1" {
		t.Errorf("it is the turn of %q where nobody is left, and of %q while that waits", a, b)
	}
}

func read(d *datadriven.TestData) Restore {
	r := Restore{Acknowledged: true, Snapshot: "nightly", Wiped: map[facts.MachineID]string{}, At: fixture.TakenAt}
	for _, a := range d.CmdArgs {
		switch a.Key {
		case "unknown":
			r.Acknowledged = false
		case "fresh":
			r.Snapshot = ""
		case "stopped":
			r.Stopped = true
		case "named":
			r.Named = "nightly"
		case "behind":
			r.Behind = "the API is at revision 7, and the snapshot is at revision 9"
		}
		for _, v := range a.Vals {
			name, boot, _ := strings.Cut(v, ":")
			id := facts.MachineID("id-" + name)
			switch a.Key {
			case "lost":
				r.Lost = append(r.Lost, id)
			case "removed":
				r.RemovedNodes = append(r.RemovedNodes, name)
			case "empty":
				r.Empty = map[facts.MachineID]string{id: boot}
			case "wiped":
				r.Wiped[id] = boot
			case "since":
				seconds := 0
				_, _ = fmt.Sscanf(v, "%d", &seconds) // Stories have numbers here.
				r.Since = fixture.TakenAt.Add(-time.Duration(seconds) * time.Second)
			case "founder":
				r.RecoveryMachine, r.RecoveryBootID = id, boot
			case "minutes":
				minutes := 0
				_, _ = fmt.Sscanf(v, "%d", &minutes) // Stories have numbers here.
				r.At = r.At.Add(-time.Duration(minutes) * time.Minute)
			}
		}
	}
	return r
}

func TestQuorumLost(t *testing.T) {
	for story, want := range map[string]bool{
		"prod declared=3\ncp-1 voter sick\ncp-2 silent\ncp-3 silent":  true,
		"prod declared=3\ncp-1 voter leader\ncp-2 voter\ncp-3 silent": false,

		"prod declared=3\ncp-1 voter etcd-down service=Running\ncp-2 silent\ncp-3 silent": true,
		"prod declared=1\ncp-1 voter etcd-down service=Running":                           false,
	} {
		f, err := fixture.Parse(story)
		if err != nil {
			t.Fatal(err)
		}
		if got := QuorumLost(f); got != want {
			t.Errorf("QuorumLost is %v of\n%s", got, story)
		}
	}
}
