package configure

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"

	"github.com/maesh/provider-ichor/apis/phase"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/decide/volume"
	"github.com/maesh/provider-ichor/internal/test/fixture"
)

// boot is what machines of stories are in unless they say otherwise.
var boot = facts.Of("boot-1")

// compared is a configuration that was read in the boot of stories.
func compared(active, persistent, needsReboot facts.Known[bool]) Config {
	return Config{BootID: boot, Active: active, Persistent: persistent, NeedsReboot: needsReboot}
}

const talos = "v1.14.1"

var (
	lastUpgrade = Last{Phase: phase.Installed, Change: "image", Talos: talos}
	lastFailure = Last{Phase: phase.InstallFailed, Change: "image", Talos: talos, Why: "no space left on device"}
)

// upgrade returns c as an upgrade to the Talos version of the stories.
func upgrade(u Upgrade, c Config) Config {
	u.Version, u.Image = talos, "image"
	c.Kind, c.Upgrade, c.BootID = TalosUpgrade, u, boot
	return c
}

// kubelet is a machine that is to run another minor version of its kubelet.
func kubelet(last Last, timer Timer) Config {
	return Config{
		BootID: boot, Active: facts.Of(false), Persistent: facts.Of(false), NeedsReboot: facts.Of(false), Change: "c1", Drain: true,
		Last: last, Underway: last.Change != "", Timer: timer,
	}
}

// state returns an encrypted STATE volume. Each digit is the key in that slot, and failed has the keys that Talos could not enroll.
func state(running, desired, failed string) volume.Format {
	spec := func(slots string) (s facts.VolumeSpec) {
		for _, slot := range slots {
			s.Keys = append(s.Keys, facts.VolumeKey{Slot: int(slot - '0')})
		}
		return s
	}
	v := volume.Format{Name: volume.State, Encrypted: true, Running: spec(running), Desired: spec(desired),
		OpenedBy: new(0)}
	for _, k := range spec(failed).Keys {
		v.KeyErrors = append(v.KeyErrors, volume.KeyError{Slot: k.Slot, Message: "error adding key slot"})
	}
	return v
}

func unencrypted(v volume.Format) volume.Format { v.Encrypted = false; return v }
func closed(v volume.Format) volume.Format      { v.Closed = true; return v }
func failed(v volume.Format) volume.Format      { v.Closed, v.Failure = true, "no key"; return v }
func userVolume(v volume.Format) volume.Format  { v.Name = "u-data"; return v }

// withVolume returns a pending change to a volume. If active is true, the machine already runs it in try mode.
func withVolume(active bool, v volume.Format) Config {
	c := compared(facts.Of(active), facts.Of(false), facts.Of(false))
	c.Volumes = []volume.Format{v}
	return c
}

// beforeKeyChange returns a key change that is not staged yet.
func beforeKeyChange(v volume.Format, k Keys) Config {
	c := compared(facts.Of(false), facts.Of(false), facts.Of(true))
	c.Volumes, c.Keys = []volume.Format{v}, k
	return c
}

// afterKeyChange returns a key change that the machine has booted with.
func afterKeyChange(v volume.Format, activeIn string) Config {
	c := compared(facts.Of(true), facts.Of(true), facts.Of(true))
	c.Volumes, c.Last, c.Underway = []volume.Format{{Name: "EPHEMERAL"}, v}, Last{Phase: phase.Tried, Change: "c1"}, true
	c.Keys = Keys{ActiveIn: activeIn, Unmodified: true, Changed: beforeKeyChange(v, Keys{}).ChangedKeys()}
	return c
}

// postponedTwice returns a change whose second drain has timed out five minutes ago.
func postponedTwice(blockersRemain bool) Config {
	c := compared(facts.Of(false), facts.Of(true), facts.Of(true))
	c.Last, c.BlockersRemain = Last{Phase: phase.Postponed, Change: "c1", Postponements: 2, Blockers: "apps/db"}, blockersRemain
	return Timing{SinceRecord: 5 * time.Minute, DrainTimeout: 10 * time.Minute}.Apply(c)
}

