package lab

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// awaitInterval is the polling interval of Await. It is short enough to observe each step of an accelerated machine.
const awaitInterval = 250 * time.Millisecond

// grace is how long the last check may run past the time limit.
const grace = 5 * time.Second

// Await polls a check until it returns nil. On timeout, the error describes the awaited state and wraps the last error of the check. If
// ctx is done first, the error also wraps the error of ctx.
func Await(ctx context.Context, state string, limit time.Duration, check func(context.Context) error) error {
	return Poll(ctx, state, limit, awaitInterval, check)
}

// Poll is Await with another interval.
func Poll(ctx context.Context, state string, limit, interval time.Duration, check func(context.Context) error) error {
	within, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	checkCtx, stop := context.WithTimeout(ctx, limit+grace) // Otherwise the last check would usually fail with a timeout.
	defer stop()
	ticker := time.NewTicker(interval)
	defer ticker.Stop()
	var lastErr error
	for {
		err := check(checkCtx)
		if err == nil {
			return nil
		}
		if lastErr == nil || within.Err() == nil {
			lastErr = err // A check that the limit interrupted reports only the timeout.
		}
		select {
		case <-within.Done():
			if err := ctx.Err(); err != nil {
				return fmt.Errorf("%w, while waiting until %s: %w", err, state, lastErr)
			}
			return fmt.Errorf("timed out after %s waiting until %s: %w", limit, state, lastErr)
		case <-ticker.C:
		}
	}
}

// Await is like the function Await, but returns immediately if a lab process has exited.
func (l *Lab) Await(ctx context.Context, state string, limit time.Duration, check func(context.Context) error) error {
	var died error
	err := Await(ctx, state, limit, func(ctx context.Context) error {
		if died = l.Err(); died != nil {
			return nil //nolint:nilerr // Stop polling; the error is returned below.
		}
		return check(ctx)
	})
	return errors.Join(died, err)
}

// Pause sleeps for d. It returns the error of ctx if ctx is done first.
func Pause(ctx context.Context, d time.Duration) error {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Holds turns a predicate into a check for Await and Poll.
func Holds(predicate func() bool) func(context.Context) error {
	return func(context.Context) error {
		if !predicate() {
			return errors.New("the condition is false")
		}
		return nil
	}
}
