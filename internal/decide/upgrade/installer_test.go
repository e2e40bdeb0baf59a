package upgrade

import "testing"

func TestInstaller(t *testing.T) {
	running, lost := Installation{BootID: "now"}, Installation{BootID: "earlier"}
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
		"FellBack":           {Installer{Recorded: Installation{BootID: "earlier", Prepared: true}}, Pull, false},
		"Postponed":          {Installer{Recorded: Installation{BootID: "now", Prepared: true}}, Resume, false},
		"PostponedLegacy":    {Installer{Recorded: Installation{Prepared: true}, WithReboot: true}, Resume, false},
	} {
		tc.installer.BootID = "now"
		if got, record := tc.installer.Next(), tc.installer.Started(); got != tc.want ||
			record != (Installation{BootID: "now", Again: tc.again}) {
			t.Errorf("%s: got the action %d and the record %+v, want %d", name, got, record, tc.want)
		}
	}
}
