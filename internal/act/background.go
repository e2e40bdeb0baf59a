package act

import (
	"context"
	"maps"
	"strings"
	"sync"

	"github.com/maesh/provider-ichor/internal/decide/step"
)

// A Call identifies a call that outlasts a reconcile. Step is the step that it executes, and With distinguishes calls of the same step.
type Call struct {
	Step step.Step
	With string
}

// Background runs calls that outlast a reconcile, at most one for each key. Where possible, callers determine the effect of a call from
// observed state, which is all that a restarted process has. Background also keeps the result of the last call in memory. A process
// without that result repeats the call.
type Background struct {
	base   context.Context //nolint:containedctx // The calls outlive their reconciles. This context cancels them.
	cancel context.CancelFunc

	mu      sync.Mutex
	stopped bool
	running map[string]runningCall
	// reserved holds the capacity for calls that are about to start.
	reserved map[string]Owner
	ended    map[string]outcome
	// cleanups holds the functions that run when the running call for a key has ended.
	cleanups map[string][]func()
	calls    sync.WaitGroup
}

type runningCall struct {
	Call

	owner Owner
	// stop receives a value to cancel the call.
	stop chan struct{}
}

type outcome struct {
	call Call
	err  error
}

// NewBackground returns an empty Background. The caller must add it to a manager or call Stop.
func NewBackground() *Background {
	ctx, cancel := context.WithCancel(context.Background())
	return &Background{
		base: ctx, cancel: cancel, running: map[string]runningCall{}, ended: map[string]outcome{}, cleanups: map[string][]func(){},
		reserved: map[string]Owner{},
	}
}

// Running reports whether a call for this key is running.
func (b *Background) Running(key string) bool { return b.Current(key) != Call{} }

// Current returns the running call for this key, or the zero Call.
func (b *Background) Current(key string) Call {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.running[key].Call
}

// stepByPrefix returns the step of a running call whose key has this prefix, or an empty step.
func (b *Background) stepByPrefix(prefix string) step.Step {
	b.mu.Lock()
	defer b.mu.Unlock()
	for key, c := range b.running {
		if strings.HasPrefix(key, prefix) {
			return c.Step
		}
	}
	return ""
}

// Last returns the last finished call for this key and its error. It returns the zero Call if there is none.
func (b *Background) Last(key string) (Call, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	last := b.ended[key]
	return last.call, last.err
}

// Go starts fn and returns true. It returns false if a call for this key is already running, the owner has reached a limit, or
// Background is stopped.
func (b *Background) Go(o Owner, key string, c Call, fn func(ctx context.Context) error) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if _, ok := b.running[key]; ok || b.stopped || b.isFull(o, key) {
		return false
	}
	stop := make(chan struct{}, 1)
	b.running[key] = runningCall{c, o, stop}
	delete(b.reserved, key)
	delete(b.ended, key)
	b.calls.Go(func() { b.finish(key, outcome{c, runUntil(b.base, stop, fn)}) })
	return true
}

// runUntil calls fn with a context that is canceled when stop receives a value.
func runUntil(ctx context.Context, stop <-chan struct{}, fn func(ctx context.Context) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		select {
		case <-stop:
			cancel()
		case <-ctx.Done():
		}
	}()
	return fn(ctx)
}

// after runs cleanup when the call for this key has ended, or immediately if none is running. cleanup must not use the Background.
func (b *Background) after(key string, cleanup func()) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if _, ok := b.running[key]; ok {
		b.cleanups[key] = append(b.cleanups[key], cleanup)
		return
	}
	cleanup()
}

func (b *Background) finish(key string, e outcome) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, cleanup := range b.cleanups[key] {
		cleanup()
	}
	delete(b.cleanups, key)
	delete(b.running, key)
	if e.err != nil || e.call.With != "" { // No caller reads the result of other successful calls.
		b.ended[key] = e
	}
}

// Forget discards the result of the last call for this key.
func (b *Background) Forget(key string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(b.ended, key)
}

// Leave discards the call results for the object with this UID, which another process now reconciles. It reports whether all calls for
// the object have finished. The results would be stale if the object returned to this process.
func (b *Background) Leave(uid string) (settled bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	maps.DeleteFunc(b.ended, func(key string, _ outcome) bool { return strings.Contains(key, uid) })
	for key := range b.running {
		if strings.Contains(key, uid) {
			return false
		}
	}
	return true
}

// Start blocks until ctx is done and then calls Stop. It implements manager.Runnable.
func (b *Background) Start(ctx context.Context) error {
	<-ctx.Done()
	b.Stop()
	return nil
}

// Stop cancels all calls and waits for them to return.
func (b *Background) Stop() {
	b.mu.Lock()
	b.stopped = true
	b.mu.Unlock()
	b.cancel()
	b.calls.Wait()
}
