package drift

import (
	"cmp"
	"context"
	"fmt"

	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/installer"
	"github.com/maesh/provider-ichor/internal/decide/upgrade"
	"github.com/maesh/provider-ichor/internal/talos/machineconfig"
)

// FirstConfig returns the configuration for a machine in maintenance mode, or an error if the machine must not receive it. Such a machine
// validates a configuration against the Talos version that it runs, not against the version that it installs.
func (s Subject) FirstConfig(ctx context.Context) (config *machineconfig.Config, screen machineconfig.Screen, err error) {
	defer reservationOf(ctx).freeIfSmall()
	medium, known := s.Live.TalosVersion.Get()
	if !known {
		return nil, screen, fmt.Errorf("cannot configure %q: its Talos version is unknown: %s", s.Machine.GetName(), s.Live.TalosVersion.Why())
	}
	if err := s.installed().Check(); err != nil && s.isInstalled() {
		return nil, screen, RefusedError{err}
	}
	in, err := s.input(ctx, medium, nil)
	if err != nil {
		return nil, screen, err
	}
	screen = s.screen(in)
	if config, err = s.render(in); err == nil {
		err = upgrade.CheckMedium(medium, config.KubernetesVersions())
	}
	if err != nil {
		return nil, screen, screen.HideError(s.explainRejection(ctx, err))
	}
	if _, err = s.review(in, config, nil); err == nil {
		err = s.checkPeerKeys(ctx, s.servers, config, nil)
	}
	return config, screen, screen.HideError(cmp.Or(err, s.checkFirstImage(in, config), s.checkStorage(config), s.checkLinks(config)))
}

// compareFirstConfig compares a machine that is installing Talos with the first configuration that it would receive now, including the
// installer image. It plans no upgrade, because the machine reports the version and the schematic of its boot medium.
func (c *comparison) compareFirstConfig(ctx context.Context) error {
	medium, _ := c.Live.TalosVersion.Get()
	in, err := c.WithPeers(c.Facts).input(ctx, medium, nil)
	if err != nil {
		return err
	}
	c.result.Screen = c.screen(in)
	desired, err := c.render(in)
	if err != nil {
		return err
	}
	difference := c.result.Screen.Compare(desired, c.running)
	isEqual := facts.Of(difference.Equal && desired.InstallImage == c.running.InstallImage)
	c.result.Config.Active, c.result.Config.Persistent, c.result.Config.NeedsReboot = isEqual, isEqual, facts.Of(false)
	c.result.Diff = facts.Of(difference.Explained())
	return nil
}

// NewMember describes the etcd member that a machine runs after its first configuration.
func (s Subject) NewMember(config *machineconfig.Config) upgrade.NewMember {
	m := upgrade.NewMember{Talos: installer.Tag(config.InstallImage), Members: s.Members, ExperimentalArgs: config.ExperimentalEtcdArgs}
	if s.isInstalled() {
		m.Talos, _ = s.Live.TalosVersion.Get()
	} else if !upgrade.IsVersion(m.Talos) { // An image with a digest or another tag stands for the desired version.
		m.Talos = s.installer().Version
	}
	return m
}

// explainRejection names the Talos version of the machine as the cause of an error, if the desired version accepts the configuration.
func (s Subject) explainRejection(ctx context.Context, err error) error {
	m := s.installed()
	if upgrade.SameMinor(m.Version, m.Desired) {
		return err
	}
	if _, otherErr := s.Render(ctx, m.Desired); otherErr != nil {
		return otherErr
	}
	if s.isInstalled() {
		return RefusedError{m.Refuse("would reject its configuration: " + err.Error())}
	}
	return RefusedError{fmt.Errorf(
		"the machine runs Talos %s in maintenance mode and would reject its configuration: %w. Boot it from a Talos %s medium",
		m.Version, err, m.Desired)}
}

// Render returns the first configuration of a machine that runs the given Talos version.
func (s Subject) Render(ctx context.Context, version string) (*machineconfig.Config, error) {
	in, err := s.input(ctx, version, nil)
	if err != nil {
		return nil, err
	}
	return s.render(in)
}
