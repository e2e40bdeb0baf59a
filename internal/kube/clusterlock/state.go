package clusterlock

import (
	"fmt"
	"slices"
)

// All annotations of a Lease may have 256 KiB together. These limits keep it below that size, also with names of 253 characters.
const (
	// maxHolders limits the holders of a shared lock, regardless of the limit that a caller requests.
	maxHolders = 250
	// maxWaiters limits the queue. Further callers are not recorded, and join the queue when it has room.
	maxWaiters = 50
)

// A State is what a Lease says of a lock. What becomes of it is decided here, without a clock or a request.
type State struct {
	// Holders have the lock, the first to come first. Invariant: there is one if Alone.
	Holders []Slot
	Alone   bool
	// Waiters want to have it alone and found it held together. The first to come goes first.
	Waiters []Slot
}

// A Slot is the place of one piece of work in a lock, or its mark among those who wait.
type Slot struct {
	Info
	// Session is new with every taking, so two processes with the same work do not take each other for themselves.
	Session string `json:"session,omitempty"`
	// Beat counts the writes of this slot: a time would not do, since clocks are set back.
	Beat int `json:"beat"`

	// Gone is true if the object that is worked on is known to be gone for good.
	Gone bool `json:"-"`
	// Due is true if nobody has written this slot for as long as its owner leaves it alone.
	Due bool `json:"-"`
	// version differs after each write of this slot. All of the Lease counts if one has it alone.
	version string
}

// Enter gives want a place: the lock alone if limit is 0, else together with others, at most limit in all. Who is not let
// in gets a *HeldError, and may have left a mark: the state is to be written all the same if it is another one.
//
//   - Who is in goes on. Who is in together and wants it alone gives its place up and waits like anybody else, unless it is
//     the only one. Half done work cannot give it up: it is told to go on together, or two of them would wait for each other.
//   - Who waits to have it alone goes in the order of coming, and before anybody new.
//   - Who has vanished is passed over: expired, and not half way through the work on an object that exists.
func (s State) Enter(want Slot, limit int) (State, error) {
	limit = min(limit, maxHolders)
	is := func(o Slot) bool { return o.Holder.Is(want.Holder) }
	s = s.without(func(o Slot) bool { return !is(o) && o.vanished() })
	rest := s.without(is)
	others := len(rest.Holders)
	fits := others == 0 || !rest.Alone && others < limit

	inside, turn := slices.IndexFunc(s.Holders, is), slices.IndexFunc(s.Waiters, is)
	if turn < 0 {
		turn = len(s.Waiters)
	}
	mark := s.mark(turn, want.Info)
	if inside >= 0 {
		want.Since, want.Irreversible = s.Holders[inside].Since, s.Holders[inside].Irreversible
		fits = limit > 0 || others == 0
	}
	if fits && (turn == 0 || inside >= 0) {
		rest.Holders, rest.Alone = append(rest.Holders, want), limit == 0
		return rest, nil
	}
	held := &HeldError{Info: State{Holders: rest.Holders, Waiters: s.Waiters[:turn]}.info()}
	switch {
	case rest.Alone:
		return s, held
	case limit > 0:
		if !fits {
			held.Limit = limit
		}
		return rest, held
	case want.Irreversible:
		return s, fmt.Errorf("the %s is past the point of no return in a shared lock: it can only go on together with others", want.Holder.work())
	}
	rest.Waiters = slices.Insert(rest.Waiters, turn, mark)
	rest.Waiters = rest.Waiters[:min(len(rest.Waiters), maxWaiters)]
	return rest, held
}

// Seize gives want the lock alone, whoever has it.
func (s State) Seize(want Slot) (State, error) {
	s = s.without(func(o Slot) bool { return o.Holder.Is(want.Holder) })
	s.Holders, s.Alone = []Slot{want}, true
	return s, nil
}

// vanished reports whether a place may be given to another.
func (s Slot) vanished() bool { return s.Expired && (!s.Irreversible || s.Gone) }

// mark is what who waits has at this turn: a new mark, or the one that is there, renewed if it is time.
func (s State) mark(turn int, waits Info) Slot {
	if turn == len(s.Waiters) {
		return Slot{Info: waits}
	}
	m := s.Waiters[turn]
	if m.Due {
		m.Beat, m.Due = m.Beat+1, false
	}
	return m
}

// Leave is the lock without this holder.
func (s State) Leave(h Holder) State {
	return s.without(func(o Slot) bool { return o.Holder.Is(h) })
}

func (s State) without(out func(Slot) bool) State {
	s.Holders = slices.DeleteFunc(slices.Clone(s.Holders), out)
	s.Waiters = slices.DeleteFunc(slices.Clone(s.Waiters), out)
	if s.Alone && len(s.Holders) == 0 {
		s.Alone = false
		for i := range s.Waiters {
			s.Waiters[i].Beat++ // Nobody writes the Lease of one who has it alone: their time begins anew.
		}
	}
	return s
}

// info is what people are told of it.
func (s State) info() Info {
	var all Info
	for i, h := range s.Holders {
		h.Together = !s.Alone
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
