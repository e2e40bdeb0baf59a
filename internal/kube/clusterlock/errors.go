package clusterlock

import (
	"fmt"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/types"
)

// A HeldError says who has the lock, and who waits to have it alone and goes first. If only the latter is the reason there is
// no Holder.
type HeldError struct {
	Info
	// Limit is how many may have the lock together, if it is full; else 0.
	Limit int
}

func (e *HeldError) Error() string {
	holders := append([]Info{e.Info}, e.Others...)
	s := "the lock is held for "
	switch {
	case e.Holder == (Holder{}):
		s, holders = "the lock is free", nil
	case e.Limit > 0:
		s = fmt.Sprintf("the lock is held by %d of at most %d, for ", len(holders), min(e.Limit, maxHolders))
	}
	s += list(holders)
	if len(e.Waiting) > 0 {
		s += "; next in line: " + list(e.Waiting)
	}
	for _, h := range holders {
		what := "that"
		if len(holders) > 1 {
			what = "the " + h.Holder.work()
		}
		switch {
		case h.Irreversible && h.Expired:
			return s + "; " + what + " is past the point of no return and must be finished first"
		case h.Irreversible && len(holders) == 1:
			return s + "; that is past the point of no return. If that object is gone, the lock can be taken five " +
				"minutes after it was last renewed"
		}
	}
	return s
}

// list tells of each what it is and since when.
func list(all []Info) string {
	var texts []string
	for _, i := range all {
		text := "the " + i.Holder.work()
		if !i.Since.IsZero() {
			text += " since " + i.Since.UTC().Format(time.RFC3339)
		}
		texts = append(texts, text)
	}
	return strings.Join(texts, ", ")
}

// A LostError says that a lock is held no longer, or not surely. Whoever sees it must not act.
type LostError struct {
	Key    types.NamespacedName
	Holder Holder
	// Why it is lost, as the end of a sentence.
	Why string
	// Elsewhere is true if another process goes on with the same work.
	Elsewhere bool
}

func (e *LostError) Error() string {
	return fmt.Sprintf("the lock %q is no longer held for the %s: %s", e.Key.Name, e.Holder.work(), e.Why)
}
