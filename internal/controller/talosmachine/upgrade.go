package talosmachine

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/crossplane/crossplane-runtime/v2/pkg/errors"
	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/act"
	"github.com/maesh/provider-ichor/internal/compat"
	"github.com/maesh/provider-ichor/internal/connect"
	"github.com/maesh/provider-ichor/internal/decide/configure"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/spec"
	"github.com/maesh/provider-ichor/internal/talos/machineconfig"
)

const (
	// installBegins is how long the order to install may still be on its way from a process that is gone.
	installBegins = time.Minute
	// installHangs is after how long an installer does not end any more. It can wait for ever for a caller that reads what it prints.
	installHangs = 30 * time.Minute
)

// compareAll says how what the machine runs compares to what is declared: its version of Talos, which comes first, so that what only the
// new one understands can be declared together with it, or else its configuration. What was begun is finished before, whatever is declared
// by then: a machine boots what is installed for its next boot.
func (e *external) compareAll(ctx context.Context, mg *v1alpha1.TalosMachine, f facts.Cluster) error {
	if err := e.compare(ctx, mg); err != nil || !e.seen.config.Active.IsKnown() {
		return err
	}
	r, err := mg.ChangeRecord()
	if err != nil {
		return err
	}
	boot, _ := e.seen.Live.BootID.Get()
	open := e.seen.config.Last.Open()
	wanted, image := r.Talos, r.Change
	e.seen.config.Withdrawn = open && e.isWithdrawn(r)
	if !open || r.Talos == "" || boot == "" || r.BootID != boot {
		unsaved := configure.Verdict(e.seen.config) == configure.Trying // The reboot of the upgrade would lose that configuration.
		if (open && r.Talos == "") || unsaved || !e.upgradeDue() {
			return nil
		}
		if wanted, image, err = e.nextTalos(); err != nil || e.correctedFirst(f, image) {
			return err
		}
		e.seen.config.Withdrawn = false // The next upgrade replaces the record.
	}
	e.seen.config.Talos, e.seen.config.Change = wanted, image
	return e.seeTalos(ctx, mg, r, boot)
}

// isWithdrawn reports whether the recorded upgrade is to a version that the machine does not run and that is newer than the spec.
func (e *external) isWithdrawn(r v1alpha1.ChangeRecord) bool {
	version := r.TalosVersion()
	runs, known := e.seen.Live.TalosVersion.Get()
	return compat.Newer(version, e.cluster.Spec.ForProvider.Versions.Talos) && (!known || runs != version)
}

// seeTalos says how far the machine is on its way to another Talos, in the words of a configuration.
func (e *external) seeTalos(ctx context.Context, mg *v1alpha1.TalosMachine, r v1alpha1.ChangeRecord, boot string) error {
	c := &e.seen.config
	runs, _ := e.seen.Live.TalosVersion.Get()
	running, _ := e.seen.Config.Get()
	given, now := c.Last.Open() && r.Change == c.Change, r.BootID == boot
	installed := r.Prepared && (r.BootID == "" || now)
	if !r.Prepared && now {
		ended, err := e.installerEnded(ctx, mg, r)
		if err != nil {
			return err
		}
		installed = ended
	}
	c.Active, c.NeedsReboot, c.Tentative, c.AwaitsRevert = facts.Of(false), facts.Of(true), false, false
	c.Persistent = facts.Of(given && installed)
	c.FellBack = given && r.BootID != "" && !now && (r.Prepared || r.Again)
	c.WithReboot = compat.UpgradesWithReboot(runs) || machineconfig.LosesKernelArgs(running.Active)
	c.Installed = r.Prepared && now && !c.WithReboot
	c.OneWay = !c.Withdrawn && compat.ChangesEtcd(runs, strings.TrimPrefix(c.Talos, "Talos "))
	e.seen.talos = act.Upgrade{Image: c.Change, WithReboot: c.WithReboot}
	return nil
}

// installerEnded reports whether an installer has ended whose end nobody has seen, since the process that began it is gone. The machine
// boots what it has installed then: a second installation in this boot would leave nothing to go back to, and a reboot before that would
// end it half way.
func (e *external) installerEnded(ctx context.Context, mg *v1alpha1.TalosMachine, r v1alpha1.ChangeRecord) (bool, error) {
	since := e.marker.clock.Since(r.At.Time)
	if since < installBegins || e.actor.Remembers(e.work(mg, purposeConfig).Disruption()) {
		return false, nil
	}
	if since > installHangs {
		return true, nil
	}
	runs, err := e.clients.Machine(mg.Spec.ForProvider.Address).InstallerRuns(ctx)
	return !runs, errors.Wrapf(err, "cannot tell whether %q still installs another version of Talos", mg.GetName())
}

