package clusterlock

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"

	coordinationv1 "k8s.io/api/coordination/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/uuid"
)

// Acquire takes the lock of this Lease for h alone, or renews it if h holds it, be it from before a restart. If others hold
// it, the error is a *HeldError. If they hold it together, h has a mark in the Lease then: nobody new gets in before it
// while it asks again, once in five minutes at least. Who no longer wants the lock says so with Withdraw.
func (l *Locks) Acquire(ctx context.Context, key types.NamespacedName, h Holder) (*Held, error) {
	return l.enter(ctx, key, h, 0)
}

// Join takes the lock together with others, at most limit of them in all, or renews it if h holds it. If it is full, or
// somebody has it alone or waits for that, the error is a *HeldError.
func (l *Locks) Join(ctx context.Context, key types.NamespacedName, h Holder, limit int) (*Held, error) {
	if limit < 1 {
		return nil, fmt.Errorf("cannot take lock %q together: at most %d may have it", key.Name, limit)
	}
	return l.enter(ctx, key, h, limit)
}

// Seize takes the lock for h alone from whoever has it. They find that out before their next irreversible call.
func (l *Locks) Seize(ctx context.Context, key types.NamespacedName, h Holder) (*Held, error) {
	return l.take(ctx, key, h, true, State.Seize)
}

// Withdraw takes away the mark of a holder that no longer waits. Under one who has the lock alone the mark stays, and
// expires five minutes after that: nobody else writes such a Lease.
func (l *Locks) Withdraw(ctx context.Context, key types.NamespacedName, h Holder) error {
	_, err := l.change(ctx, key, func(_ *coordinationv1.Lease, now State) (*State, error) {
		i := slices.IndexFunc(now.Waiters, func(w Slot) bool { return w.Holder.Is(h) })
		if i < 0 || now.Alone {
			return nil, nil
		}
		now.Waiters = slices.Delete(now.Waiters, i, i+1)
		return &now, nil
	})
	return err
}

// enter goes on with a lock that h holds already in the session of this process if it has one, else in a new one, so that
// the process before this one, should it still live, finds out.
func (l *Locks) enter(ctx context.Context, key types.NamespacedName, h Holder, limit int) (*Held, error) {
	if h.Kind == "" || h.UID == "" {
		return nil, fmt.Errorf("cannot take lock %q: holder %q has no kind or no UID", key.Name, h.Name)
	}
	l.mu.Lock()
	s := l.sessions[placeOf(key, h)]
	l.mu.Unlock()
	if s != nil && s.alone == (limit == 0) {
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

// take writes h into the Lease if it is let in.
func (l *Locks) take(
	ctx context.Context, key types.NamespacedName, h Holder, alone bool, enter func(State, Slot) (State, error),
) (*Held, error) {
	want := Slot{Info: Info{Holder: h}, Session: string(uuid.NewUUID())}
	lease, err := l.change(ctx, key, func(lease *coordinationv1.Lease, now State) (*State, error) {
		if lease.GetDeletionTimestamp() != nil {
			return nil, fmt.Errorf("cannot take lock %q: its Lease is being deleted and finalizers %q keep it", key.Name, lease.GetFinalizers())
		}
		if err := l.findGone(ctx, key, now, h); err != nil {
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
	s := &session{key: key, alone: alone, slot: want}
	s.written(lease, want.Since)
	l.mu.Lock()
	defer l.mu.Unlock()
	maps.DeleteFunc(l.sessions, func(_ place, o *session) bool { return o.left(l) <= 0 })
	l.sessions[placeOf(key, h)] = s
	return &Held{locks: l, session: s, holder: h}, nil
}

// findGone asks whether the objects of holders are gone who vanished half way: only then others may take their places.
func (l *Locks) findGone(ctx context.Context, key types.NamespacedName, s State, h Holder) error {
	for i, o := range s.Holders {
		if l.gone == nil || !o.Expired || !o.Irreversible || o.Holder.Is(h) {
			continue
		}
		gone, err := l.gone(ctx, key.Namespace, o.Holder)
		if err != nil {
			return fmt.Errorf("cannot find out whether %s %q, which holds lock %q, is gone: %w", o.Holder.Kind, o.Holder.Name, key.Name, err)
		}
		s.Holders[i].Gone = gone
	}
	return nil
}

func placeOf(key types.NamespacedName, h Holder) place {
	return place{lock: key, kind: h.Kind, uid: h.UID, part: h.Part}
}
