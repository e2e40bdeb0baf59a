package configure

import "github.com/maesh/provider-ichor/internal/decide/facts"

// A Kind is the kind of change that a machine gets next.
type Kind int

// Kinds of change. Both use the same step sequence.
const (
	// Configuration is a change of the machine configuration, or no change.
	Configuration Kind = iota
	// TalosUpgrade installs a Talos version. A pending configuration change waits until the upgrade is complete.
	TalosUpgrade
)

// An Upgrade is a Talos upgrade of one machine, and its progress.
type Upgrade struct {
	// Version is the target, such as v1.14.1, and Image is its installer.
	Version, Image string
	// Prepared is true if only the reboot is missing.
	Prepared bool
	// IsDefaultBoot is true if the installer is known to have made the version the default boot entry in the current boot.
	IsDefaultBoot bool
	// FellBack is true if the machine has booted since the installation, and still runs the previous version.
	FellBack bool
	// WithReboot is true if the machine can only install a version in the call that reboots it.
	WithReboot bool
	// OneWay is true if the previous etcd version cannot read the data of the new one.
	OneWay bool
}

// A Config compares a machine with its spec.
type Config struct {
	Kind Kind
	// Upgrade is set if Kind is TalosUpgrade.
	Upgrade Upgrade
	// BootID is the boot in which the machine was read. In a later boot, it may run the configuration that was on its disk.
	BootID facts.Known[string]
	// Active is whether the machine runs the desired configuration.
	Active facts.Known[bool]
	// Persistent is whether the desired configuration is proven to be on disk for the next boot. It is false if Talos does not expose the
	// configuration on disk, so that the desired one is applied permanently and can be read back.
	Persistent facts.Known[bool]
	// NeedsReboot is whether the desired configuration takes effect only after a reboot.
	NeedsReboot facts.Known[bool]
	// Withdrawn is true if the last change is a Talos upgrade that the machine has not booted, and the spec has an older version again.
	Withdrawn bool
	// OneWay is true if the configuration has an API server whose data the previous one cannot read.
	OneWay bool
	// Saves is true if snapshots of etcd are kept somewhere.
	Saves bool

	// Drain is true if the machine has to be drained before the change, though it needs no reboot.
	Drain bool

	// Change identifies the configuration difference. It is the same on all machines with that difference, and empty if there is none.
	Change string
	// Last is the last change that the machine was given.
	Last Last
	// Trying is true as long as the machine may still go back from its last change by itself.
	Trying bool
	// Overdue is true once the drain for the last change takes longer than it may.
	Overdue bool
	// Tentative is true if the machine runs another configuration than it would boot with, because it tries one.
	Tentative bool
	// AwaitsRevert is true if the machine runs a try that must not be confirmed or replaced, and that the provider cannot revert because the
	// previous configuration is unreadable. Talos reverts the try when its timeout expires.
	AwaitsRevert bool

	// Volumes are the machine's system volumes. They are read only if there is a configuration to apply.
	Volumes []Volume

	// Underway is true once a change of this machine was begun: the lock is held for it since an earlier pass.
	Underway bool
	// Recent is true for a moment after the machine was given a configuration: what it tells, and what others tell of it, may
	// still be from before.
	Recent bool
}

// IsUpgrade reports whether the next change is a Talos upgrade.
func (c Config) IsUpgrade() bool { return c.Kind == TalosUpgrade }

// ID identifies the next change in the change record and in the rollout order.
func (c Config) ID() string {
	if c.IsUpgrade() {
		return c.Upgrade.Image
	}
	return c.Change
}

func (c Config) isOneWay() bool {
	if c.IsUpgrade() {
		return c.Upgrade.OneWay
	}
	return c.OneWay
}

// Last is what became of the last change that a machine was given.
type Last struct {
	// Change by its name; empty if there was none.
	Change string
	// Kept is true if the machine works with it, and Reverted if it did not and has its earlier configuration again. Until one of the
	// two is written down it is not known.
	Kept, Reverted bool
	// Postponed is true if the machine was given back since, because it could not be drained.
	Postponed bool
	// Begun is true if the machine is drained for it, and was not given it yet.
	Begun bool
	// Talos is the version that the change installs, such as v1.14.1. It is empty for a configuration change.
	Talos string
	// With is what the machine was given by it, and which revision of that, for people.
	With string
	// NodeBefore is the state of the Node before the change.
	NodeBefore facts.Readiness
	// Recovering is true for some minutes after a change that was reverted. The Node may still be affected by that change.
	Recovering bool
	// Why the machine did not take it, in its own words, or empty.
	Why string
}

// Open reports whether it is not known yet whether the machine works with its last change.
func (l Last) Open() bool { return l.Change != "" && !l.Kept && !l.Reverted }

// IsOpenUpgrade reports whether the last change is a Talos upgrade without an outcome.
func (l Last) IsOpenUpgrade() bool { return l.Talos != "" && l.Open() }

// A State is a Config in one word.
type State int

// States.
const (
	// InSync: the machine runs the desired configuration and has it on disk.
	InSync State = 1 + iota
	// Trying: it runs the desired configuration, which is not proven to be on disk.
	Trying
	// Drifted: it does not, and can without a reboot.
	Drifted
	// Reverted: it does not, because it did not work with it.
	Reverted
	// Staged: it does not, and the declared one is on its disk for the next boot.
	Staged
	// NeedsReboot: it does not, and only can with a reboot, or it is not known that it can without.
	NeedsReboot
	// Unknown: what it runs could not be compared.
	Unknown
)

// Verdict sums up how a machine's configuration compares to the declared one.
func Verdict(c Config) State {
	if c.IsUpgrade() {
		return upgradeVerdict(c)
	}
	active, activeKnown := c.Active.Get()
	persistent, persistentKnown := c.Persistent.Get()
	immediate := facts.Is(c.NeedsReboot, false)
	switch {
	case !activeKnown || !persistentKnown:
		return Unknown
	case active && persistent:
		return InSync
	case active:
		return Trying
	case c.Last.Reverted && c.Last.Change == c.Change:
		return Reverted
	case persistent && !immediate:
		return Staged
	case immediate:
		return Drifted
	}
	return NeedsReboot
}

func upgradeVerdict(c Config) State {
	switch {
	case c.Last.Reverted && c.Last.Change == c.Upgrade.Image:
		return Reverted
	case c.Upgrade.Prepared:
		return Staged
	}
	return NeedsReboot
}

// IsPending reports whether the machine has a change that it has not received yet.
func (c Config) IsPending() bool { return Verdict(c) == Drifted || Verdict(c) == NeedsReboot }
