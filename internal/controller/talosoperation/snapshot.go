package talosoperation

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/crossplane/crossplane-runtime/v2/pkg/event"
	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/act"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/operation"
	"github.com/maesh/provider-ichor/internal/decide/restore"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/kube/optimistic"
	"github.com/maesh/provider-ichor/internal/snapshotstore"
)

// snapshotName returns a name that is stable across reconciles. After a crash, the store therefore shows whether the snapshot was saved.
func snapshotName(op *v1alpha1.TalosOperation) string {
	return snapshotstore.Name(op.GetCreationTimestamp().Time, op.GetName())
}

// snapshot takes an etcd snapshot. This is not disruptive, so it requires neither the lock nor an odd number of control planes.
func (p *reconcileState) snapshot(ctx context.Context, f facts.Cluster) (reconcile.Result, error) {
	if f.Gone || p.isEnding() {
		return reconcile.Result{}, p.stop(ctx)
	}
	var err error
	if p.keeper, err = p.snapshots(ctx, p.cluster); err != nil {
		return p.markStepFailed(err), nil
	}
	s, result, err := p.ensureSnapshot(ctx, f)
	if s == nil {
		return result, err
	}
	return reconcile.Result{}, p.finishSnapshot(ctx, f, *s)
}

// ensureSnapshot returns the snapshot of this operation once it is stored. Until then it starts or monitors the transfer and returns nil.
func (p *reconcileState) ensureSnapshot(ctx context.Context, f facts.Cluster) (*snapshotstore.Snapshot, reconcile.Result, error) {
	s, err := p.keeper.Get(ctx, snapshotName(p.op))
	by := facts.Disruption{Kind: v1alpha1.TalosOperationKind, UID: string(p.op.GetUID()), Purpose: string(step.Snapshot)}.String()
	call, failure := p.background.Last(by)
	switch {
	case err == nil && s.File == "":
		p.background.Forget(by)
		return &s, reconcile.Result{}, nil
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		return nil, p.markStepFailed(err), nil
	case p.background.Running(by):
		p.markRunning("Taking an etcd snapshot")
	case p.isPaused():
		_, refusal := operation.SnapshotSource(f)
		p.markPaused(refusal)
	case failure != nil:
		p.background.Forget(by) // The next reconcile retries.
		return nil, p.markStepFailed(fmt.Errorf("the snapshot from %s failed: %w", call.With, failure)), p.recordFailedSource(ctx, call.With)
	default:
		result, err := p.startSnapshot(ctx, f, by)
		return nil, result, err
	}
	return nil, reconcile.Result{RequeueAfter: p.wait}, nil
}

// recordFailedSource records that a machine did not deliver the snapshot, so that the next attempt prefers another etcd member.
func (p *reconcileState) recordFailedSource(ctx context.Context, machine string) error {
	others := slices.DeleteFunc(slices.Clone(p.record.FailedSources), func(name string) bool { return name == machine })
	failed := slices.Concat(others, []string{machine})
	if slices.Equal(failed, p.record.FailedSources) {
		return nil
	}
	p.record.FailedSources = failed
	return p.write(ctx, func() {})
}

// startSnapshot starts the snapshot in the background, because it can take minutes.
func (p *reconcileState) startSnapshot(ctx context.Context, f facts.Cluster, by string) (reconcile.Result, error) {
	m, refusal := operation.SnapshotSource(f, p.record.FailedSources...)
	if refusal != nil {
		p.markBlocked(refusal)
		return reconcile.Result{RequeueAfter: p.wait}, nil
	}
	clients, err := p.open(ctx, p.cluster, false)
	if err != nil {
		return reconcile.Result{}, err
	}
	live, _ := m.Live.Get()
	version, _ := live.TalosVersion.Get()
	s := snapshotstore.Snapshot{
		Name: snapshotName(p.op), ClusterID: meta.GetExternalName(p.cluster), TakenAt: p.clock.Now().UTC(), Machine: m.Name,
		TalosVersion: version, Serving: operation.HasOneServingCluster(f) && restore.SourceOf(f, m).Serves,
	}
	s.Series, _ = p.retention()
	s.Rotates = s.Series != ""
	p.markPlanned(nil)
	store := func(ctx context.Context) error { return storeSnapshot(ctx, p.keeper, clients.Machine(m.Address), s) }
	if p.startTransfer(act.Snapshots, by, act.Call{Step: step.Snapshot, With: m.Name}, store) {
		p.markRunning("Taking an etcd snapshot from " + m.Name)
	}
	return reconcile.Result{RequeueAfter: p.wait}, nil
}

