// Package upgrade implements the version rules for Talos and Kubernetes. It must never downgrade a machine implicitly.
package upgrade

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/maesh/provider-ichor/apis/phase"
	"github.com/maesh/provider-ichor/internal/compat"
	"github.com/maesh/provider-ichor/internal/decide/configure"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/installer"
)

// Talos compares the Talos build of a machine with the desired one.
type Talos struct {
	// Cluster is the name of the TalosCluster, for messages.
	Cluster string
	// Running and Desired are Talos versions.
	Running facts.Known[string]
	Desired string
	// IsPinned is true if Desired is the own version of a worker.
	IsPinned bool
	// Schematic is the image schematic of the machine. DesiredSchematic is empty if the spec accepts any.
	Schematic        facts.Known[string]
	DesiredSchematic string

	// The remaining fields are expensive to compute. Plan reads them only if IsDue is true or the last change is an open upgrade.

	// Image and ImageErr are the results of installer.Select.
	Image    string
	ImageErr error
	// NeedsConfig is true if the installer has its full effect only with the desired configuration, or if the desired version
	// cannot use the running configuration.
	NeedsConfig bool
	// ExperimentalEtcdArgs are the experimental etcd flags in the running and the desired configuration.
	ExperimentalEtcdArgs []string
	// LosesKernelArgs is true if only the legacy upgrade call preserves the kernel arguments of the machine.
	LosesKernelArgs bool
}

// An Installation is the recorded progress of the last upgrade.
type Installation struct {
	// Phase is the phase that the installation has reached, even if the change has an outcome.
	Phase phase.Change
	// BootID is the boot in which the installer was started, or empty.
	BootID string
	// Again is true if an installer was also started in an earlier boot.
	Again bool
	// Ended is true if the installer has ended without a recorded result.
	Ended bool
	// EntryChanged reports whether an installer that has failed in the current boot has changed the default boot entry.
	EntryChanged facts.Known[bool]
}

// IsDue reports whether the spec has a newer Talos version than the machine, or the same version with a different schematic.
func (t Talos) IsDue() bool {
	running, known := t.Running.Get()
	if !known || running != t.Desired {
		return known && compat.Newer(t.Desired, running)
	}
	schematic, known := t.Schematic.Get()
	return known && t.DesiredSchematic != "" && t.DesiredSchematic != schematic
}

// Plan returns the comparison c with the Talos upgrade that the machine gets next, if there is one.
//
// An upgrade precedes a configuration change, so that one edit can contain both the version and settings that need it. An installation in
// the current boot is completed first, even if the spec has changed since, because the next boot loads it.
func Plan(f facts.Cluster, c configure.Config, t Talos, last Installation) (configure.Config, error) {
	if !c.Active.IsKnown() {
		return c, nil
	}
	boot, _ := c.BootID.Get()
	c.Withdrawn, c.UpgradeIsDue = t.isWithdrawn(c.Last), t.IsDue()
	if c.Last.IsOpenUpgrade() && boot != "" && last.BootID == boot {
		if last.Phase == phase.InstallFailed {
			return t.trackFailure(c, last), nil
		}
		return t.track(c, c.Last.Talos, c.Last.Change, last), nil
	}
	if isChanging(c) || !t.IsDue() || t.followsFailedPull(f, c) {
		return c, nil
	}
	if err := t.check(); err != nil || t.NeedsConfig || t.mayNeedCorrection(f, c) {
		return c, err
	}
	c.Withdrawn = false // The next upgrade replaces the record.
	return t.track(c, t.Desired, t.Image, last), nil
}

// isWithdrawn reports whether the last change is an upgrade that the machine must not boot. After a rollback may have been sent, the
// default boot entry is unknown, so the withdrawal is completed even if the spec has the version again.
func (t Talos) isWithdrawn(last configure.Last) bool {
	hasVersion := facts.Is(t.Running, last.Talos)
	return last.Phase.IsOpen() && !t.hasBooted(last) &&
		(last.Phase == phase.Withdrawing || compat.Newer(last.Talos, t.Desired) || (hasVersion && !t.IsDue()))
}

// hasBooted reports whether the machine runs the image of the last upgrade.
func (t Talos) hasBooted(last configure.Last) bool {
	schematic, _ := t.Schematic.Get()
	return facts.Is(t.Running, last.Talos) && !installer.Spec{Image: last.Change}.ChangesSchematic(schematic)
}

