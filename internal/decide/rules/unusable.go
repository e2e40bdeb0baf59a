package rules

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/maesh/provider-ichor/internal/compat"
	"github.com/maesh/provider-ichor/internal/decide/facts"
)

func unusableSetting(c Change) string {
	return cmp.Or(addedUnusableSetting(c), describeBoot(c.bootVersion(), bootProblems(c.Settings, c.bootVersion())))
}

func doubtfulSetting(c Change) string {
	if len(c.Doubtful) == 0 || c.IsPartial {
		return ""
	}
	return "A setting is probably unusable: " + c.Doubtful[0]
}

// addedUnusableSetting describes a problem that the previous state does not have.
func addedUnusableSetting(c Change) string {
	if c.Previous == nil {
		return ""
	}
	from, to := c.Previous.bootVersion(), c.bootVersion()
	existing := bootProblems(c.Previous.Settings, from)
	message := describeBoot(to, without(bootProblems(c.Settings, to), existing))
	if message == "" && c.IsRunning && CorrectsBoot(c.Previous.Settings, c.Settings, to) {
		// The machine gets this configuration before its upgrade.
		return describeBoot(from, without(bootProblems(c.Settings, from), existing))
	}
	return message
}

// CorrectsBoot reports whether a change removes a setting that a Talos version cannot use, or configures another extension service. Such a
// change precedes the upgrade to that version.
func CorrectsBoot(running, desired facts.Settings, version string) bool {
	return len(without(bootProblems(running, version), bootProblems(desired, version))) > 0 || configuresExtension(running, desired)
}

// NewBootProblems describes the settings that one Talos version can use, and a later one cannot.
func NewBootProblems(s facts.Settings, from, to string) []string {
	return without(bootProblems(s, to), bootProblems(s, from))
}

func (m Machine) bootVersion() string { return cmp.Or(m.BootVersion, m.TalosVersion) }

func describeBoot(version string, problems []string) string {
	if len(problems) == 0 {
		return ""
	}
	return fmt.Sprintf("Talos %s would not start all Kubernetes components after a boot, because %s. Correct or remove that setting in "+
		"configPatches", version, problems[0])
}

// bootProblems describes the settings that a Talos version cannot use, in sorted order.
func bootProblems(settings facts.Settings, version string) []string {
	var all []string
	for _, s := range settings.Unusable {
		if (s.Since == "" || !compat.Newer(s.Since, version)) && (s.Before == "" || compat.Newer(s.Before, version)) {
			all = append(all, s.Problem)
		}
	}
	slices.Sort(all)
	return all
}

// without removes the entries of a sorted list from problems.
func without(problems, sorted []string) []string {
	return slices.DeleteFunc(problems, func(p string) bool {
		_, found := slices.BinarySearch(sorted, p)
		return found
	})
}
