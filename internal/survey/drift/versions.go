package drift

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/maesh/provider-ichor/apis/phase"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/configure"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/upgrade"
	"github.com/maesh/provider-ichor/internal/spec"
	"github.com/maesh/provider-ichor/internal/talos/machineconfig"
	"github.com/maesh/provider-ichor/internal/versions"
)

// talosBuild returns the inexpensive fields of the Talos comparison.
func (s Subject) talosBuild() upgrade.Talos {
	desired := s.installer()
	t := upgrade.Talos{
		Cluster: s.Cluster.GetName(), Running: s.Live.TalosVersion, Desired: desired.Version, DesiredSchematic: desired.SchematicID(),
		IsPinned: desired.Version == versions.Pin(s.Machine),
	}
	if image, known := s.Image.Get(); known {
		t.Schematic = facts.Of(image.Schematic)
		if !desired.ChangesSchematic(image.Schematic) {
			t.DesiredSchematic = ""
		}
	}
	return t
}

// InstallationOf returns the progress of the upgrade in a change record.
func InstallationOf(r v1alpha1.ChangeRecord) upgrade.Installation {
	return upgrade.Installation{Phase: r.Reached(), BootID: r.BootID, Again: r.Again}
}

// planUpgrade reads the remaining inputs of upgrade.Plan.
func (c *comparison) planUpgrade(ctx context.Context) (err error) {
	t, last, config := c.talos, InstallationOf(c.record), c.result.Config
	if t.IsDue() || config.Last.IsOpenUpgrade() {
		t.ExperimentalEtcdArgs = slices.Concat(c.running.ExperimentalEtcdArgs, c.desired.ExperimentalEtcdArgs)
	}
	switch {
	case !config.Active.IsKnown() || !config.Last.IsOpenUpgrade() || !facts.Is(config.BootID, last.BootID):
	case last.Phase == phase.InstallFailed:
		last.EntryChanged, err = c.entryChanged(ctx)
	case last.Phase == phase.Installing:
		last.Ended, err = c.installerEnded(ctx)
	}
	if err != nil {
		return err
	}
	c.result.Config, err = upgrade.Plan(c.Facts, config, t, last)
	return err
}

// entryChanged reads whether the last installation has made its image the default boot entry.
func (c *comparison) entryChanged(ctx context.Context) (facts.Known[bool], error) {
	if c.runningImage().UsesGRUB {
		return facts.Unknown[bool]("the menu of GRUB cannot be read"), nil
	}
	entry, err := withoutReservation(ctx, c.API.DefaultBootEntry)
	if err != nil {
		return facts.Known[bool]{}, fmt.Errorf("cannot check what the failed Talos installer has changed on %q: %w", c.Machine.GetName(), err)
	}
	return upgrade.EntryChanged(c.record.BootEntry, entry, c.record.TalosVersion()), nil
}

func (c *comparison) installerEnded(ctx context.Context) (bool, error) {
	if ended, known := upgrade.InstallerEnded(c.Clock.Since(c.record.At.Time), c.TracksInstaller).Get(); known {
		return ended, nil
	}
	running, err := withoutReservation(ctx, c.API.InstallerRuns)
	if err != nil {
		return false, fmt.Errorf("cannot check whether the Talos installer is still running on %q: %w", c.Machine.GetName(), err)
	}
	return !running, nil
}

// compareKubernetes sets the version notices, and the images to pull.
func (c *comparison) compareKubernetes(ctx context.Context) error {
	desired, kubelet := versions.Step(c.Cluster).Kubernetes, c.running.KubeletVersion()
	if configure.Verdict(c.result.Config) == configure.InSync {
		c.result.VersionNotice = cmp.Or(c.talos.Notice(), upgrade.KubernetesNotice(c.Cluster.GetName(), desired, c.running.KubernetesVersions()))
		c.result.KubeletNotice = cmp.Or(c.FailedPull, upgrade.KubeletNotice(c.Facts, kubelet, desired))
	}
	m, _ := c.Facts.Machine(facts.MachineID(c.Machine.GetUID()))
	node, _ := m.Node.Get()
	if !upgrade.NeedsImages(c.result.Config, node, kubelet, c.Machine.Status.AtProvider.Config.Images, desired) {
		return nil
	}
	upgraded, err := c.upgradedConfig(ctx)
	if err != nil {
		return err
	}
	pods, system := machineconfig.NextImages(upgraded, c.running)
	c.result.Images = &spec.Images{Pods: pods, System: system}
	return nil
}

// upgradedConfig returns the desired configuration with all components at the desired Kubernetes version.
func (c *comparison) upgradedConfig(ctx context.Context) (*machineconfig.Config, error) {
	in, err := c.runningInput(ctx)
	if err != nil {
		return nil, err
	}
	in.KubeletVersion = in.KubernetesVersion
	return c.render(in)
}
