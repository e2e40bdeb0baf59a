package step

import (
	"testing"
	"time"

	"github.com/maesh/provider-ichor/internal/decide/facts"
)

func TestCheck(t *testing.T) {
	now := time.Date(2026, time.March, 1, 12, 0, 0, 0, time.UTC)
	cases := map[string]struct {
		reason string
		p      Permit
		target string
		step   Step
		at     time.Time
		ok     bool
	}{
		"Good": {
			reason: "A permit for this machine, step and moment.",
			p:      grant("a", "Reset", now, facts.Survey),
			target: "a",
			step:   "Reset",
			at:     now,
			ok:     true,
		},
		"Zero":     {reason: "The zero permit permits nothing.", target: "a", step: "Reset", at: now},
		"NoTarget": {reason: "A permit for nobody permits nothing.", p: grant("", "Reset", now, facts.Survey), step: "Reset", at: now},
		"NoStep":   {reason: "A permit for no step permits nothing.", p: grant("a", "", now, facts.Survey), target: "a", at: now},
		"NoSurvey": {
			reason: "A permit from no survey permits nothing.",
			p:      grant("a", "Reset", time.Time{}, facts.Survey),
			target: "a",
			step:   "Reset",
			at:     now,
		},
		"OtherMachine": {reason: "A permit is for one machine.", p: grant("a", "Reset", now, facts.Survey), target: "b", step: "Reset", at: now},
		"OtherStep":    {reason: "A permit is for one step.", p: grant("a", "Drain", now, facts.Survey), target: "a", step: "Reset", at: now},
		"Oldest": {
			reason: "A survey is good for a while.",
			p:      grant("a", "Reset", now, facts.Survey),
			target: "a",
			step:   "Reset",
			at:     now.Add(MaxAge),
			ok:     true,
		},
		"TooOld": {
			reason: "An old survey permits nothing.",
			p:      grant("a", "Reset", now, facts.Survey),
			target: "a",
			step:   "Reset",
			at:     now.Add(MaxAge + 1),
		},
		"Future": {
			reason: "A survey of the future is a clock gone wrong.",
			p:      grant("a", "Reset", now, facts.Survey),
			target: "a",
			step:   "Reset",
			at:     now.Add(-1),
		},
	}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			err := tc.p.Check(facts.MachineID(tc.target), tc.step, tc.at)
			if (err == nil) != tc.ok {
				t.Errorf("\n%s\nCheck() = %v, want ok %t", tc.reason, err, tc.ok)
			}
		})
	}
}

func TestOnlyUncachedFactsAuthorize(t *testing.T) {
	now := time.Unix(1, 0)
	for _, source := range []facts.Source{"", facts.Survey, facts.Objects, facts.Cache, facts.Status} {
		a := NewTarget(facts.Cluster{Source: source, TakenAt: now}, facts.Machine{ID: "a"}).Act(Reset, "")
		if err := a.Permit.Check("a", Reset, now); (err == nil) != (source == facts.Survey) {
			t.Errorf("Check(...) of a permit from source %q: %v", source, err)
		}
	}
}
