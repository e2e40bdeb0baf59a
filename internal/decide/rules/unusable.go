package rules

import (
	"cmp"
	"fmt"

	"github.com/maesh/provider-ichor/internal/compat"
	"github.com/maesh/provider-ichor/internal/decide/facts"
)

func unusableSetting(c Change) string {
	version := cmp.Or(c.BootVersion, c.TalosVersion)
	problem := bootProblem(c.Settings, version)
	if problem == "" {
		return ""
	}
	return fmt.Sprintf("Talos %s would not start all Kubernetes components after a boot, because %s. Correct or remove that setting in "+
		"the patch", version, problem)
}

// PrecedesUpgrade reports whether a machine needs its desired settings before it boots a Talos version, because that version cannot use
// the running ones.
func PrecedesUpgrade(running, desired facts.Settings, version string) bool {
	return bootProblem(running, version) != "" && bootProblem(desired, version) == ""
}

// bootProblem describes the first setting that a Talos version cannot use, or returns an empty string.
func bootProblem(settings facts.Settings, version string) string {
	for _, s := range settings.Unusable {
		if !compat.Newer(s.Since, version) && (s.Before == "" || compat.Newer(s.Before, version)) {
			return s.Problem
		}
	}
	return ""
}
