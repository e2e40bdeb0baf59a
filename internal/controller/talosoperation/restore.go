package talosoperation

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/act"
	"github.com/maesh/provider-ichor/internal/controller/wiring"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/guard"
	"github.com/maesh/provider-ichor/internal/decide/restore"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/disruption"
	"github.com/maesh/provider-ichor/internal/kube/optimistic"
	"github.com/maesh/provider-ichor/internal/kube/requeue"
	"github.com/maesh/provider-ichor/internal/snapshotstore"
)

// restore restores the cluster's etcd from a snapshot. No data is wiped until the snapshot is stored and its checksum is verified.
func (p *reconcileState) restore(ctx context.Context, cluster *v1alpha1.TalosCluster, f facts.Cluster) (reconcile.Result, error) {
	r, machines, err := p.loadRestore(ctx, cluster, f)
	if err != nil {
		return reconcile.Result{}, err
	}
	if r.Snapshot == "" {
		r.Planned, r.Ambiguity = p.previewSnapshot(ctx, cluster, f)
	}
	p.steps = restore.Steps(f, r)
	switch {
	case f.Gone, r.Stopped && !r.HasStarted(f):
		return reconcile.Result{}, p.stop(ctx)
	case !r.HasStarted(f):
		if held, err := p.reportRestoreIfBlocked(ctx, cluster, r, restore.Validate(f, r)); err != nil {
			return reconcile.Result{}, err
		} else if held {
			return reconcile.Result{RequeueAfter: p.wait}, p.releaseUnusedLocks(ctx)
		}
	}
	keeper, err := p.snapshots(ctx, cluster)
	if err != nil {
		return p.markStepFailed(err), nil
	}
	return p.advanceRestore(ctx, cluster, f, keeper, r, machines)
}

// previewSnapshot returns the snapshot that the restore would use without further copies. The selection reports other errors.
func (p *reconcileState) previewSnapshot(
	ctx context.Context, cluster *v1alpha1.TalosCluster, f facts.Cluster,
) (restore.Candidate, *guard.Refusal) {
	if f.Gone || p.isEnding() {
		return restore.Candidate{}, nil
	}
	var s snapshotstore.Snapshot
	keeper, err := p.snapshots(ctx, cluster)
	if err == nil {
		s, err = p.findSnapshot(ctx, f, keeper)
	}
	refusal, _ := errors.AsType[*guard.Refusal](err)
	return s.Candidate(), refusal
}

// advanceRestore selects the snapshot, or performs the next step once the snapshot is selected.
func (p *reconcileState) advanceRestore(
	ctx context.Context, cluster *v1alpha1.TalosCluster, f facts.Cluster, keeper *snapshotstore.Repository, r restore.Restore,
	machines map[facts.MachineID]*v1alpha1.TalosMachine,
) (reconcile.Result, error) {
	clients, err := p.open(ctx, cluster, false)
	if err != nil {
		return reconcile.Result{}, err
	}
	if err := p.observeCopies(ctx, clients, f, keeper, &r); err != nil {
		return p.markStepFailed(err), nil
	}
	if r.Snapshot != "" {
		return p.runRestore(ctx, cluster, clients, f, keeper, r, machines)
	}
	// The default snapshot depends on the copies. Copying changes no machine, so it does not need the lock.
	if restore.CanSelect(f, r, p.copyRuns) {
		return p.selectSnapshot(ctx, cluster, f, keeper)
	}
	if _, unsaved := restore.Unsaved(f, r); !unsaved { // A more recent survey has started another copy.
		return reconcile.Result{RequeueAfter: p.wait}, nil
	}
	d, _ := restore.Next(f, r).(step.Wait)
	if d.Reason == reasons.SavingEtcdData {
		return p.saveNext(ctx, cluster, clients, f, keeper, r, d.Message)
	}
	p.markRunning(d.Message)
	return reconcile.Result{RequeueAfter: p.wait}, nil
}

// reportRestoreIfBlocked is the variant of reportIfBlocked for a restore that has not started.
func (p *reconcileState) reportRestoreIfBlocked(
	ctx context.Context, cluster *v1alpha1.TalosCluster, r restore.Restore, refusal *guard.Refusal,
) (bool, error) {
	if refusal != nil && len(p.record.Turns) > 0 { // The recorded wipes never happened, so discard their records.
		p.record.Turns = nil
		if err := p.write(ctx, func() {}); err != nil {
			return false, err
		}
	}
	switch {
	case restore.IsObsolete(r, refusal):
		return true, p.reject(ctx, refusal)
	case refusal != nil && refusal.Reason == reasons.NotAcknowledged && meta.GetExternalName(cluster) == "":
		p.markBlocked(refusal) // The cluster has no ID yet, so a mismatch cannot be confirmed.
		return true, nil
	}
	return p.reportIfBlocked(ctx, refusal)
}

