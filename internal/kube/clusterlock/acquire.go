package clusterlock

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"uuid"

	coordinationv1 "k8s.io/api/coordination/v1"
	"k8s.io/apimachinery/pkg/types"
)

// Acquire takes the exclusive lock for h, or renews it if h already holds it, also after a restart. It returns a *HeldError if the lock
// has other holders. If those holders share the lock, h is queued in the Lease and no new holder is admitted before it. The caller must
// retry at least every five minutes to stay in the queue, and calls Withdraw when it no longer needs the lock.
func (l *Locks) Acquire(ctx context.Context, key types.NamespacedName, h Holder) (*Held, error) {
	return l.enter(ctx, key, h, 0)
}

// Join takes a shared lock with at most limit holders, or renews it if h already holds it. It returns a *HeldError if the lock is full,
// is held exclusively, or has a queued request for exclusive access.
func (l *Locks) Join(ctx context.Context, key types.NamespacedName, h Holder, limit int) (*Held, error) {
	if limit < 1 {
		return nil, fmt.Errorf("cannot take shared lock %q: invalid holder limit %d", key.Name, limit)
	}
	return l.enter(ctx, key, h, limit)
}

// Seize takes the exclusive lock for h, regardless of the current holders. They detect the loss before their next irreversible call.
func (l *Locks) Seize(ctx context.Context, key types.NamespacedName, h Holder) (*Held, error) {
	return l.take(ctx, key, h, true, State.Seize)
}

// Withdraw removes h from the queue. Only the holder may write an exclusively held Lease, so in that case the entry remains and expires
// five minutes after the lock is released.
func (l *Locks) Withdraw(ctx context.Context, key types.NamespacedName, h Holder) error {
	_, err := l.change(ctx, key, func(_ *coordinationv1.Lease, now State) (*State, error) {
		i := slices.IndexFunc(now.Waiters, func(w Slot) bool { return w.Holder.Is(h) })
		if i < 0 || now.Exclusive {
			return nil, nil
		}
		now.Waiters = slices.Delete(now.Waiters, i, i+1)
		return &now, nil
	})
	return err
}

// enter acquires the lock, or renews it in this process's session if there is one. Otherwise it starts a new session, so that a previous
// process that is still running detects that it has lost the lock.
func (l *Locks) enter(ctx context.Context, key types.NamespacedName, h Holder, limit int) (*Held, error) {
	if h.Kind == "" || h.UID == "" {
		return nil, fmt.Errorf("cannot take lock %q: holder %q has no kind or no UID", key.Name, h.Name)
	}
	l.mu.Lock()
	s := l.sessions[sessionKeyOf(key, h)]
	l.mu.Unlock()
	if s != nil && s.exclusive == (limit == 0) {
		held := &Held{locks: l, session: s, holder: h}
		err := held.rewrite(ctx, func(i *Info) { i.Holder = h })
		if err == nil {
			return held, nil
		}
		if lost := (*LostError)(nil); !errors.As(err, &lost) {
			return nil, err
		}
	}
	return l.take(ctx, key, h, limit == 0, func(s State, want Slot) (State, error) { return s.Enter(want, limit) })
}

// take writes h into the Lease in a new session, if the enter function admits it.
func (l *Locks) take(
	ctx context.Context, key types.NamespacedName, h Holder, alone bool, enter func(State, Slot) (State, error),
) (*Held, error) {
	want := Slot{Holder: h, Session: uuid.New().String()}
	lease, err := l.change(ctx, key, func(lease *coordinationv1.Lease, now State) (*State, error) {
		if lease.GetDeletionTimestamp() != nil {
			return nil, fmt.Errorf("cannot take lock %q: its Lease is being deleted and is blocked by finalizers %q",
				key.Name, lease.GetFinalizers())
		}
		if err := l.markGoneHolders(ctx, key, now, h); err != nil {
			return nil, err
		}
		want.Since = l.clock.Now()
		next, err := enter(now, want)
		if err != nil && reflect.DeepEqual(next, now) {
			return nil, err
		}
		return &next, err
	})
	if err != nil {
		return nil, err
	}
	s := &session{key: key, exclusive: alone, slot: want}
	s.recordWrite(lease, want.Since)
	l.mu.Lock()
	defer l.mu.Unlock()
	maps.DeleteFunc(l.sessions, func(_ sessionKey, o *session) bool { return o.timeLeft(l) <= 0 })
	l.sessions[sessionKeyOf(key, h)] = s
	return &Held{locks: l, session: s, holder: h}, nil
}

// markGoneHolders checks whether the objects of expired holders with irreversible work still exist. Such a holder can be replaced only
// after its object is deleted.
func (l *Locks) markGoneHolders(ctx context.Context, key types.NamespacedName, s State, h Holder) error {
	for i, o := range s.Holders {
		if l.HolderGone == nil || !o.Expired || !o.Irreversible || o.Holder.Is(h) {
			continue
		}
		gone, err := l.HolderGone(ctx, key.Namespace, o.Holder)
		if err != nil {
			return fmt.Errorf("cannot check whether %s %q, which holds lock %q, still exists: %w", o.Holder.Kind, o.Holder.Name, key.Name, err)
		}
		s.Holders[i].Gone = gone
	}
	return nil
}

func sessionKeyOf(key types.NamespacedName, h Holder) sessionKey {
	return sessionKey{lock: key, kind: h.Kind, uid: h.UID, part: h.Part}
}
