package clusterlock

import (
	"fmt"
	"slices"
)

// The annotations of a Lease may total at most 256 KiB. These limits keep them below that size, even with names of 253 characters.
const (
	// maxHolders limits the holders of a shared lock, regardless of the limit that a caller requests.
	maxHolders = 250
	// maxWaiters limits the queue. Further callers are not recorded, and join the queue when it has room.
	maxWaiters = 50
)

// A State is the lock state that a Lease stores. Its methods compute transitions without a clock or API requests.
type State struct {
	// Holders lists the holders in order of arrival. It has exactly one element if Exclusive is true.
	Holders   []Slot
	Exclusive bool
	// Waiters is the FIFO queue of requests for exclusive access that found the lock shared.
	Waiters []Slot
}

// A Slot is the entry of one holder or waiter in a lock.
type Slot struct {
	Info
	// Session is unique to each acquisition. It distinguishes two processes that run the same work.
	Session string `json:"session,omitempty"`
	// Beat counts the writes of this slot. A timestamp would be unreliable, because clocks can be set back.
	Beat int `json:"beat"`

	// Gone is true if the holder's object is known to be deleted.
	Gone bool `json:"-"`
	// Due is true if the slot has not been written for one renewal interval.
	Due bool `json:"-"`
	// version changes with each write of this slot. For an exclusive lock, it changes with each write of the Lease.
	version string
}

// Enter admits want as the exclusive holder if limit is 0, and otherwise as one of at most limit shared holders. It returns a *HeldError
// if want is not admitted. The request may have been queued, so the caller must write a changed state even after an error.
//
//   - A current holder keeps its slot. A shared holder that requests exclusive access loses its slot and joins the queue, unless it is
//     the only holder. A holder with irreversible work must stay a shared holder, because two such holders would deadlock.
//   - Queued requests for exclusive access are served in order, and before any new holder.
//   - Expired slots are dropped, unless their work is irreversible and their object still exists.
func (s State) Enter(want Slot, limit int) (State, error) {
	limit = min(limit, maxHolders)
	is := func(o Slot) bool { return o.Holder.Is(want.Holder) }
	s = s.without(func(o Slot) bool { return !is(o) && o.isAbandoned() })
	rest := s.without(is)
	others := len(rest.Holders)
	fits := others == 0 || !rest.Exclusive && others < limit

	inside, position := slices.IndexFunc(s.Holders, is), slices.IndexFunc(s.Waiters, is)
	if position < 0 {
		position = len(s.Waiters)
	}
	mark := s.queueEntry(position, want.Info)
	if inside >= 0 {
		want.Since, want.Irreversible = s.Holders[inside].Since, s.Holders[inside].Irreversible
		fits = limit > 0 || others == 0
	}
	if fits && (position == 0 || inside >= 0) {
		rest.Holders, rest.Exclusive = append(rest.Holders, want), limit == 0
		return rest, nil
	}
	held := &HeldError{Info: State{Holders: rest.Holders, Waiters: s.Waiters[:position]}.info()}
	switch {
	case rest.Exclusive:
		return s, held
	case limit > 0:
		if !fits {
			held.Limit = limit
		}
		return rest, held
	case want.Irreversible:
		return s, fmt.Errorf("the %s is past the point of no return under a shared lock and cannot switch to an exclusive lock",
			want.Holder.describe())
	}
	rest.Waiters = slices.Insert(rest.Waiters, position, mark)
	rest.Waiters = rest.Waiters[:min(len(rest.Waiters), maxWaiters)]
	return rest, held
}

// Seize makes want the exclusive holder and drops all current holders.
func (s State) Seize(want Slot) (State, error) {
	s = s.without(func(o Slot) bool { return o.Holder.Is(want.Holder) })
	s.Holders, s.Exclusive = []Slot{want}, true
	return s, nil
}

// isAbandoned reports whether the slot may be given to another holder.
func (s Slot) isAbandoned() bool { return s.Expired && (!s.Irreversible || s.Gone) }

// queueEntry returns the waiter's entry at a queue position: a new entry, or the existing one, renewed if it is due.
func (s State) queueEntry(position int, waits Info) Slot {
	if position == len(s.Waiters) {
		return Slot{Info: waits}
	}
	m := s.Waiters[position]
	if m.Due {
		m.Beat, m.Due = m.Beat+1, false
	}
	return m
}

// Leave returns the state without holder h.
func (s State) Leave(h Holder) State {
	return s.without(func(o Slot) bool { return o.Holder.Is(h) })
}

func (s State) without(out func(Slot) bool) State {
	s.Holders = slices.DeleteFunc(slices.Clone(s.Holders), out)
	s.Waiters = slices.DeleteFunc(slices.Clone(s.Waiters), out)
	if s.Exclusive && len(s.Holders) == 0 {
		s.Exclusive = false
		for i := range s.Waiters {
			s.Waiters[i].Beat++ // Waiters could not renew under the exclusive lock, so restart their expiry timers.
		}
	}
	return s
}

// info returns the summary of the state that is reported to users.
func (s State) info() Info {
	var all Info
	for i, h := range s.Holders {
		h.Shared = !s.Exclusive
		if i == 0 {
			all = h.Info
		} else {
			all.Others = append(all.Others, h.Info)
		}
	}
	for _, w := range s.Waiters {
		all.Waiting = append(all.Waiting, w.Info)
	}
	return all
}
