package clusterlock

import (
	"context"
	"fmt"
	"sync"
)

// A Held is an acquired lock. Its methods return a *LostError if the lock has been lost since. It is safe for concurrent use.
type Held struct {
	locks   *Locks
	session *session
	holder  Holder
}

// Holder returns the holder that acquired the lock.
func (h *Held) Holder() Holder { return h.holder }

// Check reads the Lease uncached and returns an error unless the lock is held for at least another minute. Call it right before each
// irreversible call. Use RenewWhile for calls that take longer than a minute.
func (h *Held) Check(ctx context.Context) error {
	h.session.mu.Lock()
	defer h.session.mu.Unlock()
	return h.session.check(ctx, h.locks)
}

// Renew extends the lock.
func (h *Held) Renew(ctx context.Context) error {
	return h.rewrite(ctx, func(*Info) {})
}

// Begin renews the lock and resets its acquisition time to the current time.
func (h *Held) Begin(ctx context.Context) error {
	return h.rewrite(ctx, func(i *Info) { i.Since = h.locks.clock.Now() })
}

// MarkIrreversible renews the lock and records that the work is past the point of no return. From then on the slot cannot be taken over
// while the holder's object exists, even if it expires.
func (h *Held) MarkIrreversible(ctx context.Context) error {
	return h.rewrite(ctx, func(i *Info) { i.Irreversible = true })
}

func (h *Held) rewrite(ctx context.Context, how func(*Info)) error {
	h.session.mu.Lock()
	defer h.session.mu.Unlock()
	return h.session.rewrite(ctx, h.locks, how)
}

// Release releases the lock, or this holder's slot in a shared lock. It does not change a Lease that now belongs to another holder.
func (h *Held) Release(ctx context.Context) error {
	s, l := h.session, h.locks
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.release(ctx, l); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if w := sessionKeyOf(s.key, h.holder); l.sessions[w] == s {
		delete(l.sessions, w)
	}
	return nil
}

// RenewWhile renews the lock while fn runs. It cancels fn's context when the lock is lost, or after four minutes without a successful
// renewal. In that case it returns a *LostError, combined with any error from fn.
func (h *Held) RenewWhile(ctx context.Context, fn func(ctx context.Context) error) error {
	if err := h.Renew(ctx); err != nil {
		return err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	var watchers sync.WaitGroup
	watchers.Go(func() { h.renewLoop(ctx, cancel) })
	watchers.Go(func() { h.cancelAtDeadline(ctx, cancel) })
	err := fn(ctx)
	lost, isLost := context.Cause(ctx).(*LostError) //nolint:errorlint // It is never wrapped.
	cancel(nil)
	watchers.Wait()
	switch {
	case isLost && err != nil:
		return fmt.Errorf("%w (%w)", err, lost)
	case isLost:
		return lost
	}
	return err
}

// renewLoop renews the lock until ctx is done.
func (h *Held) renewLoop(ctx context.Context, cancel context.CancelCauseFunc) {
	tick := h.locks.clock.NewTicker(retryEvery)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C():
		}
		if err := h.renewIfDue(ctx); err != nil {
			cancel(err)
			return
		}
	}
}

// renewIfDue renews the lock if the renewal interval has elapsed. It returns an error only if the lock is lost; other errors are retried
// until the deadline. It does not renew after the deadline, for example when the process was suspended, because the lock may have had
// another holder in the meantime.
func (h *Held) renewIfDue(ctx context.Context) error {
	s := h.session
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.timeLeft(h.locks) <= 0 {
		return overdueError(s.key, h.holder)
	}
	if s.timeLeft(h.locks) > renewDeadline-renewEvery {
		return nil
	}
	if lost, ok := s.rewrite(ctx, h.locks, func(*Info) {}).(*LostError); ok { //nolint:errorlint // It is never wrapped.
		return lost
	}
	return nil
}

// cancelAtDeadline cancels the work at the renewal deadline, even if a renewal request hangs.
func (h *Held) cancelAtDeadline(ctx context.Context, cancel context.CancelCauseFunc) {
	s := h.session
	for left := s.timeLeft(h.locks); left > 0; left = s.timeLeft(h.locks) {
		timer := h.locks.clock.NewTimer(left)
		select {
		case <-ctx.Done():
			timer.Stop()
			return
		case <-timer.C():
		}
	}
	cancel(overdueError(s.key, h.holder))
}
