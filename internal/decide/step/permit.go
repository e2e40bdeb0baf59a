package step

import (
	"fmt"
	"time"

	"github.com/maesh/provider-ichor/internal/decide/facts"
)

// MaxAge is the maximum age of a permit's survey when the step is executed. It is longer than a survey and one call, and shorter than the
// time after which another disruption could be allowed.
const MaxAge = 90 * time.Second

// A Permit proves that all guards passed for one machine, one step and one survey. The zero Permit allows nothing.
type Permit struct {
	target   facts.MachineID
	step     Step
	surveyed time.Time
	source   facts.Source
}

// grant creates a permit. It is unexported, so a permit proves that a decision was made.
func grant(target facts.MachineID, step Step, surveyed time.Time, source facts.Source) Permit {
	return Permit{target: target, step: step, surveyed: surveyed, source: source}
}

// Check returns an error unless the permit is for this machine and this step, and comes from an uncached survey that is recent at time now.
func (p Permit) Check(target facts.MachineID, step Step, now time.Time) error {
	switch {
	case p.target == "" || p.step == "" || p.surveyed.IsZero():
		return fmt.Errorf("no permit for step %s", step)
	case p.source != facts.Survey:
		return fmt.Errorf("the permit for step %s is not based on an uncached survey (source: %q)", step, p.source)
	case p.target != target:
		return fmt.Errorf("the permit is for machine %q, not for %q", p.target, target)
	case p.step != step:
		return fmt.Errorf("the permit is for step %s, not for step %s", p.step, step)
	case now.Sub(p.surveyed) > MaxAge:
		return fmt.Errorf("the permit has expired: its survey is %s old, and the limit is %s", now.Sub(p.surveyed).Round(time.Second), MaxAge)
	case p.surveyed.After(now):
		return fmt.Errorf("the survey time of the permit is in the future")
	}
	return nil
}
