package talosoperation

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/crossplane/crossplane-runtime/v2/pkg/event"
	kerrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/utils/clock"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/act"
	"github.com/maesh/provider-ichor/internal/controller/wiring"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/operation"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/disruption"
	"github.com/maesh/provider-ichor/internal/kube/clusterlock"
	"github.com/maesh/provider-ichor/internal/kube/optimistic"
	"github.com/maesh/provider-ichor/internal/kube/requeue"
	"github.com/maesh/provider-ichor/internal/migrate"
	"github.com/maesh/provider-ichor/internal/snapshotstore"
	"github.com/maesh/provider-ichor/internal/survey"
)

type reconciler struct {
	kube client.Client
	// reader is uncached, because each reconcile must observe what the previous one recorded on the operation and its cluster.
	reader   client.Reader
	survey   survey.Reader
	cache    survey.CacheReader
	runner   *disruption.Runner
	locks    *disruption.Locker
	clock    clock.PassiveClock
	events   event.Recorder
	open     wiring.Opener
	wait     time.Duration
	hints    *requeue.Hints
	migrator migrate.Migrator
	// snapshots opens the snapshot store of a cluster, and background runs the snapshot transfers.
	snapshots  wiring.StoreOpener
	background *act.Background
}

// reconcileState holds the state of one reconcile of a TalosOperation.
type reconcileState struct {
	*reconciler

	op     *v1alpha1.TalosOperation
	record v1alpha1.OperationRecord
	// cluster is empty if the TalosCluster does not exist. keeper is its snapshot store, and is opened only for snapshots and restores.
	cluster *v1alpha1.TalosCluster
	keeper  *snapshotstore.Repository
	// machines holds the target TalosMachines by ID.
	machines map[facts.MachineID]*v1alpha1.TalosMachine
	request  operation.Operation
	// source is the origin of the facts that the reconcile uses.
	source facts.Source
	// steps describes the planned steps to users.
	steps []string
	// copyRuns is true if etcd data was being copied when the snapshot store was listed.
	copyRuns bool
}

// Reconcile advances an operation by one step.
func (r *reconciler) Reconcile(ctx context.Context, req reconcile.Request) (reconcile.Result, error) {
	op := &v1alpha1.TalosOperation{}
	if err := r.reader.Get(ctx, req.NamespacedName, op); err != nil {
		return reconcile.Result{}, client.IgnoreNotFound(err)
	}
	record, err := op.OperationRecord()
	if err != nil {
		return reconcile.Result{}, err
	}
	p := &reconcileState{reconciler: r, op: op, record: record, cluster: &v1alpha1.TalosCluster{}}
	before := op.Status.DeepCopy()
	op.Status.BlockedDrain = nil
	if record.Phase != "" {
		again, err := p.retryIfRequested(ctx)
		if err != nil {
			return reconcile.Result{}, err
		}
		if !again {
			return p.deleteAfterTTL(ctx)
		}
	}
	op.Status.FinishedAt = nil // The status may predate a retry.
	after, err := p.runNextStep(ctx)
	if p.isPaused() || p.isEnding() { // Leave the lock queue, because an unneeded entry blocks other work.
		err = errors.Join(err, r.locks.Withdraw(ctx, clusterOf(op), p.holder("")))
	}
	if kerrors.IsConflict(err) {
		return reconcile.Result{RequeueAfter: min(requeue.Soon, r.wait)}, nil
	}
	// No event reports the end of a transfer or a boot.
	if after.RequeueAfter == r.wait && op.Status.Phase != v1alpha1.OperationPaused && op.Status.BlockedDrain == nil {
		after.RequeueAfter = r.hints.Delay(r.clock.Since(lastProgress(op)))
	}
	return after, errors.Join(err, p.updateStatus(ctx, before))
}

// lastProgress returns when an operation last started, resumed or continued with another machine.
func lastProgress(op *v1alpha1.TalosOperation) time.Time {
	all := []time.Time{op.GetCreationTimestamp().Time}
	for _, c := range op.Status.Conditions {
		all = append(all, c.LastTransitionTime.Time)
	}
	for _, t := range op.Status.Turns {
		all = append(all, t.Began.Time)
	}
	return slices.MaxFunc(all, time.Time.Compare)
}

// runNextStep reads the cluster and runs the next step.
func (p *reconcileState) runNextStep(ctx context.Context) (reconcile.Result, error) {
	key := clusterOf(p.op)
	err := p.reader.Get(ctx, key, p.cluster)
	isDeleted := kerrors.IsNotFound(err)
	if err != nil && !isDeleted {
		return reconcile.Result{}, fmt.Errorf("cannot get TalosCluster %q: %w", key.Name, err)
	}
	if !isDeleted {
		if err := p.migrator.Run(ctx, p.cluster); err != nil {
			return p.markStepFailed(err), nil
		}
	}
	f, err := p.cache.WithTarget(ctx, key, "")
	if err != nil {
		return reconcile.Result{}, fmt.Errorf("cannot survey the cluster: %w", err)
	}
	if !f.Gone || isDeleted { // The cached facts may predate the creation or the deletion of the cluster.
		f.Gone = isDeleted
		if result, err := p.runWorkflow(ctx, f, facts.Cache); !errors.Is(err, errNeedsSurvey) {
			return result, err
		}
	}
	var target facts.MachineID // Without one, the survey would query every worker.
	if i := slices.IndexFunc(f.Machines, facts.Machine.IsApprovedControlPlane); i >= 0 {
		target = f.Machines[i].ID
	}
	if f, err = p.survey.Cluster(ctx, key, target); err != nil {
		return reconcile.Result{}, fmt.Errorf("cannot survey the cluster: %w", err)
	}
	return p.runWorkflow(ctx, f, facts.Survey)
}

// runWorkflow runs the next step for the kind of the operation.
func (p *reconcileState) runWorkflow(ctx context.Context, f facts.Cluster, from facts.Source) (reconcile.Result, error) {
	p.source = from
	switch p.op.Spec.Kind {
	case v1alpha1.OperationSnapshot:
		p.steps = operation.Operation{Down: step.Snapshot}.Steps(f)
		return p.snapshot(ctx, f)
	case v1alpha1.OperationRestore:
		return p.restore(ctx, f)
	case v1alpha1.OperationRotateCA:
		return p.rotate(ctx, f)
	case v1alpha1.OperationRenewCredentials:
		return p.renew(ctx, f)
	default:
		return p.reconcileMachines(ctx, f)
	}
}

// holder returns the lock holder of the operation with the given purpose.
func (p *reconcileState) holder(purpose string) clusterlock.Holder {
	return clusterlock.Holder{Kind: v1alpha1.TalosOperationKind, Name: p.op.GetName(), UID: p.op.GetUID(), Purpose: purpose}
}

// write saves the record, after change has modified the metadata. It fails if the object has changed since it was read.
func (p *reconcileState) write(ctx context.Context, change func()) error {
	before := p.op.DeepCopy()
	if err := p.op.SetOperationRecord(p.record); err != nil {
		return err
	}
	change()
	status := p.op.Status
	err := optimistic.Patch(ctx, p.kube, before, p.op)
	p.op.Status = status
	if err != nil {
		return fmt.Errorf("cannot record the progress of TalosOperation %q: %w", p.op.GetName(), err)
	}
	return nil
}
