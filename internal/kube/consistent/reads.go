package consistent

import (
	"context"
	"fmt"
	"sync"
	"time"
)

// budget of one read. Nobody's own context ends it: the others still want the answer.
const budget = 30 * time.Second

// Reads of things that are told apart by a key. What they return is shared and must not be changed. The zero value is ready for use, by
// many at a time.
type Reads[K comparable, T any] struct {
	mu sync.Mutex
	// next has a key for as long as that is being read. Its read has not begun yet, so that whoever comes may share it.
	// It is nil if nobody wants one.
	next map[K]*read[T]
}

type read[T any] struct {
	do   func(context.Context) (T, error)
	done chan struct{}
	is   T
	err  error
}

// Next returns what the next read that begins does. Any of those who ask may be the one whose function does it.
func (r *Reads[K, T]) Next(ctx context.Context, key K, do func(context.Context) (T, error)) (T, error) {
	next := r.join(key, do)
	select {
	case <-ctx.Done():
		var none T
		return none, ctx.Err()
	case <-next.done:
		return next.is, next.err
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

// readAll reads until nobody wants anything.
func (r *Reads[K, T]) readAll(key K) {
	for now := r.begin(key); now != nil; now = r.begin(key) {
		now.run()
	}
}

// run the read. A panic is its error, as it would be in a reconciler: what one tenant has written must not end the process for all.
func (r *read[T]) run() {
	defer close(r.done)
	defer func() {
		if p := recover(); p != nil {
			r.err = fmt.Errorf("cannot read: panic: %v", p)
		}
	}()
	ctx, cancel := context.WithTimeout(context.Background(), budget)
	defer cancel()
	r.is, r.err = r.do(ctx)
}

// begin the next read, if there is one. Nobody joins it from now on.
func (r *Reads[K, T]) begin(key K) *read[T] {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := r.next[key]
	if r.next[key] = nil; now == nil {
		delete(r.next, key)
	}
	return now
}
