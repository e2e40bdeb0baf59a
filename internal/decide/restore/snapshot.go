package restore

import (
	"fmt"
	"time"

	"github.com/maesh/provider-ichor/internal/decide/facts"
)

// A Candidate is a snapshot in the store.
type Candidate struct {
	Name string
	// TakenAt is when the snapshot was taken, and WrittenAt is when its data was last written. WrittenAt and Revision are zero if unknown.
	TakenAt, WrittenAt time.Time
	Revision           int64
	// SavedBy identifies the restore that made this copy. It is empty for a regular snapshot.
	SavedBy string
	// ClusterID identifies the cluster that the snapshot was taken from. An External file has no cluster ID.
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
		return fmt.Errorf("snapshot %q is a copy of a damaged database: %s. Set spec.cancel of this operation to true, and create "+
			"an operation that names another snapshot", c.Name, c.Damage)
	case c.ClusterID != clusterID && !c.External:
		return fmt.Errorf("snapshot %q belongs to the cluster with ID %q, and its data does not match the keys of this cluster (%q)",
			c.Name, c.ClusterID, clusterID)
	}
	return nil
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
