package configure

import (
	"time"

	"github.com/maesh/provider-ichor/apis/phase"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/rollout"
	"github.com/maesh/provider-ichor/internal/decide/volume"
)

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
	// Prepared is true if only the reboot remains.
	Prepared bool
	// IsDefaultBoot is true if the installer is known to have made the version the default boot entry in the current boot.
	IsDefaultBoot bool
	// FellBack is true if the machine has booted since the installation, and still runs the previous version. It is also true
	// if a failed installer has left the default boot entry unchanged.
	FellBack bool
	// WithReboot is true if the machine can only install a version in the call that reboots it.
	WithReboot bool
	// Irreversible is true if the previous etcd version cannot read the data of the new version.
	Irreversible bool
}

// A Config is the result of comparing a machine with its spec.
type Config struct {
	// PatchVersions identifies the referenced patches from which the desired configuration was rendered.
	PatchVersions facts.Names
	Kind          Kind
	// Upgrade is set if Kind is TalosUpgrade.
	Upgrade Upgrade
	// BootID identifies the boot in which the configuration was read. After a reboot, the machine may run the configuration that was on its
	// disk.
	BootID facts.Known[string]
	// Active reports whether the machine runs the desired configuration.
	Active facts.Known[bool]
	// Persistent reports whether the desired configuration is verified to be on disk for the next boot. It is false if Talos does not expose
	// the configuration on disk. The provider then applies the desired configuration permanently and reads it back.
	Persistent facts.Known[bool]
	// NeedsReboot reports whether the desired configuration takes effect only after a reboot.
	NeedsReboot facts.Known[bool]
	// Withdrawn is true if the last change is a Talos upgrade that the machine has not booted, and must not boot. Either the spec no
	// longer has that image, or its installer has failed.
	Withdrawn bool
	// UpgradeIsDue is true if the machine needs a Talos upgrade, even if another change precedes it.
	UpgradeIsDue bool
	// KeepsKubernetes is true if the desired configuration has the running Kubernetes version, because the pull of Kubernetes images or of
	// the Talos installer has failed, or because a change in progress precedes the upgrade.
	KeepsKubernetes bool
	// Irreversible is true if the configuration upgrades the API server to a version whose data the previous version cannot read.
	Irreversible bool
	// SwapsKubernetesCA is true if the API server gets a certificate from a new CA. Pods then fail until all API servers have one and the
	// pods restart, so neither DaemonSets nor rollout checks can show whether the change works.
	SwapsKubernetesCA bool
	// HasSnapshotStore is true if a store for etcd snapshots is configured.
	HasSnapshotStore bool

	// Drain is true if the machine must be drained before the change, although no reboot is needed.
	Drain bool

	// Change identifies the configuration difference. It is the same on all machines with that difference, and empty if there is none.
	Change string
	// Last is the last change that was applied to the machine.
	Last Last
	// Timer is the state of the timeout of the last change.
	Timer Timer
	// Backoff is the delay before a postponed drain is retried, and SincePostponed is the part of it that has elapsed.
	Backoff, SincePostponed time.Duration
	// BlockersRemain is true if a pod that has blocked that drain still cannot be evicted.
	BlockersRemain bool
	// Undo is who can undo the try that the machine runs.
	Undo Undo

	// Volumes are the existing volumes of the desired configuration. Volumes and Keys are read only if there is a configuration to apply or
	// a key change to verify.
	Volumes []volume.Format
	Keys    Keys

	// Underway is true if a change of this machine is in progress, which means that an earlier reconcile acquired the lock for it.
	Underway bool
	// Recent is true for a short time after a configuration was applied. The status of the machine and its Node may still predate the
	// change.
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

// IsRepetition reports whether the next try follows a try of the same change that the provider could not monitor.
func (c Config) IsRepetition() bool {
	return c.Last.Phase.IsOpen() && c.Last.Change == c.ID() && (c.Timer == TryUnmonitored || c.Last.Repeated)
}

// next returns the change for the rollout order. A withdrawal repeats no failure, because the machine keeps its version.
func (c Config) next() rollout.Change {
	if c.Withdrawn && c.IsUpgrade() {
		return rollout.Change{}
	}
	return rollout.Change{
		ID: c.ID(), Talos: c.Upgrade.Version, PrecedesUpgrade: c.KeepsKubernetes && !c.IsUpgrade(), PatchVersions: c.PatchVersions,
		CutsOffPods: c.SwapsKubernetesCA && !c.IsUpgrade() && !c.Drain && !c.Irreversible && facts.Is(c.NeedsReboot, false),
	}
}

func (c Config) isIrreversible() bool {
	if c.IsUpgrade() {
		return c.Upgrade.Irreversible
	}
	return c.Irreversible
}

// Last describes the last change that was applied to a machine, and its outcome.
type Last struct {
	// Change identifies the change. It is empty if there was none.
	Change string
	Phase  phase.Change
	// Postponements counts the drains that have timed out in a row. Blockers are the pods that have caused the last timeout.
	Postponements int
	Blockers      facts.Names
	// Repeated is true if the change is in its second try.
	Repeated bool
	// Talos is the version that the change installs, such as v1.14.1. It is empty for a configuration change.
	Talos string
	// With describes the change and its revision, for messages.
	With string
	// NodeBefore is the state of the Node before the change.
	NodeBefore facts.Readiness
	// WorkedBefore holds the working parts of the machine before the change.
	WorkedBefore facts.Names
	// FailingPods are the pods of the required DaemonSets that were failing when a try started.
	FailingPods facts.Names
	// Recovering is true for some minutes after a change that was reverted. The Node may still be affected by that change.
	Recovering bool
	// Why is the error with which the machine rejected the change, or empty.
	Why string
}

// HasFailed reports whether the last change is the given one, and was reverted.
func (l Last) HasFailed(change string) bool { return l.Phase == phase.Reverted && l.Change == change }

// IsOpenUpgrade reports whether the last change is a Talos upgrade without an outcome.
func (l Last) IsOpenUpgrade() bool { return l.Talos != "" && l.Phase.IsOpen() }

// A State summarizes a Config.
type State int

// Configuration states of a machine.
const (
	// InSync means that the machine runs the desired configuration and has it on disk.
	InSync State = 1 + iota
	// Unsaved means that the machine runs the desired configuration, which is not verified to be on disk.
	Unsaved
	// Drifted means that the machine does not run the desired configuration and can apply it without a reboot.
	Drifted
	// Reverted means that the machine was unhealthy with the desired configuration and no longer runs it.
	Reverted
	// Staged means that the desired configuration is on disk and takes effect at the next boot.
	Staged
	// NeedsReboot means that the machine does not run the desired configuration, and that applying it needs or may need a reboot.
	NeedsReboot
	// Unknown means that the running configuration could not be compared.
	Unknown
)

// Verdict summarizes how a machine's configuration compares with the desired configuration.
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
		return Unsaved
	case c.Last.HasFailed(c.Change):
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
	case c.Last.HasFailed(c.Upgrade.Image):
		return Reverted
	case c.Upgrade.Prepared:
		return Staged
	}
	return NeedsReboot
}

// IsPending reports whether the machine has a change that it has not received yet.
func (c Config) IsPending() bool { return Verdict(c) == Drifted || Verdict(c) == NeedsReboot }
