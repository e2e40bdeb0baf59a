package snapshotstore

import (
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/maesh/provider-ichor/internal/decide/restore"
)

// Prepare returns the database with which a restore of s starts a new history at a time. It fails unless the snapshot can be decrypted,
// is intact and belongs to the cluster. The caller must close the database.
func (k *Repository) Prepare(ctx context.Context, s Snapshot, now time.Time) (*Database, error) {
	l, err := k.List(ctx)
	if err != nil {
		return nil, err
	}
	db, err := FetchSnapshot(ctx, func(ctx context.Context, to io.Writer) error { return k.Read(ctx, s, to) })
	if err != nil {
		return nil, err
	}
	highest := db.Revision
	for _, other := range l.Snapshots {
		highest = max(highest, other.Revision)
	}
	switch {
	case db.Damage != "":
		err = fmt.Errorf("the database in snapshot %q is damaged: %s", s.Name, db.Damage)
	case s.File != "" && k.keys.tokenID != "" && !slices.Contains(db.tokenIDs, k.keys.tokenID):
		err = fmt.Errorf("snapshot %q belongs to another cluster: it does not have the bootstrap token of this cluster", s.Name)
	default:
		err = db.Raise(restore.FirstRevision(now, highest))
	}
	if err != nil {
		db.Close()
		return nil, err
	}
	return db, nil
}

// StartHistory stores the prepared database of a restore of s. From then on, the data that the restore discards is never selected.
func (k *Repository) StartHistory(ctx context.Context, s Snapshot, db *Database, clusterID string, now time.Time) error {
	_, err := k.Save(ctx, Snapshot{
		Name: Name(now, "restored"), ClusterID: clusterID, TakenAt: now.UTC(), Machine: s.Machine, TalosVersion: s.TalosVersion,
		RestoredFrom: s.Name, Rotates: true, Series: Automatic,
	}, db)
	return err
}
