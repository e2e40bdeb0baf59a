package clusterlock

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	coordinationv1 "k8s.io/api/coordination/v1"
	"k8s.io/apimachinery/pkg/types"
)

// editQueue batches this process's pending edits of one Lease into a single write. In a rollout across thousands of machines, about a
// hundred holders share the lock, and separate writes would spend most of their time waiting for each other.
type editQueue struct {
	// writing is a semaphore that admits one writer.
	writing chan struct{}

	mu   sync.Mutex
	wait []*edit
}

// An edit is one change to a lock. Its result is valid after done is closed.
type edit struct {
	ctx context.Context //nolint:containedctx // Another goroutine may write this edit.
	how func(*coordinationv1.Lease, State) (*State, error)

	done  chan struct{}
	lease *coordinationv1.Lease
	err   error
}

func (w *editQueue) add(e *edit) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.wait = append(w.wait, e)
}

func (w *editQueue) take() []*edit {
	w.mu.Lock()
	defer w.mu.Unlock()
	all := w.wait
	w.wait = nil
	return all
}

// withdraw removes an edit from the queue. It returns false if a writer has already taken the edit.
func (w *editQueue) withdraw(e *edit) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	i := slices.Index(w.wait, e)
	if i >= 0 {
		w.wait = slices.Delete(w.wait, i, i+1)
	}
	return i >= 0
}

// change applies how to the lock state and writes the result, retrying on conflicts. Nothing is written if how returns a nil state. It
// returns the error from how, or the error that prevented the write.
func (l *Locks) change(
	ctx context.Context, key types.NamespacedName, how func(*coordinationv1.Lease, State) (*State, error),
) (*coordinationv1.Lease, error) {
	l.mu.Lock()
	if l.edits[key] == nil {
		l.edits[key] = &editQueue{writing: make(chan struct{}, 1)}
	}
	w := l.edits[key]
	l.mu.Unlock()
	e := &edit{ctx: ctx, how: how, done: make(chan struct{})}
	w.add(e)
	select {
	case w.writing <- struct{}{}:
		defer func() { <-w.writing }()
		l.writeAll(key, w.take()) //nolint:contextcheck // The write continues while any caller waits.
	case <-e.done:
	case <-ctx.Done():
		if w.withdraw(e) {
			return nil, fmt.Errorf("cannot write Lease %q: %w", key.Name, ctx.Err())
		}
	}
	<-e.done
	return e.lease, e.err
}

// writeAll applies a batch of edits in order and writes the Lease once.
func (l *Locks) writeAll(key types.NamespacedName, all []*edit) {
	if len(all) == 0 {
		return // A previous writer has already written the caller's edit.
	}
	ctx, cancel := batchContext(all)
	defer cancel()
	err := errRace // If an edit panics, all edits of the batch fail with this error.
	defer func() {
		for _, e := range all {
			if err != nil {
				e.lease, e.err = nil, err
			}
			close(e.done)
		}
	}()
	for range maxRaces {
		if err = l.tryAll(ctx, key, all); !errors.Is(err, errRace) {
			return
		}
	}
	err = fmt.Errorf("cannot write Lease %q: %w", key.Name, err)
}

// tryAll makes one attempt to write the edits. If the Lease cannot be read or written, it returns an error and their results are invalid.
func (l *Locks) tryAll(ctx context.Context, key types.NamespacedName, all []*edit) error {
	lease, now, err := l.read(ctx, key)
	if err != nil {
		return err
	}
	changed := false
	for _, e := range all {
		next, outcome := e.how(lease, now)
		if next != nil {
			now, changed = *next, true
		}
		e.lease, e.err = lease, outcome
	}
	if !changed {
		return nil
	}
	return l.write(ctx, key, lease, now)
}

// batchContext returns a context that is canceled when the contexts of all edits are done.
func batchContext(all []*edit) (context.Context, context.CancelFunc) {
	if len(all) == 1 {
		return context.WithCancel(all[0].ctx)
	}
	ctx, cancel := context.WithCancel(context.WithoutCancel(all[0].ctx))
	var left atomic.Int64
	left.Store(int64(len(all)))
	var stops []func() bool
	for _, e := range all {
		stops = append(stops, context.AfterFunc(e.ctx, func() {
			if left.Add(-1) == 0 {
				cancel()
			}
		}))
	}
	return ctx, func() {
		for _, stop := range stops {
			stop()
		}
		cancel()
	}
}
