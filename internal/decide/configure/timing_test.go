package configure

import (
	"strings"
	"testing"
	"time"

	"github.com/maesh/provider-ichor/apis/phase"
	"github.com/maesh/provider-ichor/internal/decide/facts"
)

func TestTiming(t *testing.T) {
	unknown := facts.Unknown[bool]("not exposed")
	for name, tc := range map[string]struct {
		phase   phase.Change
		minutes float64
		differs facts.Known[bool]
		want    string
	}{
		"JustTried":        {phase.Tried, 0, facts.Of(true), "trying tentative recovering recent"},
		"NeverReceived":    {phase.Tried, 4, facts.Of(false), "trying recovering ending"},
		"TimerMayStillRun": {phase.Tried, 5.5, unknown, "awaits recovering unmonitored"},
		"TimedOut":         {phase.Tried, 6, unknown, "recovering unmonitored"},
		"Draining":         {phase.Draining, 10, unknown, "recovering"},
		"DrainTimedOut":    {phase.Draining, 15, facts.Of(true), "overdue"},
		"Postponed":        {phase.Postponed, 15, unknown, ""},
		"Kept":             {phase.Kept, 0, facts.Of(true), ""},
	} {
		elapsed := time.Duration(tc.minutes * float64(time.Minute))
		timing := Timing{elapsed, elapsed, 5 * time.Minute, 10 * time.Minute, time.Minute, true}
		c := timing.FindTry(timing.Apply(Config{Last: Last{Phase: tc.phase, Change: "a"}, Change: "b", Underway: true}), tc.differs)
		var got []string
		for i, is := range []bool{
			c.Timer == TryRunning, c.Undo == ByProvider, c.Undo == ByTalos, c.Timer == Overdue, c.Last.Recovering, c.Recent,
			c.Timer == TryUnmonitored, timing.IsEnding(),
		} {
			if is {
				got = append(got, []string{"trying", "tentative", "awaits", "overdue", "recovering", "recent", "unmonitored", "ending"}[i])
			}
		}
		if strings.Join(got, " ") != tc.want {
			t.Errorf("%s: got %q, want %q", name, got, tc.want)
		}
	}
}

func TestKeyFailureHoldsWhileUnknown(t *testing.T) {
	unknown, compared := Config{}, Config{Active: facts.Of(true), Persistent: facts.Of(true)}
	if !unknown.HasKeyFailure(true) || unknown.HasKeyFailure(false) || compared.HasKeyFailure(true) {
		t.Error("a recorded failure must last until the volumes are known")
	}
}
