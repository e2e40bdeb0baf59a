package planner

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"
)

var yes, no = Condition{Status: "True"}, Condition{Status: "False"}

// settled returns a topology with the ready VMs cp-1, w-1 and w-2.
func settled() Observed {
	o := Observed{
		Name: "prod", ControlPlanes: 1, Groups: []Group{
			{Role: ControlPlane, Class: "small", Count: 1, IsUsable: true, Limit: 9},
			{Role: Worker, Pool: "w", Class: "small", Count: 2, IsUsable: true, Limit: 9, RepairAfter: time.Minute, MaxUnhealthy: new(2)},
		},
		Cluster: Cluster{Exists: true, Bootstrapped: true, Ready: yes, Transitioning: no, Approved: 1},
		Now:     time.Unix(3600, 0), IsComplete: true, CanComposeCluster: true, Usages: map[string]bool{},
	}
	for _, e := range []Entry{{Name: "cp-1", Role: ControlPlane}, {Name: "w-1", Role: Worker, Pool: "w"}, {Name: "w-2", Role: Worker, Pool: "w"}} {
		e.Approved, e.Address, e.At, o.Usages[e.Name] = true, e.Name, e.Name, true
		o.Machines = append(o.Machines, Machine{
			Entry: e, Referenced: true, Joined: true, HasJoined: true, HasVM: true, Ready: yes, Reachable: yes, Removable: yes,
		})
		o.VMs = append(o.VMs, VM{
			Name: e.Name, Pool: e.Pool, Role: e.Role, Phase: Attached, WasAttached: true, WasReady: true,
			Report: Report{Address: e.Name}, At: e.Name, Referenced: true, Controlled: true, InUse: true,
		})
	}
	return o
}

// summarize returns everything in a result that differs from a settled topology.
func summarize(r Result) string {
	parts := []string{r.Replacing}
	for _, m := range r.Instances {
		if m.New {
			parts = append(parts, "adds "+m.Name)
		}
	}
	for _, p := range r.Problems {
		parts = append(parts, p.Reason+": "+p.Message)
	}
	if r.Removal.Reason != ReasonNothingToRemove {
		parts = append(parts, r.Removal.Message)
	}
	if r.SpecErr != nil {
		parts = append(parts, r.SpecErr.Error())
	}
	return strings.Join(parts, "")
}

