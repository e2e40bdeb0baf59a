package upgrade

import (
	"testing"

	"github.com/maesh/provider-ichor/apis/phase"
)

func TestInstaller(t *testing.T) {
	running, lost := Installation{Phase: phase.Installing, BootID: "now"}, Installation{Phase: phase.Installing, BootID: "earlier"}
	for name, tc := range map[string]struct {
		installer Installer
		want      InstallerAction
		again     bool
	}{
		"New":                {Installer{}, Pull, false},
		"Pulled":             {Installer{Ended: Pull}, Install, false},
		"PullFailed":         {Installer{Ended: Pull, HasFailed: true}, ReportFailedPull, false},
		"Legacy":             {Installer{Ended: Pull, WithReboot: true}, RecordPulled, false},
		"Ended":              {Installer{Recorded: running, Ended: Install, HasFailed: true}, RecordResult, true},
		"NeverTwiceInABoot":  {Installer{Recorded: running, Ended: Pull}, AwaitInstaller, true},
		"InterruptedEarlier": {Installer{Recorded: lost, Ended: Pull}, Install, true},
		"FellBack":           {Installer{Recorded: Installation{Phase: phase.Installed, BootID: "earlier"}}, Pull, false},
		"Postponed":          {Installer{Recorded: Installation{Phase: phase.Installed, BootID: "now"}}, Resume, false},
		"PostponedLegacy":    {Installer{Recorded: Installation{Phase: phase.Pulled}, WithReboot: true}, Resume, false},
	} {
		tc.installer.BootID = "now"
		if got, again := tc.installer.Next(), tc.installer.IsRepetition(); got != tc.want || again != tc.again {
			t.Errorf("%s: got the action %d, a repetition: %t, want %d", name, got, again, tc.want)
		}
	}
}
