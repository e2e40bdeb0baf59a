package e2e

import (
	"context"
	"fmt"
	"strconv"
	"strings"
)

// Core takes a hundred events of a topology at once and one a second from there on, and then leaves them out for five minutes. A machine
// that comes up is written about nine times, each of which counts twice: two hundred make 3600 events, and would have to take an hour.

// breakerCounts holds Crossplane's circuit breaker counters for topologies.
type breakerCounts struct{ events, opened int }

func (h breakerCounts) breaker() string {
	if h.opened > 0 {
		return "opened"
	}
	return "stayed closed"
}

// readBreakerCounts returns the current counters.
func (e *E2E) readBreakerCounts(ctx context.Context) (breakerCounts, error) {
	text, err := scrape(ctx, "core", e.crossplane.Metrics())
	if err != nil {
		return breakerCounts{}, err
	}
	return parseBreakerCounts(text)
}

// breakerCountsSince returns the increase since an earlier reading.
func (e *E2E) breakerCountsSince(ctx context.Context, before breakerCounts) (breakerCounts, error) {
	now, err := e.readBreakerCounts(ctx)
	return breakerCounts{events: now.events - before.events, opened: now.opened - before.opened}, err
}

// parseBreakerCounts adds up the counters of all kinds of topologies. One that nothing was counted in yet is not there.
func parseBreakerCounts(metrics string) (h breakerCounts, err error) {
	for line := range strings.Lines(metrics) {
		name, _, _ := strings.Cut(line, "{")
		into, ok := map[string]*int{"circuit_breaker_events_total": &h.events, "circuit_breaker_opens_total": &h.opened}[name]
		if !ok {
			continue
		}
		n, err := strconv.ParseFloat(strings.TrimSpace(line[strings.LastIndex(line, " "):]), 64)
		if err != nil {
			return breakerCounts{}, fmt.Errorf("cannot parse the circuit breaker metrics: %w", err)
		}
		*into += int(n)
	}
	return h, nil
}
