package soak

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

func TestTally(t *testing.T) {
	one, two := newTally(), newTally()
	one.count("approve", Done)
	one.count("approve", Refused)
	one.Removals["done"], one.Calls, one.Campaigns = 2, 7, 1
	two.count("approve", Done)
	two.count("steal the Lease", NotNow)
	one.Thrown["steal the Lease"], two.Thrown["steal the Lease"], two.Thrown["cut the power"], two.Struck["steal the Lease"] = 2, 3, 1, 1
	one.Jobs, two.Jobs, one.Latest, two.Latest = 3, 4, 70*time.Millisecond, 20*time.Millisecond
	two.Removals["done"], two.Removals["canceled"], two.Looks, two.Writes, two.Campaigns, two.Violations = 1, 4, 5, 6, 1, 1
	var all Tally
	all.Add(one)
	all.Add(two)
	want := `     done  refused no reply  skipped   failed
        2        1        -        -        -  approve
        -        -        -        1        -  steal the Lease
 injected      hit  faults, and how many hit a running job
        1        0  cut the power
        5        1  steal the Lease
        7  jobs held the lock; the latest call came 70ms after its job lost the lock
        4  removals canceled
        3  removals done
        5  etcd samples, 7 calls and 6 management cluster writes checked
        2  campaigns
        1  violations
`
	if diff := cmp.Diff(want, all.String()); diff != "" {
		t.Errorf("-want, +got:\n%s", diff)
	}
	if one.Events["approve"][Done] != 1 {
		t.Error("adding has changed what was added")
	}
}

func TestProof(t *testing.T) {
	nothing, missed, hit := newTally(), newTally(), newTally()
	missed.Thrown["steal the Lease"], hit.Thrown["steal the Lease"], hit.Struck["steal the Lease"] = 3, 3, 1
	for name, tc := range map[string]struct {
		tally  Tally
		proves bool
	}{"NoFaults": {nothing, true}, "AllMissed": {missed, false}, "OneStruck": {hit, true}} {
		if err := tc.tally.Proof(); (err == nil) != tc.proves {
			t.Errorf("%s: %v", name, err)
		}
	}
}
