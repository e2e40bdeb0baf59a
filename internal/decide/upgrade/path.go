package upgrade

import (
	"fmt"

	"github.com/maesh/provider-ichor/internal/compat"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/rollout"
)

// PathChecks summarizes whether the machines can take the remaining steps of a path.
type PathChecks struct {
	// Pending names a machine without a result, and Problem describes one that cannot take a step. Both are empty if all have passed.
	Pending, Problem string
}

// CheckPath collects the results of the machines that are up. step has the current versions, and next those of the following step.
func CheckPath(f facts.Cluster, running compat.Running, step, next compat.Versions) (c PathChecks) {
	for _, m := range f.Machines {
		switch {
		case !rollout.Includes(m) || m.Config.Unreachable || m.Config.PathPassed:
		case m.Config.PathProblem != "":
			return PathChecks{Problem: fmt.Sprintf("%s cannot follow the path: %s. Correct the cause, or choose other versions", m.Name,
				m.Config.PathProblem)}
		case c.Pending == "":
			c.Pending = m.Name
		}
	}
	if err := compat.CheckDirect(running, next, compat.Versions{}); err != nil && c.Pending == "" {
		c.Problem = describeLaggard(f, step, next, err)
	}
	return c
}

// describeLaggard names a machine whose versions rule out the next step.
func describeLaggard(f facts.Cluster, step, next compat.Versions, cause error) string {
	for _, m := range f.Machines {
		own := Observed([]facts.Machine{m}, nil)
		if !compat.IsDirect(own, next) && compat.IsDirect(own, step) {
			return m.Name + " has not completed the current step, because it is unreachable, paused or out of service. Return it to " +
				"service, or remove it"
		}
	}
	return cause.Error()
}
