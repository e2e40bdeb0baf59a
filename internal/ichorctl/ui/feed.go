package ui

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"sync"
	"time"

	"k8s.io/utils/clock"

	"github.com/maesh/provider-ichor/internal/ichorctl/view"
)

// restFactor is how much longer the pause between two reads is than a read, at least: many machines are not asked for all the time.
const restFactor = 5

// A feed reads clusters for all who look, and only while somebody does. Who looks takes what is there when it is ready for it, so nobody
// waits for somebody who is slow.
type feed struct {
	read  func(context.Context) (view.Fleet, error)
	every time.Duration
	clock clock.Clock
	// woken has something in it if somebody came.
	woken chan struct{}

	mu      sync.Mutex
	viewers int
	now     shown
	// changed is closed, and replaced, when now is another one.
	changed chan struct{}
}

// shown is what people see: the clusters as JSON, and why they are not read anew.
type shown struct {
	fleet   []byte
	trouble string
}

func newFeed(p Page) *feed {
	return &feed{read: p.Read, every: p.Every, clock: p.Clock, woken: make(chan struct{}, 1), changed: make(chan struct{})}
}

// run reads until the context ends.
func (f *feed) run(ctx context.Context) {
	last := []byte(nil)
	for ctx.Err() == nil {
		if !f.isWatched() {
			select {
			case <-ctx.Done():
			case <-f.woken:
			}
			continue
		}
		began := f.clock.Now()
		last = f.take(ctx, last)
		select {
		case <-ctx.Done():
		case <-f.clock.After(max(f.every, restFactor*f.clock.Since(began))):
		}
	}
}

// take reads once, and shows what is new. It returns what it found without the time, which alone is no news.
func (f *feed) take(ctx context.Context, last []byte) []byte {
	fleet, err := f.read(ctx)
	if ctx.Err() != nil {
		return last
	}
	if err != nil {
		f.show(func(s *shown) { s.trouble = err.Error() })
		return last
	}
	at := fleet.TakenAt
	fleet.TakenAt = time.Time{}
	found, err := json.Marshal(fleet)
	fleet.TakenAt = at
	data, again := json.Marshal(fleet)
	switch {
	case err != nil || again != nil:
		f.show(func(s *shown) { s.trouble = fmt.Sprintf("cannot write what was found: %v", err) })
		return last
	case bytes.Equal(found, last):
		f.show(func(s *shown) { s.trouble = "" })
	default:
		f.show(func(s *shown) { *s = shown{fleet: data} })
	}
	return found
}

// show changes what people see, and tells them if it is another one.
func (f *feed) show(change func(*shown)) {
	f.mu.Lock()
	defer f.mu.Unlock()
	next := f.now
	change(&next)
	if next.trouble == f.now.trouble && bytes.Equal(next.fleet, f.now.fleet) {
		return
	}
	f.now = next
	close(f.changed)
	f.changed = make(chan struct{})
}

// look returns what there is to see, and a channel that is closed when there is something else.
func (f *feed) look() (shown, <-chan struct{}) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.now, f.changed
}

func (f *feed) isWatched() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.viewers > 0
}

// enter counts somebody who looks, until the function that it returns is called.
func (f *feed) enter() (leave func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.viewers++
	select {
	case f.woken <- struct{}{}:
	default:
	}
	return func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.viewers--
	}
}