// TestPlan has the cases that the scenarios of the composition function lack.
func TestPlan(t *testing.T) {
	kill := func(m *Machine, second int64) { m.Ready, m.NodeNotReadySince = no, time.Unix(second, 0) }
	outdated := func(change func(*Observed)) func(*Observed) {
		return func(o *Observed) { o.VMs[1].Outdated = true; change(o) }
	}
	measured := func(size int, err error) func(*Observed) {
		return func(o *Observed) {
			o.Groups[1].Count, o.Groups[1].Measure = 4, func(string, Placement) (int, error) { return size, err }
		}
	}
	deleteVM := func(o *Observed, ago time.Duration) {
		o.Groups[1].Count, o.Machines, o.VMs[2].Deleting, o.VMs[2].Deleted = 1, o.Machines[:2], true, o.Now.Add(-ago)
	}
	big := Entry{Name: "z", Role: Worker, Pool: "w", Source: FromSpec, Approved: true, At: "z"}
	rename := func(o *Observed, e Entry) {
		o.Machines = append(o.Machines, Machine{Entry: e, Referenced: true, Removable: yes})
		e.Name = "new"
		o.Listed = []Entry{e}
	}
	for name, tc := range map[string]struct {
		change func(*Observed)
		// want is a part of the summary. The summary is empty if want is.
		want string
	}{
		"Settled":        {func(*Observed) {}, ""},
		"NameOfVM":       {func(o *Observed) { o.Listed = []Entry{{Name: "w-1"}} }, "a VM from a class has that name"},
		"Invalid":        {func(o *Observed) { o.SpecErr, o.Removals = errors.New("typo"), []string{"w-1"} }, "until the topology is validtypo"},
		"ListedCounts":   {func(o *Observed) { o.Listed, o.Groups[1].Count = []Entry{big}, 3 }, ""},
		"KeptCounts":     {func(o *Observed) { o.Machines, o.Groups[1].Count = append(o.Machines, Machine{Entry: big}), 3 }, ""},
		"BrokenTemplate": {measured(0, errors.New("typo")), "TemplateInvalid: only 2 of 4 machines can be created: typo"},
		"TooLarge":       {measured(MaxSize, nil), "adds w-3LimitReached: only 3 of 4 machines"},
		"Replaces":       {outdated(func(*Observed) {}), "adds w-3"},
		"OtherIsUnready": {outdated(func(o *Observed) { o.Machines[2].Ready = no }), "when these machines are ready: w-2"},
		"SlowDeletion":   {outdated(func(o *Observed) { deleteVM(o, time.Minute) }), "when w-2 and its VM are deleted"},
		"StuckDeletion":  {outdated(func(o *Observed) { deleteVM(o, time.Hour) }), "adds w-3"},
		"NewestHasData":  {func(o *Observed) { o.Groups[1].Count, o.Machines[2].LocalData = 1, ExpendableData }, "deletion of TalosMachine w-1"},
		"ListedHasData": {func(o *Observed) {
			old := Entry{Name: "y", Role: Worker, Pool: "w", Source: FromSpec, Approved: true, At: "y"}
			o.Groups, o.Listed, o.Pools = o.Groups[:1], []Entry{old, big}, []Pool{{Name: "w", Replicas: 1}}
			o.VMs, o.Machines = o.VMs[:1], append(o.Machines[:1], Machine{Entry: old, Ready: yes, Joined: true, Removable: yes},
				Machine{Entry: big, Ready: yes, Joined: true, LocalData: ProtectedData, Created: o.Now})
		}, "deletion of TalosMachine y"},
		"OutdatedHasExpendableData": {outdated(func(o *Observed) {
			o.Groups[1].Count, o.VMs[2].Outdated, o.Machines[1].LocalData = 1, true, ExpendableData
		}), "deletion of TalosMachine w-1"},
		"VolumesDelayNoOtherRemoval": {func(o *Observed) {
			o.Groups[1].Count, o.Machines[1].Deleting, o.Machines[1].Removal = 0, true, Condition{Status: "False", Reason: "LocalVolumes"}
		}, "deletion of TalosMachine w-2"},
		"VolumesDelayNoReplacement": {outdated(func(o *Observed) {
			o.Groups[1].Count, o.Machines[2].Deleting, o.Machines[2].Removal = 1, true, Condition{Status: "False", Reason: "LocalVolumes"}
		}), "adds w-3"},
		"AllHaveData": {func(o *Observed) {
			o.Groups[1].Count, o.Machines[2].Removable = 1, Condition{Status: "False", Reason: "LocalVolumes"}
			o.Machines[1].LocalData, o.Machines[2].LocalData = ProtectedData, ProtectedData
		}, "w-2: LocalVolumes"},
		"OutageKeepsData": {func(o *Observed) {
			m := &o.Machines[2]
			o.Groups[1].Count, m.LocalData, m.Ready, m.Removable = 1, ProtectedData, no, Condition{Status: "False", Reason: "LocalVolumes"}
		}, "deletion of TalosMachine w-1"},
		"MachineWithoutVM": {func(o *Observed) {
			o.Groups[1].Count, o.VMs, o.Machines[2].Created = 1, o.VMs[:2], o.Now
		}, "deletion of TalosMachine w-2"},
		"InvalidWindow":    {outdated(func(o *Observed) { o.WindowErr = "no such zone" }), "no such zone"},
		"ClusterPaused":    {outdated(func(o *Observed) { o.Cluster.Paused = true }), "the TalosCluster is paused"},
		"ClusterNotReady":  {outdated(func(o *Observed) { o.Cluster.Ready = no }), "when the TalosCluster is ready"},
		"Disruption":       {outdated(func(o *Observed) { o.Cluster.Disruption = "reboot" }), "after the current disruption"},
		"UntrackedIsKept":  {func(o *Observed) { o.Groups[1].Count, o.Machines = 1, o.Machines[:2] }, ""},
		"UntrackedIsExtra": {outdated(func(o *Observed) { o.Groups[0].Count, o.Machines = 0, o.Machines[1:] }), "after the current disruption"},
		"LongestDeadFirst": {func(o *Observed) { kill(&o.Machines[1], 2); kill(&o.Machines[2], 1) }, "deletion of TalosMachine w-2"},
		"DeadOrphan":       {func(o *Observed) { kill(&o.Machines[1], 1); o.Machines[1].Orphaned = true }, "its TalosMachine may not be deleted"},
		"UnlistedDeadVoter": {func(o *Observed) {
			dead := Machine{Name: "z", Role: ControlPlane, Approved: true}
			o.Machines, o.Removals, o.Cluster.UnhealthyVoters = append(o.Machines, dead), []string{"z"}, []string{"prod-z"}
		}, "list it again, and set unreachable.policy"},
		"NoReplacementYet": {func(o *Observed) {
			o.Removals, o.Machines[0].Ready, o.Cluster.UnhealthyVoters = []string{"cp-1"}, no, []string{"prod-cp-1"}
		}, "a new control plane node must be approved first"},
		"DeadWorkerGoesFirst": {func(o *Observed) {
			o.Groups[1].Count, o.Removals = 0, []string{"w-1", "w-2"}
			o.Machines[1].Preparing, o.Machines[1].Removal = true, Condition{Status: "False", Reason: "DrainBlocked"}
			kill(&o.Machines[2], 1)
		}, "deletion of TalosMachine w-2"},
		"Renamed":            {func(o *Observed) { rename(o, big) }, `add "z" to spec.removals`},
		"RenamedWithRemoval": {func(o *Observed) { rename(o, big); o.Removals = []string{"z"} }, "deletion of TalosMachine z"},
		"RenamedControlPlane": {func(o *Observed) {
			rename(o, Entry{Name: "z", Role: ControlPlane, Source: FromSpec, Approved: true, At: "z"})
			o.Groups, o.Removals = o.Groups[1:], []string{"z"}
		}, "list a spare machine"},
		"DroppedFromPool": {func(o *Observed) {
			o.Groups[1].Count, o.Listed, o.Pools = 2, []Entry{big}, []Pool{{Name: "w", Replicas: 2, HasClass: true}}
			o.Machines = append(o.Machines, Machine{Entry: big, Allowed: true})
		}, "Removal in progress: z"},
	} {
		o := settled()
		if tc.change(&o); !strings.Contains(summarize(Plan(o)), tc.want) || (tc.want == "" && summarize(Plan(o)) != "") {
			t.Errorf("%s: got %q, want %q", name, summarize(Plan(o)), tc.want)
		}
	}
}

func TestInventoryDoesNotTakeNameOfVM(t *testing.T) {
	o := settled()
	offer := Offer{Name: "w-2", Pool: "rack", Role: Worker, Approved: true, At: "rack", IsFree: true, IsSelected: true}
	o.Machines, o.Pools = o.Machines[:2], []Pool{{Name: "rack", Replicas: 1, Inventory: "rack", Offers: []Offer{offer}}}
	if r := Plan(o); len(r.Short) != 1 || r.Machines[2].Source != FromClass {
		t.Errorf("got the shortages %q and the machine %+v", r.Short, r.Machines[2])
	}
}

// TestMissingClusterKeepsObjects checks that a topology is not taken for a new one, which would compose nothing while it is incomplete.
func TestMissingClusterKeepsObjects(t *testing.T) {
	for machines := range 2 {
		o := settled()
		o.Cluster, o.IsComplete, o.Machines = Cluster{}, false, o.Machines[:machines]
		if r := Plan(o); r.IsNew || fmt.Sprint(len(r.Instances), r.Instances[0].KeepVM) != "3 true" {
			t.Errorf("with %d machines: got %+v", machines, r)
		}
	}
}