// configs are the configurations that stories speak of.
var configs = map[string]Config{
	"withdrawn":         upgrade(Upgrade{Prepared: true, IsDefaultBoot: true}, Config{Last: lastUpgrade, Withdrawn: true}),
	"withdrawn-unknown": upgrade(Upgrade{Prepared: true}, Config{Last: lastUpgrade, Withdrawn: true}),
	"withdrawn-booted":  {BootID: boot, Active: facts.Of(true), Persistent: facts.Of(true), Last: lastUpgrade, Withdrawn: true},
	"withdrawing":       upgrade(Upgrade{}, Config{Last: Last{Phase: phase.Withdrawing, Change: "image", Talos: talos}, Underway: true}),
	"withdrawn-schematic": upgrade(
		Upgrade{Prepared: true, IsDefaultBoot: true},
		Config{Last: Last{Phase: phase.Installed, Change: "image", Talos: "v1.13.9"}, Withdrawn: true},
	),
	"failed-early":     upgrade(Upgrade{FellBack: true}, Config{Last: lastFailure, Underway: true}),
	"failed-late":      upgrade(Upgrade{Prepared: true, IsDefaultBoot: true}, Config{Last: lastFailure, Withdrawn: true, Underway: true}),
	"failed-with-grub": upgrade(Upgrade{Prepared: true}, Config{Last: lastFailure, Withdrawn: true, Underway: true}),
	"installed-idle":   upgrade(Upgrade{Prepared: true}, Config{Last: lastUpgrade}),
	"withdrawn-and-drifted": {
		BootID: boot, Active: facts.Of(false), Persistent: facts.Of(false), NeedsReboot: facts.Of(false), Change: "c1", Last: lastUpgrade,
		Withdrawn: true, Timer: Overdue,
	},
	"keeps-kubernetes": {
		BootID: boot, Active: facts.Of(false), Persistent: facts.Of(false), NeedsReboot: facts.Of(false), KeepsKubernetes: true,
	},

	"same":    {BootID: boot, Active: facts.Of(true), Persistent: facts.Of(true)},
	"drifted": {BootID: boot, Active: facts.Of(false), Persistent: facts.Of(false), NeedsReboot: facts.Of(false)},
	"differs": {BootID: boot, Active: facts.Of(false), Persistent: facts.Of(false), NeedsReboot: facts.Of(true)},
	"staged":  {BootID: boot, Active: facts.Of(false), Persistent: facts.Of(true), NeedsReboot: facts.Of(true)},
	"just":    {BootID: boot, Active: facts.Of(true), Persistent: facts.Of(true), Underway: true, Recent: true},
	"watched": {BootID: boot, Active: facts.Of(true), Persistent: facts.Of(true), Underway: true},
	"tried": {
		BootID:     boot,
		Active:     facts.Of(true),
		Persistent: facts.Of(false),
		Last:       Last{Phase: phase.Tried, Change: "c1"},
		Underway:   true,
		Timer:      TryRunning,
	},
	"went-back": {
		BootID: boot, Active: facts.Of(false), Persistent: facts.Of(false), NeedsReboot: facts.Of(false),
		Change: "c1", Last: Last{Phase: phase.Tried, Change: "c1", With: "the desired configuration (generation 7)"}, Underway: true,
	},
	"unmonitored": {
		BootID: boot, Active: facts.Of(false), Persistent: facts.Of(false), NeedsReboot: facts.Of(false),
		Change: "c1", Last: Last{Phase: phase.Tried, Change: "c1"}, Underway: true, Timer: TryUnmonitored,
	},
	"unmonitored-twice": {
		BootID:      boot,
		Active:      facts.Of(false),
		Persistent:  facts.Of(false),
		NeedsReboot: facts.Of(false),
		Change:      "c1",
		Last:        Last{Phase: phase.Tried, Change: "c1", With: "the desired configuration", Repeated: true},
		Underway:    true,
		Timer:       TryUnmonitored,
	},
	"never-came": {
		BootID: boot, Active: facts.Of(false), Persistent: facts.Of(false), NeedsReboot: facts.Of(false),
		Change: "c1", Last: Last{Phase: phase.Tried, Change: "c1"}, Underway: true, Timer: TryRunning,
	},
	"reverted": {
		BootID: boot, Active: facts.Of(false), Persistent: facts.Of(false), NeedsReboot: facts.Of(false),
		Change: "c1", Last: Last{Phase: phase.Reverted, Change: "c1", With: "the desired configuration (generation 7)"},
	},
	"corrected": {
		BootID: boot, Active: facts.Of(false), Persistent: facts.Of(false), NeedsReboot: facts.Of(false),
		Change: "c2", Last: Last{Phase: phase.Reverted, Change: "c1"},
	},
	"changed-again": {
		BootID: boot, Active: facts.Of(false), Persistent: facts.Of(false), NeedsReboot: facts.Of(false),
		Change: "c2", Last: Last{Phase: phase.Tried, Change: "c1"}, Underway: true, Timer: TryRunning, Undo: ByProvider,
	},
	"reboot-during-try": {
		BootID: boot, Active: facts.Of(false), Persistent: facts.Of(false), NeedsReboot: facts.Of(true),
		Change: "c2", Last: Last{Phase: phase.Tried, Change: "c1"}, Underway: true, Timer: TryRunning, Undo: ByProvider,
	},
	"changed-again-disk-unreadable": {
		BootID: boot, Active: facts.Of(false), Persistent: facts.Of(false), NeedsReboot: facts.Of(false),
		Change: "c2", Last: Last{Phase: phase.Tried, Change: "c1"}, Underway: true, Timer: TryRunning, Undo: ByTalos,
	},
	"tried-without-cni": {
		BootID: boot, Active: facts.Of(true), Persistent: facts.Of(false), Underway: true, Timer: TryRunning,
		Last: Last{Phase: phase.Tried, Change: "c1", NodeBefore: facts.NodeNotReady},
	},
	"corrected-after-ready": {
		BootID: boot, Active: facts.Of(false), Persistent: facts.Of(false), NeedsReboot: facts.Of(false),
		Change: "c2", Last: Last{Phase: phase.Reverted, Change: "c1", Recovering: true, NodeBefore: facts.NodeReady},
	},
	"kept-but-unsaved": {BootID: boot, Active: facts.Of(true), Persistent: facts.Of(false), Last: Last{Phase: phase.Kept, Change: "c1"}},
	"disk-unknown": {
		BootID:     boot,
		Active:     facts.Of(true),
		Persistent: facts.Unknown[bool]("no response"),
		Last:       Last{Phase: phase.Tried, Change: "c1"},
	},
	"encrypt":             withVolume(false, unencrypted(state("", "0", ""))),
	"encrypt-tried":       withVolume(true, unencrypted(state("0", "0", ""))),
	"encrypt-undone":      withVolume(false, unencrypted(state("0", "", ""))),
	"decrypt":             withVolume(false, state("0", "", "")),
	"decrypt-undone":      withVolume(false, state("", "0", "")),
	"replace-key":         withVolume(false, state("0", "1", "")),
	"replace-user-key":    withVolume(false, userVolume(state("0", "1", ""))),
	"add-key":             beforeKeyChange(state("0", "01", ""), Keys{}),
	"remove-key":          beforeKeyChange(state("01", "1", ""), Keys{ActiveIn: "boot-0", EnrolledIn: "boot-0"}),
	"remove-untested":     beforeKeyChange(state("01", "1", ""), Keys{ActiveIn: "boot-0", EnrolledIn: "boot-1"}),
	"key-opens-nothing":   afterKeyChange(failed(userVolume(state("01", "1", ""))), ""),
	"remove-enrolled-key": beforeKeyChange(state("01", "1", "1"), Keys{ActiveIn: "boot-0"}),
	"remove-failed-key":   beforeKeyChange(state("01", "0", "1"), Keys{ActiveIn: "boot-0"}),
	"remove-unrecorded":   beforeKeyChange(state("01", "1", ""), Keys{Unmodified: true}),
	"remove-recorded":     beforeKeyChange(state("01", "1", ""), Keys{ActiveIn: "boot-1"}),
	"remove-closed":       beforeKeyChange(closed(state("01", "1", "")), Keys{ActiveIn: "boot-0"}),
	"remove-user-key":     beforeKeyChange(userVolume(state("01", "1", "")), Keys{Unmodified: true}),
	"key-first-boot":      afterKeyChange(state("0", "01", ""), ""),
	"key-recorded":        afterKeyChange(state("0", "01", ""), "boot-1"),
	"key-enrolled":        afterKeyChange(state("0", "01", ""), "boot-0"),
	"last-key-failed":     afterKeyChange(state("1", "1", "1"), ""),
	"key-failed":          afterKeyChange(state("0", "01", "1"), "boot-0"),
	"user-key-enrolled":   afterKeyChange(userVolume(state("0", "01", "")), ""),
	"rebooted": {
		BootID:     boot,
		Active:     facts.Of(true),
		Persistent: facts.Of(true),
		Last:       Last{Phase: phase.Tried, Change: "c1"},
		Underway:   true,
	},
	"too-long": {
		BootID: boot, Active: facts.Of(false), Persistent: facts.Of(true), NeedsReboot: facts.Of(true),
		Change: "c1", Last: Last{Phase: phase.Staged, Change: "c1"}, Underway: true, Timer: Overdue,
	},
	"postponed": {
		BootID: boot, Active: facts.Of(false), Persistent: facts.Of(true), NeedsReboot: facts.Of(true),
		Change: "c1", Last: Last{Phase: phase.Postponed, Change: "c1"}, Underway: true,
	},
	"too-long-again": {
		BootID: boot, Active: facts.Of(false), Persistent: facts.Of(true), NeedsReboot: facts.Of(true),
		Change: "c1", Last: Last{Phase: phase.Staged, Change: "c1", Blockers: "apps/db"}, Underway: true, Timer: Overdue,
	},
	"backing-off": postponedTwice(true),
	"unblocked":   postponedTwice(false),
	"tried-with-agents": {
		BootID:     boot,
		Active:     facts.Of(true),
		Persistent: facts.Of(false),
		Last:       Last{Phase: phase.Tried, Change: "c1", WorkedBefore: "api-port,cni"},
		Underway:   true,
	},
	"tried-correction": {
		BootID: boot, Active: facts.Of(true), Persistent: facts.Of(false), Underway: true,
		Last: Last{Phase: phase.Tried, Change: "c2", WorkedBefore: "cni", FailingPods: "system/cni-1"},
	},
	"corrects-agents": {
		BootID: boot, Active: facts.Of(false), Persistent: facts.Of(false), NeedsReboot: facts.Of(false),
		Change: "c2", Last: Last{Phase: phase.Tried, Change: "c1", WorkedBefore: "cni"}, Underway: true,
	},
	"swaps-ca": {
		BootID: boot, Active: facts.Of(false), Persistent: facts.Of(false), NeedsReboot: facts.Of(false), Change: "c1", SwapsKubernetesCA: true,
	},
	"swaps-ca-with-reboot": {
		BootID: boot, Active: facts.Of(false), Persistent: facts.Of(false), NeedsReboot: facts.Of(true), Change: "c1", SwapsKubernetesCA: true,
	},
	"older":           upgrade(Upgrade{}, Config{}),
	"older-at-reboot": upgrade(Upgrade{WithReboot: true}, Config{}),
	"saves": {
		BootID:           boot,
		Active:           facts.Of(false),
		Persistent:       facts.Of(true),
		NeedsReboot:      facts.Of(true),
		HasSnapshotStore: true,
	},
	"new-etcd": upgrade(Upgrade{Irreversible: true}, Config{HasSnapshotStore: true}),
	"new-api-server": {
		BootID:           boot,
		Active:           facts.Of(false),
		Persistent:       facts.Of(false),
		NeedsReboot:      facts.Of(false),
		Irreversible:     true,
		HasSnapshotStore: true,
	},
	"new-etcd-unsaved":    upgrade(Upgrade{Irreversible: true}, Config{}),
	"installed":           upgrade(Upgrade{Prepared: true}, Config{Last: lastUpgrade, Underway: true}),
	"installed-at-reboot": upgrade(Upgrade{Prepared: true, WithReboot: true}, Config{Last: lastUpgrade, Underway: true}),
	"fell-back":           upgrade(Upgrade{FellBack: true}, Config{Last: lastUpgrade, Underway: true}),
	"rolled-back":         upgrade(Upgrade{}, Config{Last: Last{Phase: phase.Reverted, Change: "image", Talos: talos}}),
	"refused": upgrade(
		Upgrade{}, Config{Last: Last{Phase: phase.Reverted, Change: "image", Talos: talos, Why: "the installer exited with code 4: no"}},
	),
	"upgraded": {BootID: boot, Active: facts.Of(true), Persistent: facts.Of(true), Last: lastUpgrade, Underway: true},
	"upgraded-and-drifted": {
		BootID: boot, Active: facts.Of(false), Persistent: facts.Of(false), NeedsReboot: facts.Of(false), Change: "c1", Last: lastUpgrade,
		Underway: true,
	},
	"upgraded-and-drifted-for-long": {
		BootID: boot, Active: facts.Of(false), Persistent: facts.Of(false), NeedsReboot: facts.Of(false), Change: "c1", Last: lastUpgrade,
		Underway: true, Timer: Overdue,
	},
	"upgraded-and-unhealthy": {
		BootID: boot, Active: facts.Of(false), Persistent: facts.Of(false), NeedsReboot: facts.Of(false), Change: "c1",
		Last: Last{Phase: phase.Installed, Change: "image", Talos: talos, NodeBefore: facts.NodeReady}, Underway: true, Timer: Overdue,
	},
	"other-kubelet":     kubelet(Last{}, 0),
	"draining":          kubelet(Last{Phase: phase.Draining, Change: "c1"}, 0),
	"draining-for-long": kubelet(Last{Phase: phase.Draining, Change: "c1"}, Overdue),
	"not-drained":       kubelet(Last{Phase: phase.Postponed, Change: "c1"}, 0),
	"unknown":           {BootID: boot, Active: facts.Unknown[bool]("cannot read the machine configuration: not authorized")},
	"unread": {
		BootID:      facts.Unknown[string]("no response within 10s"),
		Active:      facts.Of(false),
		Persistent:  facts.Of(true),
		NeedsReboot: facts.Of(true),
	},
}

