package main

import (
	"context"
	"os"
	"runtime/debug"
	"runtime/metrics"
	"time"
)

// GC percent (GOGC) limits. An idle provider allocates little, and most of its live heap holds machine connections. With the Go default
// of 100, ten thousand machines would keep a gigabyte of garbage at all times. During a rollout to thousands of machines, a value of 15
// would run the collector every second and use half of the CPU time. A value of 100 would then scatter new connections across a heap that
// never shrinks.
const (
	gcPercentIdle = 15
	gcPercentBusy = 50
)

// gcPercentStart limits the GC percent during the first gcStartup. All connections are opened in that time, and the pages that they are
// scattered across are never returned.
const (
	gcPercentStart = 20
	gcStartup      = 3 * time.Minute
)

// minGCHeadroom is the minimum number of bytes that may be allocated between collections, unless that exceeds gcPercentBusy. With a
// hundred machines, 15 percent is only two megabytes, and the resulting four collections per minute used half of the CPU time.
const minGCHeadroom = 8 << 20

// gcTuneInterval is how often the allocation rate is sampled.
const gcTuneInterval = 10 * time.Second

// tuneGC adjusts the GC percent to the allocation rate until ctx is done. It does nothing if GOGC is set.
func tuneGC(ctx context.Context) {
	if os.Getenv("GOGC") != "" {
		return
	}
	ticker := time.NewTicker(gcTuneInterval)
	defer ticker.Stop()
	read := []metrics.Sample{{Name: "/gc/heap/allocs:bytes"}, {Name: "/gc/heap/live:bytes"}}
	for before, began := uint64(0), time.Now(); ; {
		metrics.Read(read)
		allocated, live := read[0].Value.Uint64(), read[1].Value.Uint64()
		debug.SetGCPercent(gcPercent(allocated-before, live, time.Since(began)))
		before = allocated
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
	}
}

// gcPercent returns the GC percent that leaves room for the bytes allocated in one sampling interval, given the live heap size.
func gcPercent(allocated, live uint64, uptime time.Duration) int {
	if uptime < gcStartup {
		allocated = min(allocated, live*gcPercentStart/100)
	}
	return int(min(max(100*max(allocated, minGCHeadroom)/max(live, 1), gcPercentIdle), gcPercentBusy))
}
