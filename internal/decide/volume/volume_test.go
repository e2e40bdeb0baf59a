package volume

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/internal/decide/facts"
)

var (
	nodeID = facts.VolumeKey{Type: "nodeID"}
	static = facts.VolumeKey{Slot: 1, Type: "static"}
	locked = facts.VolumeKey{Type: "tpm", LockedToState: true}
)

func keys(all ...facts.VolumeKey) facts.VolumeSpec { return facts.VolumeSpec{Keys: all} }

func failing(slot int, v Format) Format {
	v.KeyErrors = []KeyError{{Slot: slot}}
	return v
}

func TestConflict(t *testing.T) {
	both := keys(nodeID, static)
	for name, tc := range map[string]struct {
		v       Format
		want    string
		changes bool
	}{
		"Unchanged":       {v: Assume(State, both, both)},
		"Enabled":         {v: Assume(State, keys(), both), want: "enables"},
		"Disabled":        {v: Assume(State, both, keys()), want: "disables", changes: true},
		"Added":           {v: Assume(State, keys(nodeID), both), changes: true},
		"Removed":         {v: Assume(State, both, keys(static)), changes: true},
		"Replaced":        {v: Assume(State, keys(nodeID), keys(static)), want: "replaces", changes: true},
		"RemovedFailed":   {v: failing(1, Assume(State, both, keys(nodeID))), changes: true},
		"RemovedWorking":  {v: failing(1, Assume(State, both, keys(static))), want: "keeps only", changes: true},
		"Repair":          {v: Format{Name: State, Failure: "no key", Encrypted: true, Running: keys(nodeID), Desired: keys(static)}, changes: true},
		"UnknownSlot":     {v: failing(-1, Assume(State, both, keys(nodeID))), want: "keeps only", changes: true},
		"OtherFilesystem": {v: Assume("u-data", facts.VolumeSpec{Filesystem: "xfs"}, facts.VolumeSpec{Filesystem: "ext4"}), want: "changes"},
	} {
		t.Run(name, func(t *testing.T) {
			if got := tc.v.Conflict(); !strings.HasPrefix(got, tc.want) || (got == "") != (tc.want == "") || tc.v.ChangesKeys() != tc.changes {
				t.Errorf("Conflict() = %q, ChangesKeys() = %t; want %q, %t", got, tc.v.ChangesKeys(), tc.want, tc.changes)
			}
			if got := tc.v.Remedy(); strings.Contains(got, "remove the machine") != (tc.v.Name == State) {
				t.Errorf("Remedy() = %q, but a removal wipes only system volumes", got)
			}
		})
	}
}

func TestKeepsOpeningKey(t *testing.T) {
	v := Assume(State, keys(nodeID, static), keys(static))
	for slot, want := range map[*int]bool{nil: false, new(0): false, new(1): true} {
		if v.OpenedBy = slot; v.KeepsOpeningKey() != want {
			t.Errorf("%+v: want %t", v, want)
		}
	}
}

func TestMayFailInNextBoot(t *testing.T) {
	for name, tc := range map[string]struct {
		openedBy *int
		errors   []KeyError
		want     bool
	}{
		"NoError":            {openedBy: new(7)},
		"OpeningKeyRemains":  {openedBy: new(0), errors: []KeyError{{Slot: 1}}},
		"OtherKeyIsUntested": {openedBy: new(7), errors: []KeyError{{Slot: 1}}, want: true},
		"UnknownOpeningKey":  {errors: []KeyError{{Slot: 1}}},
		"AllKeysFailed":      {errors: []KeyError{{Slot: -1}}, want: true},
	} {
		v := Assume(State, keys(nodeID, static), keys(nodeID, static))
		if v.OpenedBy, v.KeyErrors = tc.openedBy, tc.errors; v.MayFailInNextBoot() != tc.want {
			t.Errorf("%s: got %t", name, !tc.want)
		}
	}
}

func TestIsLockedToState(t *testing.T) {
	opened := func(running facts.VolumeSpec, types ...string) Format {
		return Format{Running: running, LockedToState: true, KeyTypes: types}
	}
	mixed, sameType := keys(locked, static), keys(locked, facts.VolumeKey{Slot: 1, Type: "tpm"})
	for name, tc := range map[string]struct {
		v                  Format
		isUnmodified, want bool
	}{
		"Unencrypted":           {},
		"OpenedByOtherKey":      {v: Format{Running: mixed}},
		"Closed":                {v: Format{Running: mixed, Closed: true}, want: true},
		"AllKeys":               {v: opened(keys(locked), "tpm"), isUnmodified: true, want: true},
		"RecoveryKey":           {v: opened(mixed, "static", "tpm")},
		"RecoveryKeyFailed":     {v: failing(1, opened(mixed, "static", "tpm")), isUnmodified: true, want: true},
		"RecoveryKeyNotTried":   {v: opened(mixed, "tpm"), want: true},
		"SameTypeAfterBoot":     {v: opened(sameType, "tpm"), isUnmodified: true},
		"SameTypeWithoutReboot": {v: opened(sameType, "tpm"), want: true},
		"UnlockedWithoutReboot": {v: opened(keys(static), "static"), want: true},
	} {
		if got := tc.v.IsLockedToState(tc.isUnmodified); got != tc.want {
			t.Errorf("%s: IsLockedToState() = %t, want %t", name, got, tc.want)
		}
	}
}

