package upgrade

import (
	"strings"
	"testing"
)

func TestInstalled(t *testing.T) {
	for name, tc := range map[string]struct {
		machine Installed
		want    string
	}{
		"Same":                    {Installed{Version: current, Desired: current, Members: []string{current}, IsControlPlane: true}, ""},
		"OneMinorBehind":          {Installed{Version: current, Desired: newer, Members: []string{newer}}, ""},
		"TwoMinorsBehind":         {Installed{Version: older, Desired: newer}, "would skip a minor version"},
		"NewerMinor":              {Installed{Version: newer, Desired: current}, "does not downgrade"},
		"NewerPatch":              {Installed{Version: "v1.13.10", Desired: current}, ""},
		"NewerPatchAndOtherImage": {Installed{Version: "v1.13.10", Desired: current, ChangesSchematic: true}, "does not downgrade"},
		"OlderEtcd":               {Installed{Version: current, Desired: newer, Members: []string{newer}, IsControlPlane: true}, "too old to join"},
		"DuringUpgrade":           {Installed{Version: current, Desired: newer, Members: []string{current, newer}, IsControlPlane: true}, ""},
		"EtcdCannotBeUpgraded":    {Installed{Version: "v1.13.0", Desired: newer, IsControlPlane: true}, "too old for an upgrade"},
		"SameEtcd":                {Installed{Version: older, Desired: current, Members: []string{current}, IsControlPlane: true}, ""},
		"FirstControlPlane":       {Installed{Version: current, Desired: newer, IsControlPlane: true}, ""},
	} {
		if err := tc.machine.Check(); (err == nil) != (tc.want == "") || (err != nil && !strings.Contains(err.Error(), tc.want)) {
			t.Errorf("%s: got %v, want %q", name, err, tc.want)
		}
	}
}

func TestTakesTaint(t *testing.T) {
	if !(Installed{IsBootstrapped: true}).TakesTaint() || !(Installed{IsControlPlane: true}).TakesTaint() ||
		(Installed{IsControlPlane: true, IsBootstrapped: true}).TakesTaint() {
		t.Error("only a control plane that joins a running cluster must take workloads before its upgrade")
	}
}
