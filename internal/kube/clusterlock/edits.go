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

// Edits are what this process is about to write into one Lease. One writes for all who wait: in a rollout over thousands a hundred hold the
// lock together, and if each wrote for itself they would spend their time waiting for each other.
type edits struct {
	// writing has a place for whoever writes.
	writing chan struct{}

	mu   sync.Mutex
	wait []*edit
}

// An edit is one change of a lock. What came of it may be read when it is done.
type edit struct {
	ctx context.Context //nolint:containedctx // Another one may write it.
	how func(*coordinationv1.Lease, State) (*State, error)

	done  chan struct{}
	lease *coordinationv1.Lease
	err   error
}

func (w *edits) add(e *edit) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.wait = append(w.wait, e)
}

func (w *edits) take() []*edit {
	w.mu.Lock()
	defer w.mu.Unlock()
	all := w.wait
	w.wait = nil
	return all
}

// withdraw an edit, and report whether nobody has begun to write it.
func (w *edits) withdraw(e *edit) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	i := slices.Index(w.wait, e)
	if i >= 0 {
		w.wait = slices.Delete(w.wait, i, i+1)
	}
	return i >= 0
}

// change writes what how makes of a lock, and tries again if another write comes in between. Nothing is written if that is
// nil. The error is that of how, or says why it was not written.
func (l *Locks) change(
	ctx context.Context, key types.NamespacedName, how func(*coordinationv1.Lease, State) (*State, error),
) (*coordinationv1.Lease, error) {
	l.mu.Lock()
	if l.edits[key] == nil {
		l.edits[key] = &edits{writing: make(chan struct{}, 1)}
	}
	w := l.edits[key]
	l.mu.Unlock()
	e := &edit{ctx: ctx, how: how, done: make(chan struct{})}
	w.add(e)
	select {
	case w.writing <- struct{}{}:
		defer func() { <-w.writing }()
		l.writeAll(key, w.take()) //nolint:contextcheck // It goes on for as long as one of them waits.
	case <-e.done:
	case <-ctx.Done():
		if w.withdraw(e) {
			return nil, fmt.Errorf("cannot write Lease %q: %w", key.Name, ctx.Err())
		}
	}
	<-e.done
	return e.lease, e.err
}

// writeAll edits at once, each as if those before it had been written.
func (l *Locks) writeAll(key types.NamespacedName, all []*edit) {
	if len(all) == 0 {
		return // Somebody has written for the one who came to write.
	}
	ctx, cancel := lastOf(all)
	defer cancel()
	err := errRace // Also if one of them panics: what was not written came to nothing.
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

// tryAll returns an error if the Lease could not be read or written. Then nothing counts that an edit has found.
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

// lastOf returns a context that ends when nobody waits for the edits any more.
func lastOf(all []*edit) (context.Context, context.CancelFunc) {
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
