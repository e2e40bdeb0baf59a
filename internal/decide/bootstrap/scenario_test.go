package bootstrap

import (
	"fmt"
	"testing"

	"github.com/cockroachdb/datadriven"

	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/test/fixture"
)

// TestScenarios asks whether etcd may be begun. Run it with -rewrite to write down what is decided now, and commit that only
// if you understand what changed and want it.
func TestScenarios(t *testing.T) {
	fixture.Stories(t, func(t *testing.T, d *datadriven.TestData, f facts.Cluster, _ facts.MachineID) string {
		if d.Cmd == "repair" {
			if a, ok := NextRepair(f).(step.Act); ok {
				return fmt.Sprintf("%s on %s\n  %s\n", a.Step, a.Machine, a.Message)
			}
			return "no repair\n"
		}
		decision := Next(f)
		act, ok := decision.(step.Act)
		if !ok {
			return fixture.Outcome(t, decision)
		}
		if err := act.Permit.Check(act.Machine, step.Bootstrap, f.TakenAt); err != nil {
			t.Errorf("the permit is not good: %v", err)
		}
		return fmt.Sprintf("send to %s\n  %s\n", act.Machine, act.Message)
	})
}

// TestBootstrapIsSentOnlyWhenSafe gives three control planes every mix of what is known of them, with and without a record, and holds every
// Send against what makes it safe (I9).
func TestBootstrapIsSentOnlyWhenSafe(t *testing.T) {
	kinds := []string{
		"blank", "blank unpinned", "service=Preparing", "service=Failed", "service=Running", "silent", "", "voter", "voter sick",
		"voter silent", "service=Preparing last=b1", "service=Preparing deleting", "service=Preparing uuid=x", "blank removed",
		"service=Preparing same=y", "service=Preparing unapproved", "service=Preparing data", "service=Preparing data=?",
		"silent install=Rebooting", "stage=installing install=Installing",
	}
	sent := 0
	for _, record := range []string{"", "uuid-cp-2", "uuid-cp-2 answered=boot-1", "uuid-cp-2 answered=boot-0", "uuid-gone"} {
		for code := range len(kinds) * len(kinds) * len(kinds) {
			var at [3]string
			for i := range at {
				at[i] = kinds[code%len(kinds)]
				code /= len(kinds)
			}
			text := fmt.Sprintf("prod declared=2 bootstrapped=%s\ncp-1 %s\ncp-2 %s\ncp-3 %s", record, at[0], at[1], at[2])
			f, err := fixture.Parse(text)
			if err != nil {
				t.Fatal(err)
			}
			send, ok := Next(f).(step.Act)
			if !ok {
				continue
			}
			sent++
			if why := unsafe(f, send.Machine); why != "" {
				t.Fatalf("%s\nBootstrap is sent to %s: %s", text, send.Machine, why)
			}
		}
	}
	if sent == 0 {
		t.Error("Bootstrap was never sent")
	}
}

// unsafe says why Bootstrap must not be sent to a machine, as the design words it.
func unsafe(f facts.Cluster, to facts.MachineID) string {
	target, _ := f.Machine(to)
	was, _ := target.Live.Get()
	switch {
	case len(f.Etcd.Views) > 0:
		return "a member of etcd answers"
	case f.Bootstrapped != "" && f.Bootstrapped != target.UUID:
		return "it was written down for another machine"
	case facts.Is(was.BootID, f.BootstrapBoot):
		return "it has answered in this boot"
	case target.Role != facts.ControlPlane || !target.Approved || target.Removed || target.Deleting || target.UUID == "":
		return "it is no control plane that is to stay"
	}
	for _, m := range f.Machines {
		if !m.Approved || m.Removed {
			continue
		}
		live, answers := m.Live.Get()
		switch {
		case !answers:
			return m.Name + " does not answer"
		case m.LastMember != 0:
			return m.Name + " was a member before"
		case live.Mode == facts.Configured && (!facts.Is(live.EtcdService, "Preparing") || !facts.Is(live.EtcdData, false)):
			return m.Name + " may have data of etcd"
		case m.UUID != "" && m.UUID != live.UUID:
			return "another machine answers for " + m.Name
		case len(m.SameMachine) > 0:
			return m.Name + " is declared twice"
		}
	}
	return ""
}

func TestCheckEmpty(t *testing.T) {
	for _, tc := range []struct {
		latest, skipped string
		isRefused       bool
	}{{"", "", false}, {"", "monday", false}, {"monday", "", true}, {"monday", "monday", false}, {"tuesday", "monday", true}} {
		if got := CheckEmpty(tc.latest, tc.skipped); (got != nil) != tc.isRefused {
			t.Errorf("CheckEmpty(%q, %q) = %v", tc.latest, tc.skipped, got)
		}
	}
}
