package e2etalos

import (
	"slices"

	"github.com/maesh/provider-ichor/internal/test/lab/probe"
)

// A scenario is a named sequence of checks.
type scenario struct {
	name string
	// checks returns the checks without running them. They may share state through the closure.
	checks func(*suite) []probe.Check
}

// optional lists the scenarios that follow install, in the order in which they run. Each one starts with a settled cluster of one
// control plane node and one worker. All but the last one must leave such a cluster.
var optional = []scenario{
	liveChange,
	networkCut,
	reboot,
	rotateCA,
	restore,
	kubernetesUpgrade,
	talosUpgrade,
	restoreSurvivor,
	removal,
}

// standalone lists the scenarios that have their own guests and do not need install.
var standalone = []scenario{sharedHardware, importCluster, talosContract}

// Scenarios returns the names of all scenarios.
func Scenarios() []string {
	var names []string
	for _, s := range selectScenarios(install, nil) {
		names = append(names, s.name)
	}
	return names
}

// selectScenarios returns the named scenarios in their fixed order, or all of them if names is empty. It adds setup, which provides the
// cluster, unless only standalone scenarios are selected.
func selectScenarios(setup scenario, names []string) []scenario {
	needsCluster := slices.ContainsFunc(names, func(name string) bool {
		return !slices.ContainsFunc(standalone, func(s scenario) bool { return s.name == name })
	})
	return slices.DeleteFunc(slices.Concat([]scenario{setup}, optional, standalone), func(s scenario) bool {
		return len(names) > 0 && !slices.Contains(names, s.name) && (s.name != setup.name || !needsCluster)
	})
}
