package bench

import (
	"context"
	"fmt"
	"time"

	"github.com/maesh/provider-ichor/internal/test/lab"
)

// countEvery is how often calls are read while machines are counted that were asked.
const countEvery = time.Second

// measureRestart starts the provider, which was killed, and returns how long it takes until it has asked every machine.
func (b *bench) measureRestart(ctx context.Context) (time.Duration, error) {
	began := time.Now()
	after, err := b.lab.Fleet.LastCall(ctx)
	if err != nil {
		return 0, err
	}
	if err := b.lab.StartProvider(ctx); err != nil {
		return 0, err
	}
	return b.untilAsked(ctx, began, after, b.workers)
}

// untilAsked waits until all of these workers were called after the given call, and returns how long that took since it began.
func (b *bench) untilAsked(ctx context.Context, began time.Time, after uint64, workers []worker) (time.Duration, error) {
	left := map[string]bool{}
	for _, w := range workers {
		left[w.simulated] = true
	}
	for len(left) > 0 {
		if err := b.lab.Err(); err != nil {
			return 0, err
		}
		if time.Since(began) > patience+time.Duration(len(workers))*perMachine {
			return 0, fmt.Errorf("of %d workers, the provider has not queried %d after %s", len(workers), len(left),
				time.Since(began).Round(time.Second))
		}
		if err := lab.Pause(ctx, countEvery); err != nil {
			return 0, err
		}
		calls, err := b.lab.Fleet.RPCs(ctx, after)
		if err != nil {
			return 0, err
		}
		for _, c := range calls {
			delete(left, c.Machine)
			after = c.Seq
		}
	}
	return time.Since(began), nil
}
