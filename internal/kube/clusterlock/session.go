package clusterlock

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	"k8s.io/apimachinery/pkg/types"
)

// A session is one taking of a lock by this process. All that holds the lock for the same work shares it, so that a pass
// that takes the lock again does not put out the work that an earlier pass has started.
type session struct {
	key   types.NamespacedName
	alone bool

	// mu is held through the requests of a session: its writes must know of each other.
	mu sync.Mutex
	// slot as this session wrote it last, and the UID of the Lease that it is in.
	slot Slot
	uid  types.UID
	// renewed is when the last write that succeeded was sent, or earlier. It was not answered earlier, so whoever counts
	// from the answer, or from reading it, counts from later.
	// It is read without mu, so that a request that hangs cannot hide that the deadline has come.
	renewed atomic.Pointer[time.Time]
	// unsure is true while a write may have succeeded without an answer.
	unsure bool
}

// written notes what a write of this session, sent then, has left in the Lease. The same write may have given its place to another session:
// that is not noted, so that this one finds out.
func (s *session) written(lease *coordinationv1.Lease, sent time.Time) {
	if mine := s.mine(decode(lease)); mine != nil && mine.Session == s.slot.Session {
		s.slot = *mine
	}
	s.uid, s.unsure = lease.GetUID(), false
	s.renewed.Store(&sent)
}

// mine is the slot of this session's work, or nil.
func (s *session) mine(now State) *Slot {
	i := slices.IndexFunc(now.Holders, func(o Slot) bool { return o.Holder.Is(s.slot.Holder) })
	if i < 0 {
		return nil
	}
	return &now.Holders[i]
}

// find returns the slot of this session, whatever else was changed in its Lease, or a *LostError.
func (s *session) find(lease *coordinationv1.Lease, now State) (*Slot, error) {
	mine := s.mine(now)
	switch {
	case lease.GetResourceVersion() == "":
		return nil, s.lost("its Lease was deleted")
	case lease.GetDeletionTimestamp() != nil:
		return nil, s.lost("its Lease is being deleted")
	case len(now.Holders) == 0:
		return nil, s.lost("its Lease was cleared")
	case mine == nil:
		return nil, s.lost("it is held for the " + now.Holders[0].Holder.work())
	case mine.Session != s.slot.Session || lease.GetUID() != s.uid:
		err := s.lost("another process goes on with this work")
		err.Elsewhere = true
		return nil, err
	}
	return mine, nil
}

// rewrite renews the slot of this session with a change of what it says, unless it is lost. If that fails the change is
// forgotten: whoever gets an error does not act.
func (s *session) rewrite(ctx context.Context, l *Locks, how func(*Info)) error {
	want := s.slot
	how(&want.Info)
	var sent time.Time
	lease, err := l.change(ctx, s.key, func(lease *coordinationv1.Lease, now State) (*State, error) {
		mine, err := s.find(lease, now)
		if err != nil {
			return nil, err
		}
		want.Beat, sent = mine.Beat+1, l.clock.Now()
		*mine = want
		return &now, nil
	})
	if err != nil {
		s.unsure = s.unsure || !sent.IsZero() && !errors.Is(err, errRace)
		return err
	}
	s.written(lease, sent)
	return nil
}

// check returns an error unless the lock is surely held now.
func (s *session) check(ctx context.Context, l *Locks) error {
	lease, now, err := l.read(ctx, s.key)
	if err != nil {
		return err
	}
	mine, err := s.find(lease, now)
	if err != nil {
		return err
	}
	if mine.version != s.slot.version && !s.unsure {
		return s.lost("its Lease was changed by somebody else")
	}
	// Last, since the reading may have taken long.
	if s.left(l) <= 0 {
		return overdue(s.key, s.slot.Holder)
	}
	return nil
}

// left is for how long the holder may still act without another renewal, by the monotonic clock.
func (s *session) left(l *Locks) time.Duration {
	return renewDeadline - l.clock.Since(*s.renewed.Load())
}

// overdue is the error of a lock that was not renewed in time.
func overdue(key types.NamespacedName, h Holder) *LostError {
	return &LostError{Key: key, Holder: h, Why: fmt.Sprintf("it was not renewed for %s", renewDeadline)}
}

// release takes the slot of this session out of the Lease. One that is not there any more was released, or taken.
func (s *session) release(ctx context.Context, l *Locks) error {
	_, err := l.change(ctx, s.key, func(lease *coordinationv1.Lease, now State) (*State, error) {
		if _, err := s.find(lease, now); err != nil {
			return nil, err
		}
		next := now.Leave(s.slot.Holder)
		return &next, nil
	})
	if lost := (*LostError)(nil); errors.As(err, &lost) && !lost.Elsewhere {
		return nil
	}
	return err
}

func (s *session) lost(why string) *LostError {
	return &LostError{Key: s.key, Holder: s.slot.Holder, Why: why}
}
