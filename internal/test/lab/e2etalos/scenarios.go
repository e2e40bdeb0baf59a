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
	name    string
	profile profile
	// guests are powered off and have empty disks when the checks start.
	guests []guest.Spec
	// usesHostEtcd keeps the Kubernetes data on the host. Three emulated etcd members on two cores are too slow to start an API server.
	usesHostEtcd bool
	// needsPreviousMinor and needsNextPatch add images. The first is implied by the profile previousMinor.
	needsPreviousMinor, needsNextPatch bool
	// providerEnv is added to the environment of the provider, as KEY=value.
	providerEnv []string
	// checks returns the checks without running them. They may share state through the closure.
	checks func(*suite) []probe.Check
}

var scenarios = []scenario{
	install, reboot, rotateCA, restore, removal, patchUpgrades, talosUpgrade, encryption, importCluster, currentContract,
	gettingStarted, replaceFailed, restoreSurvivor, selfManaged, addons, previousContract,
}

// AllScenarios returns the names of all scenarios.
func AllScenarios() []string {
	var names []string
	for _, s := range scenarios {
		names = append(names, s.name)
	}
	return names
}

// Scenarios returns the names of the scenarios that run by default. The recording of the previous Talos version is renewed on request.
func Scenarios() []string {
	return slices.DeleteFunc(AllScenarios(), func(name string) bool { return name == previousContract.name })
}

// ImageOptions returns the options for the images that the named scenarios need.
func ImageOptions(names []string) talosimage.Options {
	o := talosimage.Options{Host: guest.Host}
	for _, s := range scenarios {
		if slices.Contains(names, s.name) {
			o.PreviousMinor = o.PreviousMinor || s.needsPreviousMinor || s.profile == previousMinor
			o.NextPatch = o.NextPatch || s.needsNextPatch
		}
	}
	return o
}

// Tools returns the programs that the named scenarios need in addition to the images.
func Tools(names []string) []tools.Tool {
	if slices.Contains(names, selfManagedName) {
		return []tools.Tool{tools.Crossplane}
	}
	return nil
}

func findScenario(name string) (scenario, error) {
	for _, s := range scenarios {
		if s.name == name {
			return s, nil
		}
	}
	return scenario{}, fmt.Errorf("there is no scenario %q", name)
}
