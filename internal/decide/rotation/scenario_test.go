package rotation

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"
	"github.com/google/go-cmp/cmp"

	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/test/fixture"
)

// TestScenarios rotates the authority in testdata. Run it with -rewrite to write down what is decided now, and commit that only if you
// understand what changed and want it.
//
//	judge begins beside a reboot, with the same arguments
//	next [of=Etcd] [other=Talos] [phase=Swap] [missing=cp-2] [unpublished] [given] [ended] [stopped] [unverified]
//	     [runs=w-1:Accept] [disk=(w-1:Old, cp-1:?)] [unread=w-1] [away=w-1]
//
// Machines run the phase and have it on their disks, unless runs or disk specifies another phase, Old (no new CA) or ? (unknown).
func TestScenarios(t *testing.T) {
	fixture.Stories(t, func(t *testing.T, d *datadriven.TestData, f facts.Cluster, _ facts.MachineID) string {
		r := Rotation{Of: "Talos", Missing: map[facts.MachineID]string{}}
		for _, a := range d.CmdArgs {
			r.Ended, r.Stopped = r.Ended || a.Key == "ended", r.Stopped || a.Key == "stopped"
			r.UserCredentials = r.UserCredentials || a.Key == "given"
			if a.Key == "unpublished" {
				r.Unpublished = "it still has the credentials of the previous phase"
			}
			for _, v := range a.Vals {
				switch a.Key {
				case "of":
					r.Of = v
				case "other":
					r.Other = v
				case "phase":
					r.Phase = v
				case "missing":
					r.Missing[facts.MachineID("id-"+v)] = "connection refused"
				case "away":
					f.Machines[slices.IndexFunc(f.Machines, func(m facts.Machine) bool { return m.Name == v })].Config.Unreachable = true
				}
			}
		}
		r.Unverified, r.Progress = d.HasArg("unverified"), progressOf(d, f, r.Phase)
		if d.Cmd == "judge" {
			return Validate(f, r, []facts.Operation{{Name: "weekly", Kind: "Reboot", Phase: "Running"}}).Error() + "\n" +
				Validate(f, r, []facts.Operation{{Name: "other", Rotating: true}}).Error() + "\n"
		}
		switch d := Next(f, r).(type) {
		case step.Act:
			if err := d.Permit.Check(d.Machine, d.Step, f.TakenAt); err != nil {
				t.Errorf("the permit is not good: %v", err)
			}
			return fmt.Sprintf("%s\n  %s\n", d.Step, d.Message)
		case step.Wait:
			return fmt.Sprintf("wait\n  %s\n", d.Message)
		case step.Refuse:
			return fmt.Sprintf("refuse %s\n  %s\n", d.Refusal.Reason, d.Refusal.Error())
		case step.Done:
		}
		return "done\n"
	})
}

// TestSteps checks that the plan asks for new copies of the right credentials in phases Accept and Swap, and for pod restarts in Swap.
func TestSteps(t *testing.T) {
	for of, want := range map[string][]string{
		"Talos":      {"phase Accept: talosconfig", "phase Swap: talosconfig"},
		"Kubernetes": {"phase Accept: kubeconfig", "phase Swap: kubeconfig", "phase Swap: restart"},
	} {
		var got []string
		for _, s := range (Rotation{Of: of}).Steps() {
			phase, _, _ := strings.Cut(s, ":")
			for _, word := range []string{"talosconfig", "kubeconfig", "restart"} {
				if strings.Contains(s, word) {
					got = append(got, phase+": "+word)
				}
			}
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("Steps() for %s: -want, +got:\n%s", of, diff)
		}
	}
}

// progressOf builds the phases of all machines from the arguments of a story.
func progressOf(d *datadriven.TestData, f facts.Cluster, phase string) map[facts.MachineID]Progress {
	all := map[facts.MachineID]Progress{}
	for _, m := range f.Machines {
		all[m.ID] = Progress{Running: facts.Of(phase), Disk: facts.Of(phase)}
	}
	for _, a := range d.CmdArgs {
		for _, v := range a.Vals {
			name, value, _ := strings.Cut(v, ":")
			id, is := facts.MachineID("id-"+name), facts.Of(strings.TrimPrefix(value, "Old"))
			if value == "?" {
				is = facts.Unknown[string]("not reported")
			}
			switch a.Key {
			case "runs":
				all[id] = Progress{Running: is, Disk: all[id].Disk}
			case "disk":
				all[id] = Progress{Running: all[id].Running, Disk: is}
			case "unread", "missing":
				delete(all, id)
			}
		}
	}
	return all
}

func TestPodsInPhaseSwap(t *testing.T) {
	f := facts.Cluster{Machines: []facts.Machine{{ID: "cp", Role: facts.ControlPlane}, {ID: "w", Role: facts.Worker}}}
	f.Machines[0].Approved, f.Machines[1].Approved = true, true
	at := func(phase string) Progress { return Progress{Running: facts.Of(phase), Disk: facts.Of(phase)} }
	published, restarted := Pods{HasNewCA: facts.Of(true)}, Pods{IsRestarted: true, Confirmation: "uid"}
	for _, tc := range []struct {
		plane, worker string
		pods          Pods
		want          string
	}{
		{accept, accept, published, "runs phase Accept"},
		{swap, accept, published, "Restarting"},
		{swap, accept, restarted, "need a restart now"},
		{swap, swap, Pods{HasNewCA: facts.Unknown[bool]("timeout")}, "has the new CA (timeout)"},
		{swap, swap, restarted, `set spec.confirm to "uid"`},
		{swap, swap, Pods{IsRestarted: true}, "next phase"},
	} {
		r := Rotation{Of: kubernetes, Phase: swap, Pods: tc.pods, Progress: map[facts.MachineID]Progress{"cp": at(tc.plane), "w": at(tc.worker)}}
		if got := fmt.Sprint(Next(f, r)); !strings.Contains(got, tc.want) || RestartsPods(f, r) != (tc.want == "Restarting") {
			t.Errorf("got %s, want %q", got, tc.want)
		}
		if r.Phase = accept; CanRevert(r) != (tc.plane == accept) {
			t.Errorf("CanRevert is %t with a control plane in phase %s", CanRevert(r), tc.plane)
		}
	}
}
