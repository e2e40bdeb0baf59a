// Package progress reports and awaits the steps of a long command. It must never change anything itself.
package progress

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	kerrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/util/wait"
)

// interval is short, because a command waits for a dozen steps in sequence.
const interval = 250 * time.Millisecond

// A Log prints the state of each subject when it changes. It is safe for concurrent use.
type Log struct {
	Print func(subject, state string)

	mu   sync.Mutex
	last map[string]string
}

// Set records the state of a subject.
func (l *Log) Set(subject, state string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.last == nil {
		l.last = map[string]string{}
	}
	if l.last[subject] != state {
		l.last[subject] = state
		l.Print(subject, state)
	}
}

// A Pending error describes a step that is not complete yet.
type Pending string

func (p Pending) Error() string { return string(p) }

// Pendingf returns a Pending error with a formatted text.
func Pendingf(format string, args ...any) error { return Pending(fmt.Sprintf(format, args...)) }

// Retry turns an error of the Kubernetes API into a Pending error, unless the API server has refused the request.
func Retry(err error) error {
	if err == nil || kerrors.IsForbidden(err) || kerrors.IsUnauthorized(err) || kerrors.IsInvalid(err) || kerrors.IsBadRequest(err) {
		return err
	}
	return Pending(err.Error())
}

// Await repeats a step while it returns a Pending error. After a timeout, its error has the last of these.
func (l *Log) Await(ctx context.Context, subject string, step func(context.Context) error) error {
	return l.AwaitEvery(ctx, interval, subject, step)
}

// AwaitEvery is like Await for a step that is too expensive for the default interval.
func (l *Log) AwaitEvery(ctx context.Context, interval time.Duration, subject string, step func(context.Context) error) error {
	pending := Pending("no response")
	err := wait.PollUntilContextCancel(ctx, interval, true, func(ctx context.Context) (bool, error) {
		err := step(ctx)
		switch p, isPending := errors.AsType[Pending](err); {
		case err != nil && ctx.Err() != nil:
			return false, ctx.Err()
		case isPending:
			pending = p
			l.Set(subject, string(p))
			return false, nil
		}
		return true, err
	})
	if err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return fmt.Errorf("timed out waiting for %s: %w. Run the command again to continue", subject, pending)
	}
	return err
}
