package e2e

import "testing"

func TestParseBreakerCounts(t *testing.T) {
	got, err := parseBreakerCounts(`# TYPE circuit_breaker_events_total counter
circuit_breaker_events_total{controller="composite/xtalostopologies",result="Allowed"} 120
circuit_breaker_events_total{controller="composite/xtalostopologies",result="Dropped"} 1e+03
circuit_breaker_closes_total{controller="composite/xtalostopologies"} 7
circuit_breaker_opens_total{controller="composite/xtalostopologies"} 1
`)
	if want := (breakerCounts{events: 1120, opened: 1}); got != want || err != nil {
		t.Errorf("got %+v and %v, want %+v", got, err, want)
	}
}