// TestScenarios looks at changes before each of their steps. Run it with -rewrite to write down what is decided now, and
// commit that only if you understand what changed and want it.
func TestScenarios(t *testing.T) {
	fixture.Stories(t, func(t *testing.T, d *datadriven.TestData, f facts.Cluster, target facts.MachineID) string {
		name, isDeferred := strings.CutPrefix(d.Cmd, "deferred-")
		config, ok := configs[name]
		if !ok {
			d.Fatalf(t, "there is no configuration %q", d.Cmd)
		}
		if isDeferred {
			f.Rollout.UpgradeHold = "w-1 has an earlier status"
		}
		decision := Next(f, target, config)
		agrees(t, f, target, config, decision)
		if wait, waits := decision.(step.Wait); waits && isDeferred {
			return fmt.Sprintf("%s  keeps the lock: %t\n", fixture.Outcome(t, decision), wait.Lock == step.Keep)
		}
		act, ok := decision.(step.Act)
		if !ok {
			return fixture.Outcome(t, decision)
		}
		if err := act.Permit.Check(target, act.Step, f.TakenAt); err != nil {
			t.Errorf("the permit of %s is not good: %v", act.Step, err)
		}
		detail := ""
		if m, _ := f.Machine(target); m.Readiness() == facts.NodeNotReady && act.Step == step.Try {
			detail = fmt.Sprintf("  baseline: %s\n", act.NodeBefore)
		}
		if act.Step == step.Try && act.WorkedBefore != "" {
			detail += fmt.Sprintf("  working parts: %s\n", act.WorkedBefore)
		}
		if act.Step == step.Try && act.FailingPods != "" {
			detail += fmt.Sprintf("  failing pods: %s\n", act.FailingPods)
		}
		if act.Reboot == step.PowerCycle && act.Step != step.Rollback {
			detail = "  through the firmware\n"
		}
		return fmt.Sprintf("act %s\n  %s\n%s", act.Step, act.Message, detail)
	})
}