func TestCheckNodeID(t *testing.T) {
	for uuid, isRejected := range map[string]bool{
		"": true, "03000200-0400-0500-0006-000700080009": true, "ffffffff-ffff-ffff-ffff-ffffffffffff": true,
		"00000000-0000-0000-0012-3456789abcde": false, "00000000-0000-0000-0002-3456789abcde": true,
	} {
		if err := CheckNodeID(uuid, map[string]facts.VolumeSpec{State: keys(nodeID), "EPHEMERAL": {}}); (err != nil) != isRejected {
			t.Errorf("%q: %v, want an error: %t", uuid, err, isRejected)
		}
		if err := CheckNodeID(uuid, map[string]facts.VolumeSpec{State: keys(nodeID, static)}); err != nil {
			t.Errorf("%q with a second key: %v", uuid, err)
		}
	}
}

func TestReset(t *testing.T) {
	one := func(v facts.Volume, wipe ...string) facts.Machine {
		v.Name = "u-data"
		return facts.Machine{
			Name: "w-1", Volumes: facts.Of([]facts.Volume{{Name: "ETCD", Directory: true}, v}),
			Wipe: wipe,
		}
	}
	disposable, deleting := one(facts.Volume{LockedToState: true}, "u-typo"), one(facts.Volume{}, "u-typo")
	disposable.Disposable, deleting.Deleting = true, true
	for name, tc := range map[string]struct {
		m       facts.Machine
		reason  reasons.Reason
		labels  string
		isNamed bool
	}{
		"Kept":              {m: one(facts.Volume{OnSystemDisk: true})},
		"Listed":            {m: one(facts.Volume{}, "u-data", "STATE"), labels: "u-data STATE", isNamed: true},
		"Locked":            {m: one(facts.Volume{LockedToState: true}), reason: reasons.VolumeNotListed, isNamed: true},
		"LockedAndMissing":  {m: one(facts.Volume{LockedToState: true, Missing: true}, "u-data"), isNamed: true},
		"Directory":         {m: one(facts.Volume{Directory: true}), reason: reasons.VolumeNotListed, isNamed: true},
		"DirectoryIsListed": {m: one(facts.Volume{Directory: true}, "u-data", "ETCD"), isNamed: true},
		"MetaOnSameDisk":    {m: one(facts.Volume{OnSystemDisk: true}, "META"), reason: reasons.VolumeNotListed, labels: "META", isNamed: true},
		"MetaOnOtherDisk":   {m: one(facts.Volume{}, "META"), labels: "META"},
		"Misspelled":        {m: deleting, reason: reasons.VolumeNotFound},
		"Missing":           {m: one(facts.Volume{Missing: true}, "u-data"), reason: reasons.VolumeNotFound, isNamed: true},
		"Unknown":           {m: facts.Machine{Declared: facts.Declared{Wipe: []string{"u-logs"}}}, reason: reasons.VolumesUnknown, labels: "u-logs"},
		"Disposable":        {m: disposable, isNamed: true},
	} {
		t.Run(name, func(t *testing.T) {
			var reason reasons.Reason
			if r := CheckReset(tc.m); r != nil {
				reason = r.Reason
			}
			got := []any{reason, strings.Join(Labels(tc.m), " "), strings.Contains(DescribeReset(tc.m), "u-data")}
			if diff := cmp.Diff([]any{tc.reason, tc.labels, tc.isNamed}, got); diff != "" {
				t.Errorf("reason, labels, and whether the plan names the volume: -want, +got:\n%s", diff)
			}
		})
	}
}

func TestInstallation(t *testing.T) {
	two := []string{"/dev/sda", "/dev/sdb"}
	if err := (Installation{IsSelector: true, Matches: two}).Check(); err == nil || !strings.Contains(err.Error(), "/dev/sda, /dev/sdb") {
		t.Errorf("two matches: %v", err)
	}
	if err := (Installation{Disks: two}).Check(); err == nil || !strings.Contains(err.Error(), "has these disks: /dev/sda, /dev/sdb") {
		t.Errorf("without a match: got %v", err)
	}
	for _, i := range []Installation{{IsSelector: true, Matches: two[:1]}, {IsSelector: true, IsInstalled: true, Matches: two}} {
		if err := i.Check(); err != nil {
			t.Errorf("%+v: %v", i, err)
		}
	}
}

func TestKept(t *testing.T) {
	m := facts.Machine{
		Volumes: facts.Of([]facts.Volume{
			{Name: "EPHEMERAL"}, {Name: "u-data"}, {Name: "u-wiped"}, {Name: "u-directory", Directory: true},
		}),
		Wipe: []string{"u-wiped"},
	}
	if got := strings.Join(Kept(m), ","); got != "u-data" {
		t.Errorf("Kept() = %q, want u-data", got)
	}
}
