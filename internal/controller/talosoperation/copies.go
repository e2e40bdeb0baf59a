package talosoperation

import (
	"context"
	"fmt"
	"strings"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/act"
	"github.com/maesh/provider-ichor/internal/controller/wiring"
	"github.com/maesh/provider-ichor/internal/decide/etcd"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/restore"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/kube/requeue"
	"github.com/maesh/provider-ichor/internal/snapshotstore"
	"github.com/maesh/provider-ichor/internal/talos"
)

// purposeCopy is the purpose of the background call that copies etcd data.
const purposeCopy = "copy"

func (p *reconcileState) copyKey() string {
	return facts.Disruption{Kind: v1alpha1.TalosOperationKind, UID: string(p.op.GetUID()), Purpose: purposeCopy}.String()
}

// observeCopies adds the copies that this restore has saved, and the stopped members that have no data. The store is the only record of the
// copies, so a crash cannot make the restore count a copy that does not exist.
func (p *reconcileState) observeCopies(ctx context.Context, clients wiring.Clients, f facts.Cluster, r *restore.Restore) error {
	// Check this before listing the store. Otherwise, a copy that finishes in between would be made twice.
	p.copyRuns = p.background.Running(p.copyKey())
	saved, err := p.keeper.Copies(ctx, snapshotName(p.op))
	if err != nil {
		return err
	}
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
	r.Empty = map[facts.MachineID]string{}
	for _, m := range f.Machines {
		if !m.IsApprovedControlPlane() || !restore.CanProveEmpty(m) {
			continue
		}
		// After an error the machine may have data. The attempt to copy that data reports the cause.
		if has, err := clients.Machine(m.Address).HasEtcdData(ctx); err == nil && !has {
			live, _ := m.Live.Get()
			r.Empty[m.ID], _ = live.BootID.Get()
		}
	}
	return nil
}

// saveNext starts to copy the etcd data of the next unsaved machine in the background, and reports the previous failure if there is one.
func (p *reconcileState) saveNext(
	ctx context.Context, clients wiring.Clients, f facts.Cluster, r restore.Restore, message string,
) (reconcile.Result, error) {
	if r.Named == "" && r.Snapshot != "" && !r.HasStarted(f) { // The new copy may be more recent than the selected snapshot.
		p.record.Restore = v1alpha1.RestoreRecord{}
		if err := p.write(ctx, func() {}); err != nil {
			return reconcile.Result{}, err
		}
	}
	source, _ := restore.Unsaved(f, r)
	call := act.Call{Step: step.Snapshot, With: source.Machine.Name}
	last, failure := p.background.Last(p.copyKey())
	if !p.copyRuns {
		s := p.describeCopy(source, len(r.Copies)+1)
		s.Copy.Foreign = etcd.HasOldData(f, source.Machine)
		save := func(ctx context.Context) error {
			return saveCopy(ctx, p.keeper, clients.Machine(source.Machine.Address), source, s)
		}
		if !p.startTransfer(act.Restores, p.copyKey(), call, save) && (failure == nil || last != call) {
			return reconcile.Result{RequeueAfter: p.wait}, nil
		}
	}
	if failure != nil && last == call {
		return p.markStepFailed(failure), p.releaseUnusedLocks(ctx)
	}
	p.markPlanned(nil)
	p.markRunning(message)
	if p.copyRuns {
		return reconcile.Result{RequeueAfter: p.wait}, nil
	}
	return reconcile.Result{RequeueAfter: min(requeue.Soon, p.wait)}, nil
}

// describeCopy returns the description of the nth copy, without the fields that depend on its content.
func (p *reconcileState) describeCopy(source restore.Source, n int) snapshotstore.Snapshot {
	live, _ := source.Machine.Live.Get()
	version, _ := live.TalosVersion.Get()
	at := source.Position
	return snapshotstore.Snapshot{
		Name: fmt.Sprintf("%s-%d-%s", snapshotName(p.op), n, source.Machine.Name), ClusterID: meta.GetExternalName(p.cluster),
		TakenAt: p.clock.Now().UTC(), Machine: source.Machine.Name, TalosVersion: version,
		Copy: snapshotstore.Copy{SavedBy: snapshotName(p.op), BootID: at.BootID, Responds: at.Responds, Index: at.Index},
	}
}

// saveCopy stores the etcd data of a machine. A damaged or foreign database is stored too, because the restore is about to wipe it.
func saveCopy(ctx context.Context, keeper *snapshotstore.Repository, m act.Machine, source restore.Source, s snapshotstore.Snapshot) error {
	db, err := fetchDatabase(ctx, m, source)
	if err != nil {
		live, _ := source.Machine.Live.Get()
		version, _ := live.TalosVersion.Get()
		return fmt.Errorf("cannot copy the etcd data of %s, so the machine is not wiped: %w. Repair the cause; the provider retries "+
			"automatically. If etcd is not running there, reboot the machine. To discard its data instead, run: talosctl -n %s reset "+
			"--graceful=false --reboot --system-labels-to-wipe=%s",
			source.Machine.Name, err, source.Machine.Address, strings.Join(talos.DataLabels(version), ","))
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
	s.Copy.Foreign = db.Damage == "" && (s.Copy.Foreign || restore.IsForeign(source.Machine, members))
	_, err = keeper.Save(ctx, s, db)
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
