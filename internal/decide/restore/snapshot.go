package restore

import (
	"fmt"
	"slices"
	"time"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/internal/decide/etcd"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/guard"
)

// A Candidate is a snapshot in the store.
type Candidate struct {
	Name string
	// TakenAt is when the snapshot was taken, and WrittenAt is when its data was last written. WrittenAt and Revision are zero if unknown.
	TakenAt, WrittenAt time.Time
	Revision           int64
	// IsServing is true if the source member followed a leader. StartsHistory is true for the data that a restore has uploaded.
	IsServing, StartsHistory bool
	// ClusterID identifies the cluster that the snapshot was taken from. An External file has no description, and so no cluster ID.
	ClusterID string
	External  bool
	// Damage describes the defect of a copied database, or is empty. Foreign is true for a copy of another etcd cluster.
	Damage  string
	Foreign bool
}

// CanSelect reports whether the snapshot may be selected now. The default snapshot depends on the copies, so all of them must be complete.
func CanSelect(f facts.Cluster, r Restore, isCopying bool) bool {
	_, unsaved := Unsaved(f, r)
	return r.Named != "" || (!unsaved && !isCopying)
}

// CheckSnapshot returns an error if a snapshot must not be restored to the cluster with the given ID. The user assigns an external file to
// the cluster by storing it in the cluster's folder and naming it.
func CheckSnapshot(c Candidate, clusterID string) error {
	switch {
	case c.Damage != "":
		return fmt.Errorf("snapshot %q is a copy of a damaged database: %s", c.Name, c.Damage)
	case c.ClusterID != clusterID && !c.External:
		return fmt.Errorf("snapshot %q belongs to the cluster with ID %q, and its data does not match the keys of this cluster (%q)",
			c.Name, c.ClusterID, clusterID)
	}
	return nil
}

// Unusable returns the refusal for a snapshot that cannot be restored.
func Unusable(cause error) *guard.Refusal {
	return guard.Refuse(reasons.SnapshotUnusable,
		"Correct the cause. Or set spec.cancel of this operation to true, and create an operation that names another snapshot",
		"No machine is wiped: %s", cause)
}

// Lag describes why the Kubernetes API does not serve the snapshot yet, or is empty. A negative revision means that the API is unreachable.
func Lag(revision, snapshot int64) string {
	switch {
	case revision < 0:
		return "the API is unreachable"
	case revision < snapshot:
		return fmt.Sprintf("the API is at revision %d, and the snapshot is at revision %d", revision, snapshot)
	}
	return ""
}

// CheckObstacle returns the obstacle, unless a control plane may still supply newer data than the store has.
func CheckObstacle(f facts.Cluster, r Restore) *guard.Refusal {
	if r.Named == "" && r.Snapshot == "" && slices.ContainsFunc(r.controlPlanes(f), func(m facts.Machine) bool {
		live, _ := m.Live.Get()
		return etcd.MayHaveData(live)
	}) {
		return nil
	}
	return r.Obstacle
}
