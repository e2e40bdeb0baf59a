package clusterlock

import (
	"fmt"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/types"
)

// A HeldError reports the current holders of a lock and the requests that are queued ahead of the caller. Holder is empty if only the
// queue blocks the caller.
type HeldError struct {
	Info
	// Limit is the maximum number of holders if the shared lock is full, and 0 otherwise.
	Limit int
}

func (e *HeldError) Error() string {
	holders := append([]Info{e.Info}, e.Others...)
	s := "the lock is held for "
	switch {
	case e.Holder == (Holder{}):
		s, holders = "the lock is free", nil
	case e.Limit > 0:
		s = fmt.Sprintf("the lock has %d of at most %d holders: ", len(holders), min(e.Limit, maxHolders))
	}
	s += describeAll(holders)
	if len(e.Waiting) > 0 {
		s += "; queued: " + describeAll(e.Waiting)
	}
	for _, h := range holders {
		subject := "that"
		if len(holders) > 1 {
			subject = "the " + h.Holder.describe()
		}
		switch {
		case h.Irreversible && h.Expired:
			return s + "; " + subject + " is past the point of no return and must finish first"
		case h.Irreversible && len(holders) == 1:
			return s + "; that work is past the point of no return. If its object no longer exists, the lock can be taken five minutes " +
				"after its last renewal"
		}
	}
	return s
}

// describeAll lists the work and the start time of each holder or waiter.
func describeAll(all []Info) string {
	var texts []string
	for _, i := range all {
		text := "the " + i.Holder.describe()
		if !i.Since.IsZero() {
			text += " since " + i.Since.UTC().Format(time.RFC3339)
		}
		texts = append(texts, text)
	}
	return strings.Join(texts, ", ")
}

// A LostError reports that a lock is no longer held, or that ownership is uncertain. The caller must not act.
type LostError struct {
	Key    types.NamespacedName
	Holder Holder
	// Why is the cause, phrased as the end of a sentence.
	Why string
	// Elsewhere is true if another process has taken over the same work.
	Elsewhere bool
}

func (e *LostError) Error() string {
	return fmt.Sprintf("the lock %q is no longer held for the %s: %s", e.Key.Name, e.Holder.describe(), e.Why)
}
