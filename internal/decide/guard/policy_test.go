package guard

import (
	"strings"
	"testing"

	"github.com/maesh/provider-ichor/internal/decide/facts"
)

func TestRecoveryStopsAtGate(t *testing.T) {
	r := Recovery(facts.Cluster{Rollout: facts.RolloutPolicy{Suspended: "TalosCluster prod"}})
	if r == nil || !strings.HasPrefix(r.Message, "TalosCluster prod is paused") || !strings.HasPrefix(r.NextStep, "Remove its") {
		t.Errorf("got %+v", r)
	}
}
