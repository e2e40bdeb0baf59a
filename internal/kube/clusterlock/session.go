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

// A session is one acquisition of a lock by this process. All handles for the same holder share the session, so a reconcile that acquires
// the lock again does not cancel work that an earlier reconcile started.
type session struct {
	key       types.NamespacedName
	exclusive bool

	// mu is held during API requests to serialize the writes of the session.
	mu sync.Mutex
	// slot is the slot that this session last wrote, and uid is the UID of its Lease.
	slot Slot
	uid  types.UID
	// renewed is no later than the time at which the last successful write was sent. Other processes start their expiry timers after that
	// write, so this session's deadline comes first. It is read without mu, so that a hanging request cannot hide the deadline.
	renewed atomic.Pointer[time.Time]
	// unsure is true if a write may have succeeded although no response was received.
	unsure bool
}

// recordWrite stores the result of a write that was sent at the given time. If the same batch assigned the slot to another session, the
// slot is not stored, so that this session detects the loss.
func (s *session) recordWrite(lease *coordinationv1.Lease, sent time.Time) {
	if mine := s.holderSlot(decode(lease)); mine != nil && mine.Session == s.slot.Session {
		s.slot = *mine
	}
	s.uid, s.unsure = lease.GetUID(), false
	s.renewed.Store(&sent)
}

// holderSlot returns the slot of this session's holder, or nil.
func (s *session) holderSlot(now State) *Slot {
	i := slices.IndexFunc(now.Holders, func(o Slot) bool { return o.Holder.Is(s.slot.Holder) })
	if i < 0 {
		return nil
	}
	return &now.Holders[i]
}

// find returns the slot of this session, or a *LostError. It ignores other changes to the Lease.
func (s *session) find(lease *coordinationv1.Lease, now State) (*Slot, error) {
	mine := s.holderSlot(now)
	switch {
	case lease.GetResourceVersion() == "":
		return nil, s.lostError("its Lease was deleted")
	case lease.GetDeletionTimestamp() != nil:
		return nil, s.lostError("its Lease is being deleted")
	case len(now.Holders) == 0:
		return nil, s.lostError("its Lease was cleared")
	case mine == nil:
		return nil, s.lostError("it is held for the " + now.Holders[0].Holder.describe())
	case mine.Session != s.slot.Session || lease.GetUID() != s.uid:
		err := s.lostError("another process has taken over this work")
		err.Elsewhere = true
		return nil, err
	}
	return mine, nil
}

// rewrite applies how to the slot and renews it, unless the lock is lost. After an error the change is discarded, and the caller must not
// act.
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
	s.recordWrite(lease, sent)
	return nil
}

// check returns an error unless it can confirm that the lock is held.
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
		return s.lostError("its Lease was modified by another client")
	}
	// Check the deadline last, because the read may have been slow.
	if s.timeLeft(l) <= 0 {
		return overdueError(s.key, s.slot.Holder)
	}
	return nil
}

// timeLeft returns how long the holder may still act without another renewal, by the monotonic clock.
func (s *session) timeLeft(l *Locks) time.Duration {
	return renewDeadline - l.clock.Since(*s.renewed.Load())
}

// overdueError returns the error for a lock that was not renewed in time.
func overdueError(key types.NamespacedName, h Holder) *LostError {
	return &LostError{Key: key, Holder: h, Why: fmt.Sprintf("it was not renewed for %s", renewDeadline)}
}

// release removes this session's slot from the Lease. A missing slot is not an error: it was already released or taken over.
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

func (s *session) lostError(why string) *LostError {
	return &LostError{Key: s.key, Holder: s.slot.Holder, Why: why}
}