// trackFailure returns c as an upgrade whose installer has failed in the current boot, after it may have changed the default boot entry.
// That entry must be the running image before a retry, which deletes all other images, and before a power cut.
func (t Talos) trackFailure(c configure.Config, last Installation) configure.Config {
	changed, known := last.EntryChanged.Get()
	c.Withdrawn = changed || !known
	// A rollback restores the entry before the machine reboots. It must not be repeated, and the failure is recorded after the reboot.
	reboots := c.Withdrawn || c.Last.Phase == phase.Withdrawing
	c.Kind, c.Upgrade = configure.TalosUpgrade, configure.Upgrade{
		Version: c.Last.Talos, Image: c.Last.Change, Prepared: reboots, IsDefaultBoot: changed, FellBack: !reboots,
	}
	return c
}

// isChanging reports whether a configuration change is in progress. The reboot of an upgrade would lose an unsaved configuration.
func isChanging(c configure.Config) bool {
	return (c.Last.Phase.IsOpen() && c.Last.Talos == "") || configure.Verdict(c) == configure.Unsaved
}

// mayNeedCorrection reports whether a pending configuration change takes precedence, because a machine has failed with this installer.
func (t Talos) mayNeedCorrection(f facts.Cluster, c configure.Config) bool {
	return facts.Is(c.Active, false) && slices.ContainsFunc(f.Machines, func(m facts.Machine) bool { return m.Config.Failed == t.Image })
}

// HasFailedPull reports whether the upgrade is due and a machine has failed to pull its installer.
func (t Talos) HasFailedPull(f facts.Cluster) bool {
	return t.IsDue() && slices.ContainsFunc(f.Machines, func(m facts.Machine) bool { return m.Config.PullFailed == t.Image })
}

// followsFailedPull reports whether the upgrade waits because of a failed pull. If the installer is missing, it waits for a pending change,
// unless that change was reverted and may need the new version. If Kubernetes images are missing, it waits until they are pulled, because
// the control planes would otherwise wait for them ahead of all configuration changes.
func (t Talos) followsFailedPull(f facts.Cluster, c configure.Config) bool {
	mayRepair := facts.Is(c.Active, false) && !c.Last.HasFailed(c.Change)
	return c.KeepsKubernetes && !c.Last.IsOpenUpgrade() && (mayRepair || !t.HasFailedPull(f))
}

// check returns an error if the upgrade must not start. Admission may have been bypassed, or may not have known the running version.
func (t Talos) check() error {
	running, _ := t.Running.Get()
	if err := cmp.Or(t.ImageErr, CheckEtcdArgs(running, t.Desired, t.ExperimentalEtcdArgs)); err != nil {
		return fmt.Errorf("cannot upgrade Talos: %w", err)
	}
	return compat.CheckTalosStep([]string{running}, t.Desired)
}

// CheckEtcdArgs returns an error if the etcd of the desired Talos version does not start with the experimental flags of a machine.
func CheckEtcdArgs(running, desired string, experimental []string) error {
	if len(experimental) == 0 || !compat.ChangesEtcd(running, desired) {
		return nil
	}
	return fmt.Errorf("etcd in Talos %s does not start with %s. Set the version back to %s, remove the listed flags from "+
		"cluster.etcd.extraArgs, and retry the upgrade when all control planes run that configuration",
		desired, strings.Join(slices.Compact(slices.Sorted(slices.Values(experimental))), ", "), running)
}

// isCanceled reports whether a rollback has withdrawn an upgrade that had not failed.
func isCanceled(last configure.Last) bool { return last.Phase == phase.Withdrawing && last.Why == "" }

// track returns c as an upgrade to a version, with the progress of that upgrade.
func (t Talos) track(c configure.Config, version, image string, last Installation) configure.Config {
	running, _ := t.Running.Get()
	boot, _ := c.BootID.Get()
	recorded, sameBoot := c.Last.Phase.IsOpen() && c.Last.Change == image, last.BootID == boot
	isDone := last.Phase.NeedsOnlyReboot()
	installed := last.Phase == phase.Pulled || (sameBoot && (isDone || last.Ended))
	withReboot := compat.UpgradesWithReboot(running) || t.LosesKernelArgs
	c.Kind, c.Upgrade = configure.TalosUpgrade, configure.Upgrade{
		Version: version, Image: image, WithReboot: withReboot,
		Prepared:      recorded && installed,
		IsDefaultBoot: isDone && sameBoot && !withReboot,
		FellBack:      recorded && last.BootID != "" && !sameBoot && (isDone || last.Again) && !isCanceled(c.Last),
		Irreversible:  !c.Withdrawn && compat.ChangesEtcd(running, version),
	}
	return c
}
