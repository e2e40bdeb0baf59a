package upgrade

import (
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/maesh/provider-ichor/apis/phase"
	"github.com/maesh/provider-ichor/internal/decide/configure"
	"github.com/maesh/provider-ichor/internal/decide/facts"
)

const older, current, newer = "v1.12.11", "v1.13.9", "v1.14.1"

// planInput holds the arguments of Plan.
type planInput struct {
	facts  facts.Cluster
	config configure.Config
	talos  Talos
	last   Installation
}

func TestPlan(t *testing.T) {
	recorded := func(last Installation, changes ...func(*planInput)) func(*planInput) {
		return func(in *planInput) {
			in.config.Last, in.last = configure.Last{Phase: phase.Installed, Change: "image", Talos: newer}, last
			for _, change := range changes {
				change(in)
			}
		}
	}
	rolledBack := func(in *planInput) { in.config.Last.Phase = phase.Withdrawing }
	pullFailed := func(in *planInput) {
		in.config.KeepsKubernetes, in.facts.Machines = true, []facts.Machine{
			{Config: facts.Config{PullFailed: "image"}},
		}
	}
	failed := func(in *planInput) { in.config.Last.Why, in.last.Phase = "no space left", phase.InstallFailed }
	installed := func(changed facts.Known[bool]) Installation {
		return Installation{Phase: phase.Installed, BootID: "boot", EntryChanged: changed}
	}
	otherSchematic := func(desired string) func(*planInput) {
		return func(in *planInput) {
			in.config.Last = configure.Last{
				Phase:  phase.Installed,
				Change: "factory.example.org/installer/" + strings.Repeat("a", 64) + ":" + current,
				Talos:  current,
			}
			in.talos.Desired, in.talos.DesiredSchematic, in.last = current, desired, Installation{Phase: phase.Installed, BootID: "boot"}
		}
	}
	drifted := func(in *planInput) { in.config.Active = facts.Of(false) }
	for name, tc := range map[string]struct {
		change func(*planInput)
		// want lists the version and the flags of the upgrade, or holds part of the error. It is empty without an upgrade.
		want string
	}{
		"Due":             {drifted, newer + " one-way"},
		"UnknownConfig":   {func(in *planInput) { in.config.Active = facts.Known[bool]{} }, ""},
		"UnknownVersion":  {func(in *planInput) { in.talos.Running = facts.Known[string]{} }, ""},
		"NoDowngrade":     {func(in *planInput) { in.talos.Desired = older }, ""},
		"OpenChangeFirst": {func(in *planInput) { in.config.Last.Phase = phase.Staged }, ""},
		"UnsavedConfig":   {func(in *planInput) { in.config.Persistent = facts.Of(false) }, ""},
		"CorrectionFirst": {func(in *planInput) {
			drifted(in)
			in.facts.Machines = []facts.Machine{{Config: facts.Config{Failed: "image"}}}
		}, ""},
		"MirrorFirst": {func(in *planInput) { drifted(in); pullFailed(in) }, ""},
		"PullAgain":   {pullFailed, newer + " one-way"},
		"PullAgainAfterRevert": {func(in *planInput) {
			drifted(in)
			pullFailed(in)
			in.config.Change, in.config.Last = "c1", configure.Last{Phase: phase.Reverted, Change: "c1"}
		}, newer + " one-way"},
		"KubernetesPullFirst": {func(in *planInput) { in.config.KeepsKubernetes = true }, ""},
		"RequestedAgainAfterRollback": {
			recorded(Installation{Phase: phase.Installed, BootID: "earlier"}, rolledBack), newer + " one-way",
		},
		"RequestedAgainDuringRollback": {
			recorded(Installation{Phase: phase.Installed, BootID: "boot"}, rolledBack), newer + " default prepared withdrawn",
		},
		"Schematic":            {func(in *planInput) { in.talos.Desired, in.talos.DesiredSchematic = current, "other" }, current},
		"Legacy":               {func(in *planInput) { in.talos.Running, in.talos.Desired = facts.Of(older), current }, current + " with-reboot"},
		"ConfigFirst":          {func(in *planInput) { drifted(in); in.talos.NeedsConfig = true }, ""},
		"WrongPlatform":        {func(in *planInput) { in.talos.ImageErr = errors.New("not for aws") }, "error: not for aws"},
		"ExperimentalArgs":     {func(in *planInput) { in.talos.ExperimentalEtcdArgs = []string{"b", "a", "b"} }, "error: start with a, b."},
		"TwoMinors":            {func(in *planInput) { in.talos.Running = facts.Of(older) }, "error: one minor version at a time"},
		"Installing":           {recorded(Installation{Phase: phase.Installing, BootID: "boot"}), newer + " one-way"},
		"EndedUnobserved":      {recorded(Installation{Phase: phase.Installing, BootID: "boot", Ended: true}), newer + " one-way prepared"},
		"Installed":            {recorded(Installation{Phase: phase.Installed, BootID: "boot"}), newer + " default one-way prepared"},
		"FellBack":             {recorded(Installation{Phase: phase.Installed, BootID: "earlier"}), newer + " fell-back one-way"},
		"Interrupted":          {recorded(Installation{Phase: phase.Installing, BootID: "earlier"}), newer + " one-way"},
		"InterruptedTwice":     {recorded(Installation{Phase: phase.Installing, BootID: "earlier", Again: true}), newer + " fell-back one-way"},
		"FailedEarly":          {recorded(installed(facts.Of(false)), failed), newer + " fell-back"},
		"FailedLate":           {recorded(installed(facts.Of(true)), failed), newer + " default prepared withdrawn"},
		"FailedWithGRUB":       {recorded(installed(facts.Unknown[bool]("GRUB")), failed), newer + " prepared withdrawn"},
		"FailedAndRollingBack": {recorded(installed(facts.Of(false)), failed, rolledBack), newer + " prepared"},
		"FailedAndRolledBack":  {recorded(Installation{Phase: phase.Installed, BootID: "earlier"}, failed, rolledBack), newer + " fell-back one-way"},
		"SchematicInstalled":   {otherSchematic("new"), current + " default prepared"},
		"SchematicWithdrawn":   {otherSchematic(""), current + " default prepared withdrawn"},
		"Withdrawn": {
			recorded(Installation{Phase: phase.Installed, BootID: "boot"}, func(in *planInput) { in.talos.Desired = current }),
			newer + " default prepared withdrawn",
		},
	} {
		in := planInput{
			config: configure.Config{BootID: facts.Of("boot"), Active: facts.Of(true), Persistent: facts.Of(true)},
			talos:  Talos{Running: facts.Of(current), Desired: newer, Schematic: facts.Of("own"), Image: "image"},
		}
		tc.change(&in)
		c, err := Plan(in.facts, in.config, in.talos, in.last)
		if part, fails := strings.CutPrefix(tc.want, "error: "); fails || err != nil {
			if !fails || err == nil || !strings.Contains(err.Error(), part) || c.IsUpgrade() {
				t.Errorf("%s: error %v, want %q", name, err, tc.want)
			}
		} else if got := describe(c); got != tc.want || c.IsUpgrade() != (got != "") {
			t.Errorf("%s: got %q, want %q", name, got, tc.want)
		}
	}
}

