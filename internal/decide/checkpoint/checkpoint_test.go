package checkpoint

import (
	"cmp"
	"fmt"
	"testing"
	"time"

	"github.com/maesh/provider-ichor/internal/decide/facts"
)

const unreachable, ofUser, ofOtherCluster = -2, -1, -3

var values = map[int64]string{ofUser: "rack 7", ofOtherCluster: "ichor:other:9"}

func TestNext(t *testing.T) {
	changed := func(f *facts.Cluster) { f.Generation++ }
	for name, tc := range map[string]struct {
		recorded int64
		machines []int64
		change   func(*facts.Cluster)
		// want has the unaccepted checkpoint, the next record, the number of writes, and whether the state is unknown.
		want string
	}{
		"Current":        {5, []int64{5, 5, 5}, nil, "0 5 0 false"},
		"Changed":        {5, []int64{5, 4, 5}, changed, "0 100 0 false"},
		"ClockIsBehind":  {500, []int64{500}, changed, "0 501 0 false"},
		"NotWrittenYet":  {5, []int64{4, 0, ofUser}, changed, "0 5 2 false"},
		"ReusedMachine":  {5, []int64{5, ofOtherCluster}, nil, "0 5 1 false"},
		"Upgrading":      {5, []int64{4}, func(f *facts.Cluster) { f.Machines[0].Config.Unverified = true }, "0 5 0 false"},
		"RemovalStarts":  {5, []int64{5, 5, 5}, func(f *facts.Cluster) { f.Machines[0].Deleting = true }, "0 100 0 false"},
		"Restored":       {5, []int64{5, 6, 5}, changed, "6 5 0 false"},
		"Accepted":       {5, []int64{6}, func(f *facts.Cluster) { f.AcceptedCheckpoint = 6 }, "0 100 0 false"},
		"AcceptedBefore": {5, []int64{7}, func(f *facts.Cluster) { f.AcceptedCheckpoint = 6 }, "7 5 0 false"},
		"Imported":       {0, []int64{6}, func(f *facts.Cluster) { f.Checkpoint.Inputs = "" }, "0 6 0 false"},
		"Minority":       {5, []int64{5, unreachable, unreachable}, changed, "0 5 0 true"},
		"Half":           {5, []int64{5, unreachable}, nil, "0 5 0 false"},
		"Held":           {5, []int64{5}, func(f *facts.Cluster) { f.Machines[0].Holds = []facts.Hold{{Owner: "a"}} }, "0 100 0 false"},
		"NoResponse":     {5, []int64{unreachable}, nil, "0 5 0 true"},
		"Paused":         {5, []int64{0}, func(f *facts.Cluster) { f.Machines[0].Restrictions.Paused = true }, "0 5 0 false"},
		"NewDisks":       {5, []int64{0}, func(f *facts.Cluster) { f.SelfManaged = true }, "5 5 0 false"},
	} {
		f := facts.Cluster{ID: "own", TakenAt: time.Unix(100, 0)}
		for i, at := range tc.machines {
			id := fmt.Sprint("cp-", i)
			m := facts.Machine{ID: facts.MachineID(id), Role: facts.ControlPlane, UUID: id, Approved: true}
			if m.Joined = id; at != unreachable {
				m.Live = facts.Of(facts.Live{Mode: facts.Configured, UUID: id, Checkpoint: facts.Of(cmp.Or(values[at], Value(f, at)))})
			}
			f.Machines = append(f.Machines, m)
		}
		reboot := facts.Operation{Name: "a", Kind: "Reboot"}
		if f.Checkpoint = (facts.Checkpoint{At: tc.recorded, Inputs: digest(f, []facts.Operation{reboot}), HasPredecessor: true}); tc.change != nil {
			tc.change(&f)
		}
		next, writes := Next(f, []facts.Operation{reboot})
		if got := fmt.Sprint(Unaccepted(f), next.At, len(writes), IsUnknown(f)); got != tc.want {
			t.Errorf("%s: got %s, want %s", name, got, tc.want)
		}
	}
}
