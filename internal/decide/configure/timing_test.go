package configure

import (
	"strings"
	"testing"
	"time"

	"github.com/maesh/provider-ichor/internal/decide/facts"
)

func TestTiming(t *testing.T) {
	open, unknown := Last{Change: "a"}, facts.Unknown[bool]("not exposed")
	for name, tc := range map[string]struct {
		last    Last
		tried   bool
		minutes float64
		differs facts.Known[bool]
		want    string
	}{
		"JustTried":        {open, true, 0, facts.Of(true), "trying tentative recovering recent"},
		"NeverReceived":    {open, true, 4, facts.Of(false), "trying recovering ending"},
		"TimerMayStillRun": {open, true, 5.5, unknown, "awaits recovering unmonitored"},
		"TimedOut":         {open, true, 6, unknown, "recovering unmonitored"},
		"Draining":         {open, false, 10, unknown, "recovering"},
		"DrainTimedOut":    {open, false, 15, facts.Of(true), "overdue"},
		"Postponed":        {Last{Change: "a", Postponed: true}, false, 15, unknown, ""},
		"Kept":             {Last{Change: "a", Kept: true}, true, 0, facts.Of(true), ""},
	} {
		elapsed := time.Duration(tc.minutes * float64(time.Minute))
		timing := Timing{tc.tried, elapsed, elapsed, 5 * time.Minute, 10 * time.Minute, time.Minute, true}
		c := timing.FindTry(timing.Apply(Config{Last: tc.last, Change: "b", Underway: true}), tc.differs)
		var got []string
		for i, is := range []bool{c.Trying, c.Tentative, c.AwaitsRevert, c.Overdue, c.Last.Recovering, c.Recent, c.Unmonitored, timing.IsEnding()} {
			if is {
				got = append(got, []string{"trying", "tentative", "awaits", "overdue", "recovering", "recent", "unmonitored", "ending"}[i])
			}
		}
		if strings.Join(got, " ") != tc.want {
			t.Errorf("%s: got %q, want %q", name, got, tc.want)
		}
	}
}
