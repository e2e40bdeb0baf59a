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

// idleFactor is the minimum ratio of the pause between reads to the duration of a read. It limits the API server load for large fleets.
const idleFactor = 5

// A read is abandoned after idleFactor times the duration of the last one, within these limits, so that a hanging API is reported soon.
const minReadTimeout, maxReadTimeout = 5 * time.Second, 2 * time.Minute

// A feed polls the clusters on behalf of all viewers, and only while a viewer is connected. Each viewer fetches the latest state when it
// is ready, so a slow viewer does not block the others.
type feed struct {
	read  func(context.Context) (view.Fleet, error)
	every time.Duration
	clock clock.Clock
	// viewerAdded signals that a viewer has connected.
	viewerAdded chan struct{}

	mu      sync.Mutex
	viewers int
	current feedState
	// changed is closed and replaced whenever the current state changes.
	changed chan struct{}
}

// A feedState holds the clusters as JSON and the error of the last read, if any.
type feedState struct {
	fleet     []byte
	readError string
}

func newFeed(p Page) *feed {
	return &feed{read: p.Read, every: p.Interval, clock: p.Clock, viewerAdded: make(chan struct{}, 1), changed: make(chan struct{})}
}

// run polls until the context ends.
func (f *feed) run(ctx context.Context) {
	last, timeout := []byte(nil), maxReadTimeout
	for ctx.Err() == nil {
		if !f.isWatched() {
			select {
			case <-ctx.Done():
			case <-f.viewerAdded:
			}
			continue
		}
		start, pause := f.clock.Now(), f.every
		last = f.poll(ctx, last, timeout)
		if now, _ := f.state(); now.readError == "" {
			pause = max(pause, idleFactor*f.clock.Since(start))
			timeout = min(max(pause, minReadTimeout), maxReadTimeout)
		} else {
			timeout = min(timeout+time.Second, maxReadTimeout) // The fleet may have grown.
		}
		select {
		case <-ctx.Done():
		case <-f.clock.After(pause):
		}
	}
}

// poll reads the clusters once and publishes any change. It returns the result without its timestamp, for comparison with the next read.
func (f *feed) poll(ctx context.Context, last []byte, timeout time.Duration) []byte {
	limited, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	fleet, err := f.read(limited)
	if ctx.Err() != nil {
		return last
	}
	if err != nil {
		f.update(func(s *feedState) { s.readError = err.Error() })
		return last
	}
	at := fleet.TakenAt
	fleet.TakenAt = time.Time{}
	found, err := json.Marshal(fleet)
	fleet.TakenAt = at
	data, again := json.Marshal(fleet)
	switch {
	case err != nil || again != nil:
		f.update(func(s *feedState) { s.readError = fmt.Sprintf("cannot encode the cluster status: %v", err) })
		return last
	case bytes.Equal(found, last):
		f.update(func(s *feedState) { s.readError = "" })
	default:
		f.update(func(s *feedState) { *s = feedState{fleet: data} })
	}
	return found
}

// update applies a change to the state and notifies the viewers if the result differs.
func (f *feed) update(change func(*feedState)) {
	f.mu.Lock()
	defer f.mu.Unlock()
	next := f.current
	change(&next)
	if next.readError == f.current.readError && bytes.Equal(next.fleet, f.current.fleet) {
		return
	}
	f.current = next
	close(f.changed)
	f.changed = make(chan struct{})
}

// state returns the current state and a channel that is closed at the next change.
func (f *feed) state() (feedState, <-chan struct{}) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.current, f.changed
}

func (f *feed) isWatched() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.viewers > 0
}

// addViewer registers a viewer and returns a function that unregisters it.
func (f *feed) addViewer() (leave func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.viewers++
	select {
	case f.viewerAdded <- struct{}{}:
	default:
	}
	return func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.viewers--
	}
}
