package operation

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"

	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/guard"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/test/fixture"
)

// TestScenarios asks for operations in testdata. Run it with -rewrite to write down what is decided now, and commit that only if you
// understand what changed and want it.
//
//	plan for=cp-1,cp-2 done=cp-1          may it go on, and whose turn is it
//	source                                whose member of etcd gives a snapshot
//	take cp-1 begun=boot-1 [stopped]      what comes next for a machine whose turn it is
func TestScenarios(t *testing.T) {
	fixture.Stories(t, func(t *testing.T, d *datadriven.TestData, f facts.Cluster, target facts.MachineID) string {
		o, others := read(t, d, f)
		switch d.Cmd {
		case "plan":
			return plan(f, o, others)
		case "source":
			var failed []string
			for _, a := range d.CmdArgs {
				failed = append(failed, a.Vals...)
			}
			m, refusal := SnapshotSource(f, failed...)
			return m.Name + "\n" + verdict(refusal)
		case "prune":
			return strconv.FormatBool(HasOneServingCluster(f))
		case "remove":
			m, _ := f.Machine(target)
			return verdict(BlocksRemoval(f, m, others))
		case "confirm":
			return verdict(CheckConfirmed("", "uid")) + verdict(CheckConfirmed("old", "uid")) + verdict(CheckConfirmed("uid", "uid")) +
				verdict(RefuseCancel("weekly"))
		case "alarms":
			return AlarmNotice(f)
		}
		if a, ok := NextStep(f, target, o).(step.Act); ok {
			if err := a.Permit.Check(target, a.Step, f.TakenAt); err != nil {
				t.Errorf("the permit is not good: %v", err)
			}
			return fmt.Sprintf("%s\n  %s\n", a.Step, a.Message)
		}
		text := fixture.Outcome(t, NextStep(f, target, o))
		switch d := NextStep(f, target, o).(type) {
		case step.Act:
		case step.Wait:
			text += fmt.Sprintf("  the lock: %s\n", locks[d.Lock])
		case step.Refuse:
			text += fmt.Sprintf("  the lock: %s\n", locks[d.Lock])
		case step.Done:
			text += fmt.Sprintf("  it had its turn: %t\n", IsMachineDone(f, target, o))
			if why := Failure(f, target, o); why != "" {
				text += "  in vain: " + why + "\n"
			}
		}
		return text
	})
}

var locks = map[step.Lock]string{step.Keep: "kept", step.ReleaseLock: "given back", step.Undo: "given back, and the cordon undone"}

func plan(f facts.Cluster, o Operation, others []facts.Operation) string {
	refusal := Validate(f, o, others)
	text := verdict(refusal)
	if IsPermanent(refusal) {
		text += "  whatever happens\n"
	}
	next := []string{}
	for _, id := range Next(f, o) {
		m, _ := f.Machine(id)
		next = append(next, m.Name)
	}
	if len(next) == 0 {
		next = append(next, "nobody")
	}
	return text + fmt.Sprintf("  %s done, next: %s\n", o.Progress(), strings.Join(next, ", "))
}

func verdict(r *guard.Refusal) string {
	if r == nil {
		return "ready\n"
	}
	return fmt.Sprintf("blocked %s\n  %s\n", r.Reason, r.Error())
}

// read the operation that a story tells of.
func read(t *testing.T, d *datadriven.TestData, f facts.Cluster) (Operation, []facts.Operation) {
	t.Helper()
	o, others := Operation{Down: step.Reboot, Turns: map[facts.MachineID]MachineProgress{}}, []facts.Operation{}
	for _, a := range d.CmdArgs {
		for _, v := range a.Vals {
			id := facts.MachineID("id-" + v)
			switch a.Key {
			case "for":
				if _, ok := f.Machine(id); !ok {
					o.Missing = append(o.Missing, v)
					continue
				}
				o.Targets = append(o.Targets, id)
			case "done":
				o.Turns[id] = MachineProgress{BootID: "boot-0", Done: true}
			case "now":
				o.Turns[id] = MachineProgress{BootID: "boot-0"}
			case "begun":
				o.Turns[facts.MachineID("id-"+d.CmdArgs[0].Key)] = MachineProgress{BootID: v, Talos: "v1.13.10"}
			case "ran":
				id := facts.MachineID("id-" + d.CmdArgs[0].Key)
				o.Turns[id] = MachineProgress{BootID: o.Turns[id].BootID, Talos: v}
			case "beside":
				others = append(others, facts.Operation{
					Name: "weekly", Kind: "Reboot", Phase: v, Deferred: v == "Parked", Rotating: v == "Rotating", InProgress: []string{"cp-2"},
				})
			case "to":
				o.RollbackTo = v
			case "failed":
			default:
				t.Fatalf("an operation has no %q", a.Key)
			}
		}
		if down, ok := map[string]step.Step{"off": step.Shutdown, "defragment": step.Defragment, "reset": step.Reset, "rollback": step.Rollback, "install": step.Install}[a.Key]; ok {
			o.Down = down
		}
	}
	return withFlags(o, d, f), others
}

