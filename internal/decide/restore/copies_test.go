package restore

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/test/fixture"
)

func TestLostMembers(t *testing.T) {
	f, err := fixture.Parse("prod declared=3\ncp-1 voter\ncp-2 voter\ncp-3 voter silent")
	if err != nil {
		t.Fatal(err)
	}
	if got := (Restore{Lost: []facts.MachineID{"id-cp-2", "id-cp-3"}}).LostMembers(f); !slices.Equal(got, []facts.MemberID{0xa3}) {
		t.Errorf("LostMembers() = %x, want only the member of the machine that is not wiped", got)
	}
}

func TestIsForeign(t *testing.T) {
	for name, tc := range map[string]struct {
		last   facts.MemberID
		listed facts.Member
		want   bool
	}{
		"KnownID":            {last: 1, listed: facts.Member{ID: 1, Name: "renamed"}},
		"SameNameOtherID":    {last: 1, listed: facts.Member{ID: 2, Name: "cp-1"}, want: true},
		"UnknownIDSameName":  {listed: facts.Member{ID: 2, Name: "cp-1"}},
		"UnknownIDOtherName": {listed: facts.Member{ID: 2, Name: "other-1"}, want: true},
	} {
		t.Run(name, func(t *testing.T) {
			if got := IsForeign(
				facts.Machine{Hostname: "cp-1", LastMember: tc.last},
				[]facts.Member{tc.listed},
			); got != tc.want {
				t.Errorf("IsForeign() = %t, want %t", got, tc.want)
			}
		})
	}
}

func TestCanProveEmpty(t *testing.T) {
	for name, tc := range map[string]struct {
		service string
		version facts.Known[string]
		want    bool
	}{
		"Failed":           {service: "Failed", version: facts.Of("v1.13.9"), want: true},
		"WaitingForVolume": {service: "Waiting", version: facts.Of("v1.13.9")},
		"DedicatedVolume":  {service: "Failed", version: facts.Of("v1.14.1")},
		"UnknownVersion":   {service: "Failed", version: facts.Unknown[string]("timeout")},
	} {
		t.Run(name, func(t *testing.T) {
			m := facts.Machine{Live: facts.Of(facts.Live{EtcdService: facts.Of(tc.service), TalosVersion: tc.version})}
			if got := CanProveEmpty(m); got != tc.want {
				t.Errorf("CanProveEmpty() = %t, want %t", got, tc.want)
			}
		})
	}
}

// After the bootstrap, the data on the control planes belongs to the restored cluster.
func TestUnsavedAfterBootstrap(t *testing.T) {
	f, err := fixture.Parse("prod declared=1\ncp-1 voter leader")
	if err != nil {
		t.Fatal(err)
	}
	if _, unsaved := Unsaved(f, Restore{}); !unsaved {
		t.Error("Unsaved() = false before the bootstrap, want true")
	}
	if _, unsaved := Unsaved(f, Restore{RecoveryMachine: f.Machines[0].ID}); unsaved {
		t.Error("Unsaved() = true after the bootstrap, want false")
	}
}

func TestCheckSnapshot(t *testing.T) {
	for want, c := range map[string]Candidate{
		"damaged database": {ClusterID: "ours", Damage: "truncated"}, `ID "theirs"`: {ClusterID: "theirs"}, "<nil>": {External: true},
	} {
		if got := fmt.Sprint(CheckSnapshot(c, "ours")); !strings.Contains(got, want) {
			t.Errorf("CheckSnapshot(%+v) = %s, want %s", c, got, want)
		}
	}
}

func TestCanSelect(t *testing.T) {
	unsaved, err := fixture.Parse("prod\ncp-1 voter")
	if err != nil {
		t.Fatal(err)
	}
	got := []bool{
		CanSelect(unsaved, Restore{Named: "nightly"}, true), CanSelect(unsaved, Restore{}, false),
		CanSelect(facts.Cluster{}, Restore{}, true), CanSelect(facts.Cluster{}, Restore{}, false),
	}
	if want := []bool{true, false, false, true}; !slices.Equal(got, want) {
		t.Errorf("named, unsaved, copying, all saved: got %v, want %v", got, want)
	}
}

func TestLag(t *testing.T) {
	for revision, want := range map[int64]string{
		-1: "the API is unreachable",
		6:  "the API is at revision 6, and the snapshot is at revision 7",
		7:  "",
	} {
		if got := Lag(revision, 7); got != want {
			t.Errorf("Lag(%d, 7) = %q, want %q", revision, got, want)
		}
	}
}
