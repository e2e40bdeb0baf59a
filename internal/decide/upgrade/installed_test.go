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
		"Same":                    {Installed{Version: current, Desired: current, Cluster: []string{current}, IsControlPlane: true}, ""},
		"OneMinorBehind":          {Installed{Version: current, Desired: newer, Cluster: []string{newer}}, ""},
		"TwoMinorsBehind":         {Installed{Version: older, Desired: newer}, "would skip a minor version"},
		"NewerMinor":              {Installed{Version: newer, Desired: current}, "does not downgrade"},
		"NewerPatch":              {Installed{Version: "v1.13.10", Desired: current}, ""},
		"NewerPatchAndOtherImage": {Installed{Version: "v1.13.10", Desired: current, ChangesSchematic: true}, "does not downgrade"},
		"OlderEtcd":               {Installed{Version: current, Desired: newer, Cluster: []string{current, newer}, IsControlPlane: true}, "etcd"},
		"SameEtcd":                {Installed{Version: older, Desired: current, Cluster: []string{current}, IsControlPlane: true}, ""},
		"FirstControlPlane":       {Installed{Version: current, Desired: newer, IsControlPlane: true}, ""},
	} {
		if err := tc.machine.Check(); (err == nil) != (tc.want == "") || (err != nil && !strings.Contains(err.Error(), tc.want)) {
			t.Errorf("%s: got %v, want %q", name, err, tc.want)
		}
	}
}

func TestIgnoredInstallerNotice(t *testing.T) {
	if got := (Talos{WasIgnored: true}).Notice(""); !strings.Contains(got, "ichor.maesh.dev/retry") {
		t.Errorf("the notice %q lacks the next step", got)
	}
}