// agrees checks that CheckOrder, which does not query the machine, returns no wait or the same wait as Next.
func agrees(t *testing.T, f facts.Cluster, target facts.MachineID, c Config, next step.Decision) {
	t.Helper()
	f.Machines = slices.Clone(f.Machines)
	for i := range f.Machines {
		if m := &f.Machines[i]; m.ID == target && m.Role == facts.Worker {
			m.Live = facts.NotQueried[facts.Live]()
		}
	}
	early, ok := CheckOrder(f, target, c).(step.Wait)
	if wait, waits := next.(step.Wait); ok && (!waits || wait.Message != early.Message) {
		t.Errorf("before the machine is asked it waits: %s\nafter that: %+v", early.Message, next)
	}
}

// TestVerdict is the whole table: each of the three is yes, no or unknown.
func TestVerdict(t *testing.T) {
	y, n, u := facts.Of(true), facts.Of(false), facts.Unknown[bool]("cannot be read")
	cases := []struct {
		reason string
		c      Config
		want   State
	}{
		{"What runs could not be compared, so nothing is known, whatever the disk holds.", compared(u, u, u), Unknown},
		{"", compared(u, y, y), Unknown}, {"", compared(u, y, n), Unknown}, {"", compared(u, y, u), Unknown},
		{"", compared(u, n, y), Unknown}, {"", compared(u, n, n), Unknown}, {"", compared(u, n, u), Unknown},
		{"", compared(u, u, y), Unknown}, {"", compared(u, u, n), Unknown},
		{"It runs what is declared.", compared(y, y, y), InSync},
		{"", compared(y, y, n), InSync}, {"", compared(y, y, u), InSync},
		{"An unknown disk is not success.", compared(y, u, y), Unknown},
		{"", compared(y, u, n), Unknown}, {"", compared(y, u, u), Unknown},
		{"", compared(n, u, y), Unknown}, {"", compared(n, u, n), Unknown}, {"", compared(n, u, u), Unknown},
		{"The next boot would take it away; to apply it again puts it on disk.", compared(y, n, y), Unsaved},
		{"", compared(y, n, n), Unsaved}, {"", compared(y, n, u), Unsaved},
		{"The next boot brings it.", compared(n, y, y), Staged},
		{"", compared(n, y, u), Staged},
		{"Nobody has to wait for a boot.", compared(n, y, n), Drifted},
		{"It can change while it runs.", compared(n, n, n), Drifted},
		{"It cannot.", compared(n, n, y), NeedsReboot},
		{"It is not known that it can: through the gate, which is right in either case.", compared(n, n, u), NeedsReboot},
	}
	for _, tc := range cases {
		if got := Verdict(tc.c); got != tc.want {
			t.Errorf("%s Verdict(%+v) = %d, want %d", tc.reason, tc.c, got, tc.want)
		}
	}
}

