package main

import (
	"context"
	"os"
	"runtime/debug"
	"runtime/metrics"
	"time"
)

// How much garbage may pile up, in percent of what is in use. At rest there is little new, and most of what is in use is for connections to
// machines: with Go's own 100 %, ten thousand machines would have a gigabyte of garbage all the time. In a rollout over thousands the same
// 15 % would have the provider collect every second, for half of its CPU. With 100 % then, connections that are made meanwhile lie
// scattered over a heap that never shrinks again.
const (
	garbageAtRest = 15
	garbageBusy   = 50
)

// garbageLeast is how many bytes of garbage may pile up at rest however small the heap is, as long as that is not above garbageBusy. With a
// hundred machines 15 % are two megabytes, and to collect them four times a minute took half of the CPU.
const garbageLeast = 8 << 20

// garbageLook is how often it is looked how much there is to do.
const garbageLook = 10 * time.Second

// paceGarbage until ctx is done, unless whoever runs the provider does that.
func paceGarbage(ctx context.Context) {
	if os.Getenv("GOGC") != "" {
		return
	}
	ticker := time.NewTicker(garbageLook)
	defer ticker.Stop()
	read := []metrics.Sample{{Name: "/gc/heap/allocs:bytes"}, {Name: "/gc/heap/live:bytes"}}
	for before := uint64(0); ; {
		metrics.Read(read)
		allocated, live := read[0].Value.Uint64(), read[1].Value.Uint64()
		debug.SetGCPercent(garbage(allocated-before, live))
		before = allocated
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
	}
}

// garbage that may pile up after so many bytes were allocated between two looks, with so many in use: what comes until the next look.
func garbage(allocated, live uint64) int {
	return int(min(max(100*max(allocated, garbageLeast)/max(live, 1), garbageAtRest), garbageBusy))
}