// loadRestore returns the progress of the restore and the TalosMachines of the cluster.
func (p *reconcileState) loadRestore(
	ctx context.Context, cluster *v1alpha1.TalosCluster, f facts.Cluster,
) (restore.Restore, map[facts.MachineID]*v1alpha1.TalosMachine, error) {
	l := &v1alpha1.TalosMachineList{}
	if err := p.kube.List(ctx, l, client.InNamespace(p.op.GetNamespace())); err != nil {
		return restore.Restore{}, nil, fmt.Errorf("cannot list the TalosMachines of namespace %q: %w", p.op.GetNamespace(), err)
	}
	params, done := p.op.Spec.Restore, p.record.Restore
	r := restore.Restore{
		Acknowledged: params.ClusterID == meta.GetExternalName(cluster), Snapshot: done.Snapshot, Named: params.Snapshot,
		Planned: restore.Candidate{WrittenAt: done.WrittenAt.Time, Revision: done.Revision},
		Wiped:   map[facts.MachineID]string{}, RecoveryBootID: done.BootID, At: done.At.Time,
	}
	machines := map[facts.MachineID]*v1alpha1.TalosMachine{}
	for i := range l.Items {
		m := &l.Items[i]
		id := facts.MachineID(m.GetUID())
		if _, known := f.Machine(id); !known {
			continue
		}
		machines[id] = m
		if slices.Contains(params.Lost, m.GetName()) {
			r.Lost = append(r.Lost, id)
		}
		if t := p.record.Turn(m.GetName()); t != nil {
			if r.Wiped[id] = t.BootID; r.Since.IsZero() || t.Began.Time.Before(r.Since) {
				r.Since = t.Began.Time
			}
		}
		if done.Founder == m.GetName() {
			r.RecoveryMachine = id
		}
	}
	r.Stopped = p.isCanceled() || (!r.HasStarted(f) && p.isEnding()) // A deadline never interrupts a restore that has started.
	return r, machines, nil
}

// selectSnapshot selects the snapshot, verifies its checksum and records it.
func (p *reconcileState) selectSnapshot(
	ctx context.Context,
	cluster *v1alpha1.TalosCluster,
	f facts.Cluster,
	keeper *snapshotstore.Repository,
) (reconcile.Result, error) {
	s, err := p.findSnapshot(ctx, f, keeper)
	if refusal, ok := errors.AsType[*guard.Refusal](err); ok {
		p.markBlocked(refusal)
		return reconcile.Result{RequeueAfter: p.wait}, nil
	}
	if err != nil {
		return p.markStepFailed(err), nil
	}
	if err := restore.CheckSnapshot(s.Candidate(), meta.GetExternalName(cluster)); err != nil {
		return p.markStepFailed(err), nil
	}
	switch verified, err := p.verifySnapshot(keeper, s); {
	case err != nil:
		return p.markStepFailed(err), nil
	case !verified:
		return reconcile.Result{RequeueAfter: min(requeue.Soon, p.wait)}, nil
	}
	p.record.Restore.Snapshot, p.record.Restore.Revision, p.record.Restore.TakenAt = s.Name, s.Revision, metav1.NewTime(s.TakenAt)
	p.record.Restore.WrittenAt = metav1.NewTime(s.Candidate().WrittenAt)
	p.markRunning("Verified the checksum of snapshot " + s.Name)
	return reconcile.Result{RequeueAfter: time.Second}, p.write(ctx, func() { meta.AddFinalizer(p.op, v1alpha1.FinalizerOperation) })
}

// verifySnapshot reads a snapshot in the background, which can take minutes. It reports whether this process has verified the snapshot.
func (p *reconcileState) verifySnapshot(keeper *snapshotstore.Repository, s snapshotstore.Snapshot) (bool, error) {
	by := facts.Disruption{Kind: v1alpha1.TalosOperationKind, UID: string(p.op.GetUID()), Purpose: purposeVerify}.String()
	call := act.Call{Step: step.Snapshot, With: s.Name}
	last, failure := p.background.Last(by)
	switch {
	case p.background.Running(by):
	case last == call && failure == nil:
		return true, nil
	case failure != nil:
		p.background.Forget(by) // The next reconcile retries.
		return false, failure
	case !p.startTransfer(act.Restores, by, call, func(ctx context.Context) error { return keeper.Read(ctx, s, io.Discard) }):
		return false, nil
	}
	p.markRunning("Verifying snapshot " + s.Name)
	return false, nil
}

// purposeVerify is the purpose of the background call that verifies a snapshot.
const purposeVerify = "verification"