// storeSnapshot verifies a snapshot in a temporary file, which also shows its revision and its age, and then stores it.
func storeSnapshot(ctx context.Context, keeper *snapshotstore.Repository, m act.Machine, s snapshotstore.Snapshot) error {
	db, err := snapshotstore.FetchSnapshot(ctx, m.Snapshot)
	if err != nil {
		return err
	}
	defer db.Close()
	if db.Damage != "" {
		return fmt.Errorf("the database is damaged: %s", db.Damage)
	}
	_, err = keeper.Save(ctx, s, db)
	return err
}

// finishSnapshot records the stored snapshot, prunes older ones and ends the operation. A pruning failure is only a warning, so that it
// cannot block the next snapshot.
func (p *reconcileState) finishSnapshot(ctx context.Context, f facts.Cluster, s snapshotstore.Snapshot) error {
	o := v1alpha1.SnapshotObservation{
		Name: s.Name, TakenAt: metav1.NewTime(s.TakenAt), Machine: s.Machine, Revision: s.Revision, Size: s.Size, SHA256: s.SHA256,
		LocalVolumes: p.controlPlaneVolumes(ctx, f),
	}
	last, err := p.cluster.LastSnapshot()
	if err != nil || last == nil || last.TakenAt.Before(&o.TakenAt) {
		if err := optimistic.Set(ctx, p.kube, p.cluster, (*v1alpha1.TalosCluster).SetLastSnapshot, o); err != nil {
			return fmt.Errorf("cannot record the latest snapshot on TalosCluster %q: %w", p.cluster.GetName(), err)
		}
	}
	if _, keep := p.retention(); keep > 0 && operation.HasOneServingCluster(f) {
		if err := p.prune(ctx, s, keep); err != nil {
			p.events.Event(p.op, event.Warning(eventStep, err))
		}
	}
	p.record.Snapshot = &o
	return p.end(ctx, v1alpha1.OperationSucceeded)
}

// retention returns the series of the snapshot and its retention count. Both are zero if the snapshot is never pruned.
func (p *reconcileState) retention() (snapshotstore.Series, int) {
	switch own := p.op.Spec.Snapshot; {
	case p.op.GetLabels()[v1alpha1.LabelAutomatic] == "true":
		return snapshotstore.Automatic, p.cluster.SnapshotSchedule().Keep
	case own != nil && own.Keep > 0:
		return snapshotstore.Requested, own.Keep
	}
	return "", 0
}

// prune deletes the snapshots that exceed the retention count, except those that an unfinished restore needs.
func (p *reconcileState) prune(ctx context.Context, s snapshotstore.Snapshot, keep int) error {
	stored, err := p.keeper.List(ctx)
	if err != nil {
		return err
	}
	l := &v1alpha1.TalosOperationList{}
	if err := p.reader.List(ctx, l, client.InNamespace(p.op.GetNamespace())); err != nil {
		return fmt.Errorf("cannot check which snapshots a restore needs: %w", err)
	}
	var needed []string
	for i := range l.Items {
		o := &l.Items[i]
		if record, _ := o.OperationRecord(); o.Spec.Restore != nil && record.Phase == "" { // An unreadable record counts as unfinished.
			needed = append(needed, o.Spec.Restore.Snapshot, record.Restore.Snapshot)
		}
	}
	return errors.Join(p.keeper.Prune(ctx, stored, s, keep, needed...), stored.Warning())
}

// markStepFailed reports the error of a step in the status, and returns a result that retries the step.
func (p *reconcileState) markStepFailed(err error) reconcile.Result {
	p.setPhase(v1alpha1.OperationPaused, reasons.StepFailed, err.Error())
	return reconcile.Result{RequeueAfter: p.wait}
}
