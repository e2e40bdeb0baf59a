// Package upgrade has the rules for upgrading a cluster. It must never change the source of the bootstrap manifests without need, because
// two control planes with different manifests would overwrite each other.
package upgrade

import (
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/guard"
	"github.com/maesh/provider-ichor/internal/decide/step"
)

// SyncManifests permits the update from the first reachable, configured control plane by name, and waits if there is none. The wait has no
// reason because the Ready condition of the TalosCluster already reports the outage.
func SyncManifests(f facts.Cluster) step.Decision {
	for _, m := range f.Machines {
		live, answers := m.Live.Get()
		if m.IsApprovedControlPlane() && !m.Deleting && answers && live.Mode == facts.Configured && guard.Identity(f, m.ID) == nil {
			return step.Look(f, m).Act(step.SyncManifests, "Bringing what %s carries for Kubernetes up to date", m.Name)
		}
	}
	return step.Wait{Message: "No configured control plane is reachable", Lock: step.GiveBack}
}
