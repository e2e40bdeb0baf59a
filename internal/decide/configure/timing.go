package configure

import (
	"time"

	"github.com/maesh/provider-ichor/internal/decide/facts"
)

// recoveryTries is how long, in try timeouts, a Node may stay affected after the start of a change that was reverted.
const recoveryTries = 3

// maxBackoff limits the delay between two drains. Some budgets open only after a cordon, so the attempts never stop.
const maxBackoff = 4 * time.Hour

// Timing holds the elapsed times and the limits of the last change of a machine.
type Timing struct {
	// Tried is true if the change was applied in try mode.
	Tried bool
	// SinceRecord is the age of the change record. SinceLock is how long the machine has held the lock for it.
	SinceRecord, SinceLock time.Duration
	// TryTimeout is when Talos reverts a try. Settle is how long a machine is monitored after a change.
	TryTimeout, DrainTimeout, Settle time.Duration
	// MissedEnd is true if the cluster is self-managed, and this process has made no decision while IsEnding was true.
	MissedEnd bool
}

// Apply returns c with the fields that depend on time. It reads Last and Underway.
func (t Timing) Apply(c Config) Config {
	isRunning := c.Last.IsOpen() && !c.Last.Postponed
	c.Trying, c.Overdue = isRunning && t.Tried && t.SinceRecord < t.TryTimeout, isRunning && !t.Tried && t.SinceRecord > t.DrainTimeout
	c.Unmonitored = isRunning && t.Tried && !c.Trying && t.MissedEnd
	c.Last.Recovering = !c.Last.Kept && t.SinceRecord < recoveryTries*t.TryTimeout
	c.Recent = c.Underway && c.Last.IsOpen() && t.SinceLock < t.Settle
	if n := c.Last.Postponements; c.Last.Postponed && n > 0 {
		c.Backoff, c.SincePostponed = min(min(t.DrainTimeout, maxBackoff)<<min(n-1, 16), maxBackoff), t.SinceRecord
	}
	return c
}

// FindTry returns c with the fields that describe an open try. differs reports whether the running configuration differs from that on
// disk.
func (t Timing) FindTry(c Config, differs facts.Known[bool]) Config {
	isOpen := t.Tried && c.Last.IsOpen()
	c.Tentative = isOpen && facts.Is(differs, true)
	c.AwaitsRevert = isOpen && !differs.IsKnown() && c.Change != "" && t.MayRevert()
	return c
}

// MayRevert reports whether the timeout of a try may not have expired yet. The record is written before the call, so the timer of Talos
// expires later than the record suggests.
func (t Timing) MayRevert() bool { return t.Tried && t.SinceRecord < t.TryTimeout+t.TryTimeout/5 }

// IsEnding reports whether a try is in its last third. A machine that the provider does not confirm by then has failed.
func (t Timing) IsEnding() bool {
	return t.Tried && t.SinceRecord >= t.TryTimeout*2/3 && t.SinceRecord < t.TryTimeout
}
