package kit

import (
	"time"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/state"
)

// PublishStates gives each cluster the state that a provider would have published for the ten minutes before the time of FakeClock.
func PublishStates(clusters []v1alpha1.TalosCluster, machines []v1alpha1.TalosMachine, operations []v1alpha1.TalosOperation) {
	for i := range clusters {
		c, now := state.Cluster{TalosCluster: &clusters[i]}, FakeClock().Now()
		for _, m := range machines {
			if m.Namespace == c.Namespace && m.ClusterName() == c.Name {
				c.Machines = append(c.Machines, &m)
			}
		}
		for _, o := range operations {
			if o.Namespace == c.Namespace && o.Spec.ClusterRef.Name == c.Name {
				c.Operations = append(c.Operations, &o)
			}
		}
		c.Status.Summary = c.Summarize(now.Add(-10 * time.Minute))
		c.Status.Summary = c.Summarize(now)
	}
}