// nextTalos is the version that the machine is to run, and the image that installs it.
func (e *external) nextTalos() (name, image string, err error) {
	runs, _ := e.seen.Live.TalosVersion.Get()
	wanted, i := e.cluster.Spec.ForProvider.Versions.Talos, e.installer()
	running, _ := e.seen.Config.Get()
	if runs, _ := e.seen.Image.Get(); e.cluster.Spec.ForProvider.Installer == nil {
		i.Schematic = runs.Schematic // With all its extensions.
	}
	image = i.Ref()
	if holds := machineconfig.ImageVersion(image); holds != "" && holds != wanted {
		return "", "", fmt.Errorf("cannot upgrade Talos: spec.forProvider.installer.image of TalosCluster %q installs %s, "+
			"and versions.talos is %s. Give it the tag %[3]s", e.cluster.GetName(), holds, wanted)
	}
	if err := i.Fits(); err != nil {
		return "", "", fmt.Errorf("cannot upgrade Talos with spec.forProvider.installer.image of TalosCluster %q: %w", e.cluster.GetName(), err)
	}
	unknown := slices.Concat(machineconfig.ExperimentalEtcdArgs(running.Active), machineconfig.ExperimentalEtcdArgs(e.seen.desired))
	if slices.Sort(unknown); len(unknown) > 0 && compat.ChangesEtcd(runs, wanted) {
		return "", "", fmt.Errorf("cannot upgrade Talos: the etcd of %s does not start with %s. Declare %s again, take it out of "+
			"cluster.etcd.extraArgs, and go on when all control planes run that", wanted, strings.Join(slices.Compact(unknown), ", "), runs)
	}
	// Where admission was not asked, or did not know yet what the machine runs.
	return "Talos " + wanted, image, compat.CheckTalosStep([]string{runs}, wanted)
}

// installer of the declared version of Talos that fits the machine.
func (e *external) installer() machineconfig.Installer {
	i := spec.Installer(e.cluster, e.clients.ImageFactory())
	runs, _ := e.seen.Image.Get()
	i.Platform, i.SecureBoot = runs.Platform, runs.SecureBoot
	return i
}

// correctedFirst reports whether a changed configuration goes out before another Talos: one machine did not take that, and the change may
// be what it lacks.
func (e *external) correctedFirst(f facts.Cluster, image string) bool {
	return facts.Is(e.seen.config.Active, false) &&
		slices.ContainsFunc(f.Machines, func(m facts.Machine) bool { return m.Config.Failed == image })
}

// upgradeDue reports whether the machine needs a Talos upgrade that is not deferred.
func (e *external) upgradeDue() bool {
	return e.needsUpgrade() && !e.clients.DefersUpgrade(spec.Build(e.cluster))
}

// deferredUpgrade explains why the machine does not get the Talos upgrade that it needs, or is empty.
func (e *external) deferredUpgrade() string {
	if !e.needsUpgrade() || e.upgradeDue() {
		return ""
	}
	return fmt.Sprintf("The upgrade to Talos %s is deferred, because the spec had it before the provider could upgrade Talos. "+
		"To start it, remove the annotation %s from Secret %s",
		e.cluster.Spec.ForProvider.Versions.Talos, v1alpha1.AnnotationDeferredUpgrade, connect.PKISecretName(e.cluster.GetName()))
}

// needsUpgrade reports whether the spec has a newer Talos version than the machine, or the same version with another schematic.
func (e *external) needsUpgrade() bool {
	p := e.cluster.Spec.ForProvider
	runs, known := e.seen.Live.TalosVersion.Get()
	if !known || runs != p.Versions.Talos {
		return known && compat.Newer(p.Versions.Talos, runs)
	}
	image, known := e.seen.Image.Get()
	wanted := e.installer().MadeFrom()
	return known && wanted != "" && wanted != image.Schematic
}

// talosDue says how far the machine is on its way to another Talos, as long as nothing is done for that.
func (e *external) talosDue() (reason xpv2.ConditionReason, message string) {
	c := e.seen.config
	switch runs, _ := e.seen.Live.TalosVersion.Get(); configure.Verdict(c) {
	case configure.Staged:
		return reasons.Upgrading, c.Talos + " is installed beside the version that runs. It waits for a reboot"
	case configure.Reverted:
		return reasons.RolledBack, "The machine did not work with " + c.Talos + ", and runs the earlier version again"
	default:
		return reasons.Upgrading, fmt.Sprintf("The machine runs Talos %s, and gets %s in its turn, with a reboot", runs, c.Talos)
	}
}
