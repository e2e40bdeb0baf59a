package drift

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/compat"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/installer"
	"github.com/maesh/provider-ichor/internal/decide/upgrade"
	"github.com/maesh/provider-ichor/internal/spec"
	"github.com/maesh/provider-ichor/internal/survey"
	"github.com/maesh/provider-ichor/internal/talos/machineconfig"
	"github.com/maesh/provider-ichor/internal/versions"
)

func (s Subject) installer() installer.Spec {
	return spec.InstallerAt(s.Cluster, s.Machine, s.Access.ImageFactory(), versions.Step(s.Cluster))
}

// forJoin returns the Talos version for a new machine. A pinned worker does not follow a manual upgrade of its cluster.
func (s Subject) forJoin() string {
	return compat.AtMost(upgrade.ForJoin(s.installer().Version, s.Cluster.Status.AtProvider.Versions.Talos), versions.Pin(s.Machine))
}

// isInstalled reports whether the machine runs Talos from a disk. If the disks are unknown, checkStorage refuses a first configuration.
func (s Subject) isInstalled() bool {
	disks, _ := s.Disks.Get()
	return !s.Live.IsInstalling() && (s.Live.Mode == facts.Configured || disks.System != "")
}

func (s Subject) runningImage() installer.Running {
	image, _ := s.Image.Get()
	r := survey.RunningImage(image)
	r.IsInstalled = s.isInstalled()
	return r
}

// installed describes a machine in maintenance mode, on the assumption that it is installed.
func (s Subject) installed() upgrade.Installed {
	version, _ := s.Live.TalosVersion.Get()
	t := s.talosBuild()
	return upgrade.Installed{
		Version: version, Desired: s.forJoin(), Members: s.Members,
		IsBootstrapped: s.Cluster.GetAnnotations()[v1alpha1.AnnotationBootstrapped] != "",
		IsControlPlane: s.Machine.Spec.ForProvider.Role == v1alpha1.RoleControlPlane, ChangesSchematic: t.DesiredSchematic != "",
	}
}

// WithPeers returns the subject with the state of the other machines, which a first configuration needs.
func (s Subject) WithPeers(f facts.Cluster) Subject {
	for i := range f.Machines {
		if m := &f.Machines[i]; m.ID != facts.MachineID(s.Machine.GetUID()) && m.Joined != "" {
			s.peers = append(s.peers, m.Config)
		}
	}
	own, _ := f.Machine(facts.MachineID(s.Machine.GetUID()))
	s.servers, s.sameLabel = f.APIServers(), own.SameLabel
	for _, m := range s.servers {
		// A new machine may report its boot medium.
		if m.ID != facts.MachineID(s.Machine.GetUID()) && !m.Deleting && (m.Joined != "" || f.Bootstrapped == "") {
			s.Members = append(s.Members, m.LastVersion)
		}
		if !m.Config.Unreachable && isHealthyVoter(s.Cluster, m.Name) {
			s.Voters = append(s.Voters, m.LastVersion)
		}
	}
	return s
}

// isHealthyVoter reports whether the status of a cluster lists a machine as a healthy etcd voter.
func isHealthyVoter(c *v1alpha1.TalosCluster, machine string) bool {
	for _, m := range c.Status.AtProvider.Etcd.Members {
		if m.Machine == machine {
			return !m.Learner && m.Healthy == "yes"
		}
	}
	return false
}

// JoinVersion returns the Talos version of the installer in a first configuration.
func (s Subject) JoinVersion() string {
	version := s.forJoin()
	if m := s.installed(); m.IsControlPlane && !s.isInstalled() {
		return upgrade.ForNewMember(version, m.Version, s.Voters)
	}
	return version
}

// JoinsWithTaint reports whether a machine in maintenance mode must get no workloads until its upgrade.
func (s Subject) JoinsWithTaint() bool {
	return s.isInstalled() && s.talosBuild().IsDue() && s.installed().TakesTaint()
}

// checkFirstImage checks the installer that a machine runs for its first configuration, or in the upgrade that follows it.
func (s Subject) checkFirstImage(in machineconfig.Input, config *machineconfig.Config) error {
	if s.isInstalled() && !s.talosBuild().IsDue() {
		return nil
	}
	desired := s.installer()
	desired.Patched, desired.IgnoresKernelArgs = in.PatchedImage(config), config.Cmdline.IgnoresImage
	if _, err := installer.Select(desired, s.runningImage()); err != nil {
		return RefusedError{fmt.Errorf("cannot install Talos: %w", err)}
	}
	return nil
}

// hasFailedPull reports whether a machine has failed to pull the installer that this machine needs.
func (c *comparison) hasFailedPull(in machineconfig.Input) bool {
	if !c.talos.IsDue() || !slices.ContainsFunc(c.Facts.Machines, func(m facts.Machine) bool { return m.Config.PullFailed != "" }) {
		return false
	}
	_, _, _ = c.renderWithImage(in) // It selects the installer. The comparison renders again, and reports an error.
	return c.talos.HasFailedPull(c.Facts)
}

// renderWithImage renders the desired configuration of a running machine, selects the installer of its next upgrade, and returns the
// notice about its image.
func (c *comparison) renderWithImage(in machineconfig.Input) (config *machineconfig.Config, notice string, err error) {
	desired, running := c.installer(), c.runningImage()
	running.Configured = c.running.InstallImage
	in.InstallImage, _ = installer.Select(desired, running) // A patch may still replace the image.
	c.talos.Image = in.InstallImage
	if config, err = c.render(in); err != nil {
		return nil, "", err
	}
	have, want := cmdlineOf(c.running, running), cmdlineOf(config, running)
	desired.Patched, desired.IgnoresKernelArgs = in.PatchedImage(config), want.IgnoresImage
	c.result.PatchesImage = facts.Of(desired.Patched != "")
	if c.talos.Image, c.talos.ImageErr = installer.Select(desired, running); c.talos.ImageErr != nil && desired.Patched == "" {
		in.InstallImage = cmp.Or(running.Configured, in.InstallImage) // The configuration may be the only record of a custom image.
		if config, err = c.render(in); err != nil {
			return nil, "", err
		}
	}
	own, _ := c.Facts.Machine(facts.MachineID(c.Machine.GetUID()))
	c.sameLabel = own.SameLabel
	warnings, err := c.review(in, config, c.running)
	if c.result.Warnings = facts.Of(warnings); err != nil {
		return nil, "", err
	}
	c.talos.NeedsConfig = (have.IgnoresImage && desired.AddsGRUBArgs(running)) || c.correctsBoot(config)
	c.talos.LosesKernelArgs = have.HasExtraArgs && have.IgnoresImage
	if notice = installer.KernelArgsNotice(running, want); notice == "" && desired.Patched != "" {
		notice = installer.PatchNotice
	}
	return config, notice, nil
}

// cmdlineOf is zero in the common case, in which the configuration cannot affect the kernel arguments.
func cmdlineOf(config *machineconfig.Config, running installer.Running) installer.Cmdline {
	if !running.UsesGRUB && !config.Cmdline.HasExtraArgs {
		return installer.Cmdline{}
	}
	return config.Cmdline
}
