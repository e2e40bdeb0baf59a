// Package etcdcopy moves the data of a restore between the machines and the snapshot store. The provider and ichorctl recover share it. It
// must never wipe a machine or start etcd.
package etcdcopy

import (
	"context"
	"fmt"
	"io"

	"k8s.io/utils/clock"

	"github.com/maesh/provider-ichor/internal/act"
	"github.com/maesh/provider-ichor/internal/decide/etcd"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/restore"
	"github.com/maesh/provider-ichor/internal/snapshotstore"
)

// A Transfer belongs to one restore.
type Transfer struct {
	Store   *snapshotstore.Repository
	Clients act.Clients
	Clock   clock.PassiveClock
	// Name identifies the restore in the store. ClusterID is that of its cluster.
	Name, ClusterID string
}

// A FetchError means that a machine has not delivered its data.
type FetchError struct{ error }

func (e FetchError) Unwrap() error { return e.error }

// Observe sets the copies that the restore has saved, and the stopped members that have no data. The store is the only record of the
// copies, so a crash cannot make the restore count a copy that does not exist.
func (t Transfer) Observe(ctx context.Context, f facts.Cluster, r *restore.Restore) error {
	saved, err := t.Store.Copies(ctx, t.Name)
	if err != nil {
		return err
	}
	r.Copies, r.Empty = nil, map[facts.MachineID]string{}
	for _, s := range saved {
		c := restore.Copy{
			Machine: s.Machine, TakenAt: s.TakenAt,
			Position: restore.Position{BootID: s.Copy.BootID, Responds: s.Copy.Responds, Index: s.Copy.Index},
		}
		for _, id := range s.Copy.Covers {
			c.Covers = append(c.Covers, facts.MemberID(id))
		}
		r.Copies = append(r.Copies, c)
	}
	for _, m := range f.Machines {
		if !m.IsApprovedControlPlane() || !restore.CanProveEmpty(m) {
			continue
		}
		// After an error the machine may have data. The attempt to copy that data reports the cause.
		if has, err := t.Clients.Machine(m.Address).HasEtcdData(ctx); err == nil && !has {
			live, _ := m.Live.Get()
			r.Empty[m.ID], _ = live.BootID.Get()
		}
	}
	return nil
}

// Save stores the etcd data of a machine as the nth copy. A damaged or foreign database is stored too, because it is about to be wiped.
func (t Transfer) Save(ctx context.Context, f facts.Cluster, source restore.Source, n int) error {
	live, _ := source.Machine.Live.Get()
	version, _ := live.TalosVersion.Get()
	at := source.Position
	s := snapshotstore.Snapshot{
		Name: fmt.Sprintf("%s-%d-%s", t.Name, n, source.Machine.Name), ClusterID: t.ClusterID, TakenAt: t.Clock.Now().UTC(),
		Machine: source.Machine.Name, TalosVersion: version,
		Copy: snapshotstore.Copy{SavedBy: t.Name, BootID: at.BootID, Responds: at.Responds, Index: at.Index},
	}
	db, err := fetchDatabase(ctx, t.Clients.Machine(source.Machine.Address), source)
	if err != nil {
		return FetchError{err}
	}
	defer db.Close()
	members := make([]facts.Member, 0, len(db.Members))
	for _, e := range db.Members {
		members = append(members, facts.Member{ID: facts.MemberID(e.ID), Name: e.Name})
		if source.Serves {
			s.Copy.Covers = append(s.Copy.Covers, e.ID)
		}
	}
	s.Copy.Damage = db.Damage
	s.Copy.Foreign = db.Damage == "" && (etcd.HasOldData(f, source.Machine) || restore.IsForeign(source.Machine, members))
	_, err = t.Store.Save(ctx, s, db)
	return err
}

// fetchDatabase prefers a snapshot, and reads the database file if the member cannot stream a snapshot.
func fetchDatabase(ctx context.Context, m act.Machine, source restore.Source) (*snapshotstore.Database, error) {
	if !source.Snapshots {
		return snapshotstore.FetchFile(ctx, m.EtcdDatabase)
	}
	db, snapshotErr := snapshotstore.FetchSnapshot(ctx, m.Snapshot)
	if snapshotErr == nil {
		return db, nil
	}
	db, err := snapshotstore.FetchFile(ctx, m.EtcdDatabase)
	if err != nil {
		return nil, fmt.Errorf("%w; %w", snapshotErr, err)
	}
	return db, nil
}

// Upload returns the upload of a snapshot with a raised revision. The store receives the same data before etcd starts from it.
func (t Transfer) Upload(name string) act.Snapshot {
	return act.Snapshot{Name: name, Send: func(ctx context.Context, upload func(func(io.Writer) error) error) error {
		s, err := t.Store.Get(ctx, name)
		if err != nil {
			return err
		}
		db, err := t.Store.Prepare(ctx, s, t.Clock.Now())
		if err != nil {
			return err
		}
		defer db.Close()
		if err := upload(func(to io.Writer) error { return db.WriteSnapshot(ctx, to) }); err != nil {
			return err
		}
		return t.Store.StartHistory(ctx, s, db, t.ClusterID, t.Clock.Now())
	}}
}