// withFlags completes an operation with the flags of a story and with its default rollback version.
func withFlags(o Operation, d *datadriven.TestData, f facts.Cluster) Operation {
	for id, turn := range o.Turns {
		turn.Acknowledged = !d.HasArg("uncalled")
		o.Turns[id] = turn
	}
	o.Abandoned = d.HasArg("abandoned")
	o.Stopped = o.Abandoned || d.HasArg("stopped")
	if d.Cmd == "plan" && o.Down == step.Rollback && o.RollbackTo == "" {
		o.RollbackTo = DefaultRollbackVersion(f, o)
	}
	return o
}

// TestSteps: each kind says what it does to a machine, and a reinstallation which disks are written.
func TestSteps(t *testing.T) {
	f := facts.Cluster{
		Machines: []facts.Machine{
			{ID: "1", Name: "cp-1", Disk: "disk /dev/sda"},
			{ID: "2", Name: "cp-2", Disk: "disk /dev/sdb"},
			{ID: "3", Name: "cp-3"},
		},
	}
	f.Machines[1].Wipe, f.Machines[2].Config.Upgraded = []string{"u-data"}, true
	for i := range f.Machines {
		f.Machines[i].Previous.Talos = "v1.13.9"
	}
	for down, want := range map[step.Step]string{
		step.Reboot:     "reboot, verify that the machine is healthy, uncordon",
		step.Defragment: "keeps quorum, defragment, verify that the unused space is reclaimed",
		step.Reset:      "drain, wipe the system volumes, on cp-2: wipe the system volumes, u-data, verify maintenance mode",
		step.Rollback: "boot Talos v1.13.9 on cp-2, whose configuration has changed since it ran that version, " +
			"boot Talos v1.13.9 on cp-3, verify the Talos version and machine health, uncordon",
		step.Snapshot: "verify that the snapshot is complete",
		step.Shutdown: "shut down, verify that the machine is powered off",
		step.Install: "configure cp-2 (this overwrites disk /dev/sdb unless Talos is still installed, as after a reset), " +
			"verify that the machine is healthy",
	} {
		o := Operation{Down: down, Targets: []facts.MachineID{"1", "2"}, Turns: map[facts.MachineID]MachineProgress{"1": {Done: true}}}
		if down == step.Rollback {
			o.Targets = append(o.Targets, "3")
		}
		if got, want := o.Drains(), strings.Contains(strings.Join(o.Steps(f), " "), "drain"); got != want {
			t.Errorf("Drains() of %s = %t, want %t", down, got, want)
		}
		if got := strings.Join(o.Steps(f), ", "); !strings.HasSuffix(got, want) {
			t.Errorf("the steps of %s are %s, want them to end with %s", down, got, want)
		}
	}
}

func TestReinstall(t *testing.T) {
	for _, tc := range []struct {
		machine        string
		started, ready bool
		want           ReinstallState
	}{
		{"joined", false, true, NotInMaintenance},
		{"blank joined", false, false, NeedsConfirmation},
		{"blank joined rejoin", true, false, Reinstalling},
		{"silent joined rejoin", true, true, Reinstalling},
		{"joined", true, false, Reinstalling},
		{"joined", true, true, Rejoined},
	} {
		f, err := fixture.Parse("prod\nw-1 worker " + tc.machine)
		if err != nil {
			t.Fatal(err)
		}
		if got, refusal := Reinstall(f, f.Machines[0], tc.started, tc.ready); got != tc.want || (refusal != nil) != (got == NotInMaintenance) {
			t.Errorf("%+v: got state %d and refusal %v", tc, got, refusal)
		}
	}
}

func TestStepsNameLocalVolumes(t *testing.T) {
	f, err := fixture.Parse("prod\ncp-1 voter local=pv-0\nw-1 worker local=pv-1,pv-2")
	if err != nil {
		t.Fatal(err)
	}
	const want = "lose the local PersistentVolumes on w-1: pv-1 (claim db/data-pv-1), pv-2 (claim db/data-pv-2)"
	for down, isNamed := range map[step.Step]bool{step.Reset: true, step.Install: true, step.Reboot: false} {
		o := Operation{Down: down, Targets: []facts.MachineID{"id-w-1"}}
		if steps := o.Steps(f); slices.Contains(steps, want) != isNamed || (len(o.AtRisk(f)) > 0) != isNamed {
			t.Errorf("the steps of %s are %q", down, steps)
		}
	}
}
