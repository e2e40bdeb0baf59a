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

// Scenarios returns the names of all scenarios.
func Scenarios() []string {
	names := []string{install.name}
	for _, s := range optional {
		names = append(names, s.name)
	}
	return append(names, talosContract.name)
}

// selectScenarios returns the named scenarios in their fixed order, or all of them if names is empty. It adds setup, which provides the
// cluster, unless only the contract scenario is selected.
func selectScenarios(setup scenario, names []string) []scenario {
	needsCluster := slices.ContainsFunc(names, func(name string) bool { return name != talosContract.name })
	return slices.DeleteFunc(slices.Concat([]scenario{setup}, optional, []scenario{talosContract}), func(s scenario) bool {
		return len(names) > 0 && !slices.Contains(names, s.name) && (s.name != setup.name || !needsCluster)
	})
}