// runRestore advances the restore by one step through the runner.
func (p *reconcileState) runRestore(
	ctx context.Context,
	cluster *v1alpha1.TalosCluster,
	clients wiring.Clients,
	f facts.Cluster,
	keeper *snapshotstore.Repository,
	r restore.Restore,
	machines map[facts.MachineID]*v1alpha1.TalosMachine,
) (reconcile.Result, error) {
	if r.RecoveryMachine != "" {
		r.Behind = restore.Lag(etcdRevision(ctx, clients), p.record.Restore.Revision)
	}
	id := restore.NextMachine(f, r)
	if machines[id] == nil {
		return p.markStepFailed(errors.New("no control plane is available to restore etcd on")), nil
	}
	s, err := keeper.Get(ctx, r.Snapshot)
	if err != nil {
		return p.markStepFailed(err), nil
	}
	snapshot := act.Snapshot{Name: s.Name, Read: func(ctx context.Context, to io.Writer) error { return keeper.Read(ctx, s, to) }}
	w := disruption.Work{
		Cluster: clusterOf(p.op), By: p.holder(string(p.op.Spec.Kind)),
		Inputs: act.Inputs{Object: machines[id], Clients: clients, Snapshot: snapshot},
	}
	o, err := p.runner.Run(ctx, w, restoreWorkflow{p, cluster, r, id, restore.QuorumLost(f)})
	if o.Reason == reasons.SavingEtcdData && err == nil {
		return p.saveNext(ctx, cluster, clients, o.Observed, keeper, r, o.Message)
	}
	if o.Result == step.Finished && err == nil {
		if r.Stopped {
			return reconcile.Result{}, p.stop(ctx)
		}
		return reconcile.Result{}, p.end(ctx, v1alpha1.OperationSucceeded)
	}
	return p.applyOutcome(machines[id].GetName(), o, err)
}

// recordMachineRestart replaces any earlier entry of a machine with a new entry that has its current boot ID.
func (p *reconcileState) recordMachineRestart(ctx context.Context, m facts.Machine) error {
	p.record.Turns = slices.DeleteFunc(p.record.Turns, func(t v1alpha1.OperationTurn) bool { return t.Machine == m.Name })
	return p.recordMachineStart(ctx, m)
}

// recordRecoveryMachine records the machine on which etcd is about to start from the snapshot.
func (p *reconcileState) recordRecoveryMachine(
	ctx context.Context, cluster *v1alpha1.TalosCluster, m facts.Machine, lost []facts.MemberID,
) error {
	live, _ := m.Live.Get()
	boot, _ := live.BootID.Get()
	last := v1alpha1.LastRestore{At: metav1.NewTime(p.clock.Now())}
	for _, id := range lost {
		last.LostMembers = append(last.LostMembers, uint64(id))
	}
	text, err := json.Marshal(last)
	if err != nil {
		return fmt.Errorf("cannot encode the record of the restore: %w", err)
	}
	err = optimistic.Annotate(ctx, p.kube, cluster, map[string]string{
		v1alpha1.AnnotationBootstrapped: m.UUID, v1alpha1.AnnotationBootstrapBoot: boot, v1alpha1.AnnotationRestored: p.record.Restore.Snapshot,
		v1alpha1.AnnotationLastRestore: string(text),
	})
	if err != nil {
		return fmt.Errorf("cannot record the machine on which etcd is restored: %w", err)
	}
	p.record.Restore.Founder, p.record.Restore.BootID, p.record.Restore.At = m.Name, boot, metav1.NewTime(p.clock.Now())
	return p.write(ctx, func() {})
}

// restoreWorkflow is the workflow of a restore for the current machine.
type restoreWorkflow struct {
	*reconcileState
	cluster *v1alpha1.TalosCluster
	r       restore.Restore
	id      facts.MachineID
	// lost is true if the cluster has no quorum.
	lost bool
}

// Exempt always exempts a restore, because it is the only way to recover a cluster that has lost etcd.
func (v restoreWorkflow) Exempt(bool) disruption.Exemption {
	if v.lost {
		return disruption.Recovery
	}
	return disruption.Restore
}

// Next implements disruption.Workflow. The job is for one machine, so a step for another machine waits for the next reconcile.
func (v restoreWorkflow) Next(f facts.Cluster) step.Decision {
	d := restore.Next(f, v.r)
	if a, ok := d.(step.Act); ok && a.Machine != v.id {
		return step.Wait{Reason: reasons.RestoringEtcd, Message: "The restore continues on another machine", Lock: step.Keep}
	}
	return d
}

// Record implements act.Recorder for the steps Note and Recover.
func (v restoreWorkflow) Record(ctx context.Context, d step.Act, f facts.Cluster) error {
	m, _ := f.Machine(d.Machine)
	if d.Step == step.Recover {
		return v.recordRecoveryMachine(ctx, v.cluster, m, v.r.LostMembers(f))
	}
	return v.recordMachineRestart(ctx, m)
}
