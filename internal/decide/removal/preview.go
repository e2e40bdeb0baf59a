package removal

import (
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/step"
)

// FirstWait returns the rollout check or the hold for which an allowed removal would wait, or nil.
func FirstWait(f facts.Cluster, m facts.Machine) step.Decision {
	t := step.NewTarget(f, m)
	return step.First(t.WaitForChecks, func() step.Decision { return t.WaitIfHeld(m.Name, "It can only be drained") })
}