func TestCanPrefetch(t *testing.T) {
	for _, tc := range []struct {
		config string
		node   facts.Node
		want   bool
	}{
		{"same", facts.Node{Outdated: true}, true},
		{"drifted", facts.Node{}, true},
		{"not-drained", facts.Node{}, true},
		{"draining", facts.Node{}, false},
		{"kept-but-unsaved", facts.Node{}, false},
		{"same", facts.Node{OwnCordon: true}, false},
	} {
		c := configs[tc.config]
		c.Underway = false
		if got := CanPrefetch(c, tc.node); got != tc.want {
			t.Errorf("CanPrefetch(%s, %+v) = %t, want %t", tc.config, tc.node, got, tc.want)
		}
	}
}

// TestDeferredUpgradeAdvice checks the next step for a machine that may be unhealthy because its patches need the deferred version.
func TestDeferredUpgradeAdvice(t *testing.T) {
	for _, keeps := range []bool{false, true} {
		advice := Config{KeepsKubernetes: keeps}.remediation(facts.ControlPlane)
		if strings.Contains(advice, "If a patch needs a newer one, remove it") != keeps {
			t.Errorf("KeepsKubernetes is %t, but the advice is %q", keeps, advice)
		}
	}
}

func TestPrecedesPull(t *testing.T) {
	for config, want := range map[string]bool{"drifted": true, "differs": true, "staged": true, "same": false, "unknown": false} {
		c := configs[config]
		if c.PrecedesPull() {
			t.Errorf("%s precedes a pull that has not failed", config)
		}
		if c.KeepsKubernetes = true; c.PrecedesPull() != want {
			t.Errorf("%s: PrecedesPull() = %t, want %t", config, !want, want)
		}
	}
}