func describe(c configure.Config) string {
	u := c.Upgrade
	flags := map[string]bool{
		"prepared": u.Prepared, "default": u.IsDefaultBoot, "fell-back": u.FellBack, "with-reboot": u.WithReboot, "one-way": u.Irreversible,
		"withdrawn": c.Withdrawn,
	}
	maps.DeleteFunc(flags, func(_ string, set bool) bool { return !set })
	return strings.TrimSpace(u.Version + " " + strings.Join(slices.Sorted(maps.Keys(flags)), " "))
}

func TestInstallerEnded(t *testing.T) {
	if !facts.Is(InstallerEnded(time.Second, false), false) || !facts.Is(InstallerEnded(time.Hour, true), false) {
		t.Error("an installer that may not have started, or whose result this process knows, counts as ended")
	}
	if InstallerEnded(5*time.Minute, false).IsKnown() || !facts.Is(InstallerEnded(time.Hour, false), true) {
		t.Error("the machine must be queried until the installer counts as hanging")
	}
}

func TestReplacedBootEntry(t *testing.T) {
	for name, tc := range map[string]struct {
		version string
		last    Installation
		want    bool
	}{
		"NotStarted":     {newer, Installation{}, false},
		"FellBack":       {newer, Installation{Phase: phase.Installing, BootID: "earlier"}, true},
		"Booted":         {current, Installation{Phase: phase.Installed, BootID: "earlier"}, false},
		"OtherSchematic": {current, Installation{Phase: phase.Installing, BootID: "boot"}, true},
	} {
		if got := ReplacedBootEntry(tc.version, tc.last, facts.Live{TalosVersion: facts.Of(current), BootID: facts.Of("boot")}); got != tc.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}

func TestEntryChanged(t *testing.T) {
	const before = "Talos-" + current + ".efi"
	for after, want := range map[string]bool{before: false, "Talos-" + older + ".efi": false, "Talos-" + current + "~1.efi": true} {
		if !facts.Is(EntryChanged(before, after, current), want) {
			t.Errorf("the entry %s must count as changed: %t", after, want)
		}
	}
	if EntryChanged("", "", newer).IsKnown() {
		t.Error("a missing entry counts as known")
	}
}
