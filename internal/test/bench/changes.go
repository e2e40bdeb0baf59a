package bench

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/maesh/provider-ichor/internal/test/lab"
)

const (
	// faultUnsynced has a machine say that it is not ready, and changes nothing else.
	faultUnsynced = "time-unsynced"
	// mostChanged is how many machines change behind the provider's back, one every changeEvery.
	mostChanged = 200
	changeEvery = 50 * time.Millisecond
	// longestUnseen is how long is waited for the provider to see the last of the changes.
	longestUnseen = 2 * time.Minute
)

// seen is how long it took until changes behind the provider's back showed in the TalosMachines.
type seen struct {
	changes, missed int
	p50, p99        time.Duration
}

func (s seen) String() string {
	return fmt.Sprintf("changes were detected in %s (p50) and %s (p99); %d of %d were missed",
		short(s.p50), short(s.p99), s.missed, s.changes)
}

// measureChanges has random workers change, and waits until that is seen.
func (b *bench) measureChanges(ctx context.Context, workers []worker) (seen, error) {
	workers = slices.Clone(workers)
	rand.Shuffle(len(workers), func(i, j int) { workers[i], workers[j] = workers[j], workers[i] })
	workers = workers[:min(len(workers), mostChanged)]
	out := seen{}
	var took []time.Duration
	for _, unsynced := range []bool{true, false} {
		changed := map[string]time.Time{}
		for _, w := range workers {
			if err := b.lab.Fleet.SetFault(ctx, w.simulated, faultUnsynced, unsynced); err != nil {
				return out, err
			}
			changed[w.name] = time.Now()
			if err := lab.Pause(ctx, changeEvery); err != nil {
				return out, err
			}
		}
		// Whoever was not seen in time is counted.
		_ = b.until(ctx, longestUnseen, func(all map[string]look) error {
			for name := range changed {
				if all[name].ready == unsynced {
					return fmt.Errorf("the change of %q is not detected", name)
				}
			}
			return nil
		})
		if err := errors.Join(ctx.Err(), b.lab.Err()); err != nil {
			return out, err
		}
		all := b.eyes.seen()
		for name, at := range changed {
			out.changes++
			if is := all[name]; is.ready == unsynced {
				out.missed++
				took = append(took, longestUnseen)
			} else {
				took = append(took, max(is.since.Sub(at), 0))
			}
		}
	}
	slices.Sort(took)
	out.p50, out.p99 = took[len(took)/2], took[len(took)*99/100]
	return out, nil
}

// measureUnderLoad deletes a worker while others change, and returns how long it takes until the provider says what it does about that.
func (b *bench) measureUnderLoad(ctx context.Context) (s seen, act time.Duration, err error) {
	victim := b.workers[len(b.workers)-1]
	b.workers = b.workers[:len(b.workers)-1]
	var r removal
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() (err error) {
		s, err = b.measureChanges(ctx, b.workers)
		return err
	})
	g.Go(func() (err error) {
		r, err = b.remove(ctx, namespace, victim.name, "worker under load")
		return err
	})
	if err := g.Wait(); err != nil {
		return s, 0, err
	}
	if len(r.steps) == 0 {
		return s, 0, errors.New("the worker removal reported no step")
	}
	return s, r.steps[0].took, nil
}
