package configure

import (
	"time"

	"github.com/maesh/provider-ichor/apis/phase"
	"github.com/maesh/provider-ichor/internal/decide/facts"
)

// recoveryTries is how long, in try timeouts, a Node may stay affected after the start of a change that was reverted.
const recoveryTries = 3

// maxBackoff limits the delay between two drains. Some budgets open only after a cordon, so the attempts never stop.
const maxBackoff = 4 * time.Hour

// A Timer is the state of the timeout of a running change.
type Timer int

// States of a timer. It is zero in all other cases.
const (
	// TryRunning means that Talos reverts the try later, unless it is confirmed.
	TryRunning Timer = 1 + iota
	// TryUnmonitored means that a try has timed out while the provider, its API server or the proxy of the site was down.
	TryUnmonitored
	// Overdue means that a change without a try has exceeded the drain timeout.
	Overdue
)

// An Undo is who can undo a try.
type Undo int

// Ways to undo a try. It is zero if the machine runs no try, or one that equals the configuration on its disk.
const (
	// ByProvider means that the previous configuration is known.
	ByProvider Undo = 1 + iota
	// ByTalos means that the previous configuration is unreadable. The try is neither confirmed nor replaced, and times out.
	ByTalos
)

// Timing holds the elapsed times and the limits of the last change of a machine.
type Timing struct {
	// SinceRecord is the age of the change record. SinceLock is how long the machine has held the lock for it.
	SinceRecord, SinceLock time.Duration
	// TryTimeout is when Talos reverts a try. Settle is how long a machine is monitored after a change.
	TryTimeout, DrainTimeout, Settle time.Duration
	// MissedEnd is true if the cluster is self-managed or has a site, and this process has not observed it while IsEnding was true.
	MissedEnd bool
}

// Apply returns c with the fields that depend on time. It reads Last and Underway.
func (t Timing) Apply(c Config) Config {
	switch p := c.Last.Phase; {
	case p == phase.Tried && t.SinceRecord < t.TryTimeout:
		c.Timer = TryRunning
	case p == phase.Tried && t.MissedEnd:
		c.Timer = TryUnmonitored
	case p != phase.Tried && p.IsRunning() && t.SinceRecord > t.DrainTimeout:
		c.Timer = Overdue
	}
	c.Last.Recovering = c.Last.Phase != phase.Kept && t.SinceRecord < recoveryTries*t.TryTimeout
	c.Recent = c.Underway && c.Last.Phase.IsOpen() && t.SinceLock < t.Settle
	if n := c.Last.Postponements; c.Last.Phase == phase.Postponed && n > 0 {
		c.Backoff, c.SincePostponed = min(min(t.DrainTimeout, maxBackoff)<<min(n-1, 16), maxBackoff), t.SinceRecord
	}
	return c
}

// FindTry returns c with its field Undo. differs reports whether the running configuration differs from that on disk.
func (t Timing) FindTry(c Config, differs facts.Known[bool]) Config {
	switch {
	case c.Last.Phase != phase.Tried:
	case facts.Is(differs, true):
		c.Undo = ByProvider
	case !differs.IsKnown() && c.Change != "" && t.MayRevert():
		c.Undo = ByTalos
	}
	return c
}

// MayRevert reports whether the timeout of a try may not have expired yet. The record is written before the call, so the timer of Talos
// expires later than the record suggests.
func (t Timing) MayRevert() bool { return t.SinceRecord < t.TryTimeout+t.TryTimeout/5 }

// IsEnding reports whether a try is in its last third. A machine that the provider does not confirm by then has failed.
func (t Timing) IsEnding() bool {
	return t.SinceRecord >= t.TryTimeout*2/3 && t.SinceRecord < t.TryTimeout
}
