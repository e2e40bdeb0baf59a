package v1alpha1

import (
	"encoding/json"
	"testing"

	"github.com/maesh/provider-ichor/apis/phase"
)

// TestPhases checks the stored form after each transition, and that the record has that phase.
func TestPhases(t *testing.T) {
	const config, talos = `{"change":"c"`, `{"change":"c","talos":"Talos v1"`
	for _, tc := range []struct {
		from    string
		to      phase.Change
		want    string
		reached phase.Change
	}{
		{config + `,"tried":true}`, phase.None, `{"change":""}`, phase.None},
		{config + `}`, phase.Draining, config + `,"begun":true}`, phase.Draining},
		{config + `,"begun":true}`, phase.Tried, config + `,"tried":true}`, phase.Tried},
		{config + `,"tried":true}`, phase.Staged, config + `}`, phase.Staged},
		{config + `,"begun":true}`, phase.Postponed, config + `,"postponements":1,"begun":true,"outcome":"Postponed"}`, phase.Draining},
		{config + `,"tried":true}`, phase.Kept, config + `,"tried":true,"outcome":"Kept"}`, phase.Tried},
		{talos + `,"bootID":"b"}`, phase.NotInstalled, talos + `}`, phase.NotInstalled},
		{talos + `,"bootID":"b"}`, phase.Pulled, talos + `,"prepared":true}`, phase.Pulled},
		{talos + `,"bootID":"b","prepared":true}`, phase.Installing, talos + `,"bootID":"b"}`, phase.Installing},
		{talos + `,"bootID":"b"}`, phase.Installed, talos + `,"bootID":"b","prepared":true}`, phase.Installed},
		{talos + `,"bootID":"b","why":"x"}`, phase.InstallFailed, talos + `,"bootID":"b","why":"x","prepared":true}`, phase.InstallFailed},
		{talos + `,"prepared":true}`, phase.Withdrawing, talos + `,"prepared":true,"withdrawn":true}`, phase.Pulled},
		{talos + `,"bootID":"b"}`, phase.Reverted, talos + `,"bootID":"b","outcome":"Reverted"}`, phase.Installing},
		{talos + `,"bootID":"b","why":"x","prepared":true}`, phase.Reverted, talos + `,"why":"x","outcome":"Reverted"}`, phase.NotInstalled},
	} {
		var r ChangeRecord
		if err := json.Unmarshal([]byte(tc.from), &r); err != nil {
			t.Fatal(err)
		}
		r = r.To(tc.to)
		if got, _ := json.Marshal(r); string(got) != tc.want || r.Phase() != tc.to || r.Reached() != tc.reached {
			t.Errorf("%s to phase %d: got %s, in phase %d after %d, want %s", tc.from, tc.to, got, r.Phase(), r.Reached(), tc.want)
		}
	}
}
