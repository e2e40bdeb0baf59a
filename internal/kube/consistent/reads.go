package consistent

import (
	"context"
	"fmt"
	"sync"
	"time"
)

// readTimeout limits one read. A read does not use the context of a caller, because other callers share the result.
const readTimeout = 30 * time.Second

// Reads coalesces concurrent reads with the same key. Results are shared and must not be modified. The zero value is ready to use and
// safe for concurrent use.
type Reads[K comparable, T any] struct {
	mu sync.Mutex
	// next has an entry for each key that is being read. The value is the next read, which has not started and which new callers can
	// therefore share. It is nil if no caller is waiting.
	next map[K]*read[T]
}

type read[T any] struct {
	do     func(context.Context) (T, error)
	done   chan struct{}
	result T
	err    error
}

// Next returns the result of the next read that starts after the call. That read may use the function of any caller that shares it.
func (r *Reads[K, T]) Next(ctx context.Context, key K, do func(context.Context) (T, error)) (T, error) {
	next := r.join(key, do)
	select {
	case <-ctx.Done():
		var none T
		return none, ctx.Err()
	case <-next.done:
		return next.result, next.err
	}
}

func (r *Reads[K, T]) join(key K, do func(context.Context) (T, error)) *read[T] {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.next == nil {
		r.next = map[K]*read[T]{}
	}
	next, reading := r.next[key]
	if next == nil {
		next = &read[T]{do: do, done: make(chan struct{})}
		r.next[key] = next
	}
	if !reading {
		go r.readAll(key)
	}
	return next
}

// readAll runs reads for a key until no caller is waiting.
func (r *Reads[K, T]) readAll(key K) {
	for now := r.takeNext(key); now != nil; now = r.takeNext(key) {
		now.run()
	}
}

// run performs the read. Like a reconciler, it converts a panic to an error, so that the data of one tenant cannot crash the process.
func (r *read[T]) run() {
	defer close(r.done)
	defer func() {
		if p := recover(); p != nil {
			r.err = fmt.Errorf("cannot complete the shared read: panic: %v", p)
		}
	}()
	ctx, cancel := context.WithTimeout(context.Background(), readTimeout)
	defer cancel()
	r.result, r.err = r.do(ctx)
}

// takeNext returns the pending read, if any, and closes it to new callers.
func (r *Reads[K, T]) takeNext(key K) *read[T] {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := r.next[key]
	if r.next[key] = nil; now == nil {
		delete(r.next, key)
	}
	return now
}
