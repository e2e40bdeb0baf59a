package e2etalos

import (
	"fmt"
	"slices"

	"github.com/maesh/provider-ichor/internal/test/lab/guest"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
	"github.com/maesh/provider-ichor/internal/test/lab/talosimage"
	"github.com/maesh/provider-ichor/internal/test/lab/tools"
)

// A scenario is a named sequence of checks. It has its own lab, so it depends on no other scenario.
type scenario struct {
	name string
	// guests are powered off and have empty disks when the checks start. If guests is nil, the checks start with a newly installed cluster
	// of one control plane node and one worker.
	guests []guest.Spec
	// bios makes the guests of the standard installation boot with BIOS and GRUB.
	bios bool
	// usesHostEtcd keeps the Kubernetes data on the host. Three emulated etcd members on two cores are too slow to start an API server.
	usesHostEtcd bool
	// providerEnv is added to the environment of the provider, as KEY=value.
	providerEnv []string
	// checks returns the checks without running them. They may share state through the closure.
	checks func(*suite) []probe.Check
}

var scenarios = []scenario{
	install, unattendedInstall, liveChange, networkCut, reboot, rotateCA, restore, kubernetesUpgrade, talosUpgrade, failedInstaller,
	restoreSurvivor, removal, encryption, sharedHardware, importCluster, contractChanges, contractEtcd,
	gettingStarted, rollingReboot, replaceHolder, replaceFailed, firewall, selfManaged,
}

// Scenarios returns the names of the scenarios that run by default. They exclude CompleteContract, because two of them cover it.
func Scenarios() []string {
	var names []string
	for _, s := range scenarios {
		names = append(names, s.name)
	}
	return names
}

// ImageOptions returns the options for the images that the named scenarios need.
func ImageOptions(names []string) talosimage.Options {
	nextMinor := slices.Contains(names, talosUpgrade.name) || slices.Contains(names, unattendedInstall.name)
	return talosimage.Options{Host: guest.Host, NextMinor: nextMinor}
}

// Tools returns the programs that the named scenarios need in addition to the images.
func Tools(names []string) []tools.Tool {
	if slices.Contains(names, selfManagedName) {
		return []tools.Tool{tools.Talosctl, tools.Crossplane}
	}
	return nil
}

func findScenario(name string) (scenario, error) {
	for _, s := range append([]scenario{completeContract}, scenarios...) {
		if s.name == name {
			return s, nil
		}
	}
	return scenario{}, fmt.Errorf("there is no scenario %q", name)
}

// withInstallation returns a scenario with the guests and the checks that install its cluster, unless it has its own guests.
func (sc scenario) withInstallation() scenario {
	if sc.guests != nil {
		return sc
	}
	installed := sc
	installed.guests = slices.Repeat([]guest.Spec{{BIOS: sc.bios}}, 2)
	installed.checks = func(s *suite) []probe.Check { return append(s.installationChecks(), sc.checks(s)...) }
	return installed
}
