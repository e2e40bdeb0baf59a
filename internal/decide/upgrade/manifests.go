package upgrade

import (
	"github.com/maesh/provider-ichor/internal/compat"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/guard"
	"github.com/maesh/provider-ichor/internal/decide/rollout"
	"github.com/maesh/provider-ichor/internal/decide/step"
)

// A ManifestAction is the next action for the bootstrap manifests, such as CoreDNS and kube-proxy.
type ManifestAction int

// Actions for the manifests.
const (
	// KeepManifests means that the manifests are current, or that the rollout is not complete.
	KeepManifests ManifestAction = iota
	// RecordManifests means that the cluster has no recorded versions yet. They are recorded without an update, to preserve manual changes.
	RecordManifests
	// ApplyManifests means that the objects in the cluster must be updated.
	ApplyManifests
)

// ManifestVersions returns the Kubernetes and Talos versions of the oldest control plane. It is empty if one of them is unknown.
func ManifestVersions(f facts.Cluster) string {
	var all []string
	for _, m := range f.APIServers() {
		all = append(all, m.LastVersion)
	}
	kubernetes, talos := maxKubelet(f), compat.Oldest(all)
	if kubernetes == "" || talos == "" {
		return ""
	}
	return kubernetes + " " + talos
}

// NextManifests returns the next action, given the recorded result of ManifestVersions.
func NextManifests(f facts.Cluster, recorded string, p rollout.Progress) ManifestAction {
	switch current := ManifestVersions(f); {
	case current == "" || current == recorded:
		return KeepManifests
	case recorded == "":
		return RecordManifests
	case !p.IsSettled():
		return KeepManifests
	}
	return ApplyManifests
}

// SyncManifests permits the update from the first reachable, configured control plane by name, so that two control planes with different
// manifests do not overwrite each other. It waits if there is none. The wait has no reason,
// because the Ready condition of the TalosCluster already reports the outage.
func SyncManifests(f facts.Cluster, p rollout.Progress) step.Decision {
	if !p.IsSettled() {
		return step.Wait{Message: "The rollout is not complete", Lock: step.ReleaseLock}
	}
	for _, m := range f.Machines {
		live, reachable := m.Live.Get()
		if m.IsApprovedControlPlane() && !m.Deleting && reachable && live.Mode == facts.Configured && guard.Identity(f, m.ID) == nil {
			return step.NewTarget(f, m).Act(step.SyncManifests, "Applying the bootstrap manifests from %s", m.Name)
		}
	}
	return step.Wait{Message: "No configured control plane is reachable", Lock: step.ReleaseLock}
}
