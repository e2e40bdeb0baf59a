package etcd

import (
	"testing"

	"github.com/maesh/provider-ichor/internal/decide/facts"
)

// TestIsUnhealthy: what is not known may serve.
func TestIsUnhealthy(t *testing.T) {
	unknown := facts.Unknown[string]("no answer")
	for name, tc := range map[string]struct {
		service facts.Known[string]
		healthy facts.Known[bool]
		want    bool
	}{
		"Unknown": {service: unknown, healthy: facts.Unknown[bool]("no answer")},
		"Serves":  {service: facts.Of("Running"), healthy: facts.Of(true)},
		"Stopped": {service: facts.Of("Failed"), healthy: facts.Unknown[bool]("no answer"), want: true},
		"Sick":    {service: facts.Of("Running"), healthy: facts.Of(false), want: true},
	} {
		m := facts.Machine{ID: "1", Live: facts.Of(facts.Live{EtcdService: tc.service})}
		f := facts.Cluster{Machines: []facts.Machine{m}, Etcd: facts.Etcd{Views: []facts.View{{Machine: "1", Healthy: tc.healthy}}}}
		if got := IsUnhealthy(f, m); got != tc.want {
			t.Errorf("%s: Fails is %v", name, got)
		}
	}
}
