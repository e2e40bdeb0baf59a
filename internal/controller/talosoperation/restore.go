package talosoperation

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/controller/wiring"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/guard"
	"github.com/maesh/provider-ichor/internal/decide/restore"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/disruption"
	"github.com/maesh/provider-ichor/internal/kube/optimistic"
	"github.com/maesh/provider-ichor/internal/snapshotstore"
)

// restore restores the cluster's etcd from a snapshot. No data is wiped until the snapshot is stored and verified.
func (p *reconcileState) restore(ctx context.Context, f facts.Cluster) (reconcile.Result, error) {
	r, err := p.loadRestore(ctx, f)
	if err != nil {
		return reconcile.Result{}, err
	}
	keeper, storeErr := p.snapshots(ctx, p.cluster)
	p.keeper = keeper
	var obstacle *guard.Refusal
	switch {
	case f.Gone, p.isEnding(), len(p.record.Turns) > 0 && r.Snapshot != "":
	case storeErr != nil:
		obstacle = restore.Unusable(storeErr)
	default:
		var s snapshotstore.Snapshot
		s, r.Obstacle = p.findUsableSnapshot(ctx)
		r.Planned = s.Candidate()
		obstacle = restore.CheckObstacle(f, r)
	}
	r.LocalVolumes = p.controlPlaneVolumes(ctx, f)
	p.steps = restore.Steps(f, r)
	switch {
	case f.Gone, r.Stopped && !r.HasStarted(f):
		return reconcile.Result{}, p.stop(ctx)
	case !r.HasStarted(f):
		if held, err := p.reportRestoreIfBlocked(ctx, r, cmp.Or(restore.Validate(f, r), obstacle)); err != nil {
			return reconcile.Result{}, err
		} else if held {
			return reconcile.Result{RequeueAfter: p.wait}, p.releaseUnusedLocks(ctx)
		}
	}
	if storeErr != nil {
		return p.markStepFailed(storeErr), nil
	}
	return p.advanceRestore(ctx, f, r)
}

// advanceRestore selects the snapshot, or performs the next step once the snapshot is selected.
func (p *reconcileState) advanceRestore(ctx context.Context, f facts.Cluster, r restore.Restore) (reconcile.Result, error) {
	clients, err := p.open(ctx, p.cluster, false)
	if err != nil {
		return reconcile.Result{}, err
	}
	if err := p.observeCopies(ctx, clients, f, &r); err != nil {
		return p.markStepFailed(err), nil
	}
	if r.Snapshot != "" {
		return p.runRestore(ctx, clients, f, r)
	}
	// The default snapshot depends on the copies. Copying changes no machine, so it does not need the lock.
	if restore.CanSelect(f, r, p.copyRuns) {
		return p.selectSnapshot(ctx)
	}
	if _, unsaved := restore.Unsaved(f, r); !unsaved { // A more recent survey has started another copy.
		return reconcile.Result{RequeueAfter: p.wait}, nil
	}
	d, _ := restore.Next(f, r).(step.Wait)
	if d.Reason == reasons.SavingEtcdData {
		return p.saveNext(ctx, clients, f, r, d.Message)
	}
	p.markRunning(d.Message)
	return reconcile.Result{RequeueAfter: p.wait}, nil
}

// reportRestoreIfBlocked is the variant of reportIfBlocked for a restore that has not started.
func (p *reconcileState) reportRestoreIfBlocked(ctx context.Context, r restore.Restore, refusal *guard.Refusal) (bool, error) {
	if refusal != nil && len(p.record.Turns) > 0 { // The recorded wipes never happened, so discard their records.
		p.record.Turns = nil
		if err := p.write(ctx, func() {}); err != nil {
			return false, err
		}
	}
	switch {
	case restore.IsObsolete(r, refusal):
		return true, p.reject(ctx, refusal)
	case refusal != nil && refusal.Reason == reasons.NotAcknowledged && meta.GetExternalName(p.cluster) == "":
		p.markBlocked(refusal) // The cluster has no ID yet, so a mismatch cannot be confirmed.
		return true, nil
	}
	return p.reportIfBlocked(ctx, refusal)
}

// loadRestore returns the progress of the restore and the TalosMachines of the cluster.
func (p *reconcileState) loadRestore(ctx context.Context, f facts.Cluster) (restore.Restore, error) {
	l := &v1alpha1.TalosMachineList{}
	if err := p.kube.List(ctx, l, client.InNamespace(p.op.GetNamespace())); err != nil {
		return restore.Restore{}, fmt.Errorf("cannot list the TalosMachines of namespace %q: %w", p.op.GetNamespace(), err)
	}
	params, done := p.op.Spec.Restore, p.record.Restore
	r := restore.Restore{
		Acknowledged: params.ClusterID == meta.GetExternalName(p.cluster), Snapshot: done.Snapshot, Named: params.Snapshot,
		Planned: restore.Candidate{WrittenAt: done.WrittenAt.Time, Revision: done.Revision},
		Wiped:   map[facts.MachineID]string{}, RecoveryBootID: done.BootID, At: done.At.Time,
	}
	p.machines = map[facts.MachineID]*v1alpha1.TalosMachine{}
	for i := range l.Items {
		m := &l.Items[i]
		id := facts.MachineID(m.GetUID())
		if _, known := f.Machine(id); !known {
			continue
		}
		p.machines[id] = m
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
	return r, nil
}

// runRestore advances the restore by one step through the runner.
func (p *reconcileState) runRestore(
	ctx context.Context, clients wiring.Clients, f facts.Cluster, r restore.Restore,
) (reconcile.Result, error) {
	if r.RecoveryMachine != "" {
		p.observeRestored(ctx, clients, &r)
	}
	id := restore.NextMachine(f, r)
	if p.machines[id] == nil {
		return p.markStepFailed(errors.New("no control plane is available to restore etcd on")), nil
	}
	snapshot := p.transfer(clients).Upload(r.Snapshot)
	w := disruption.Work{
		Cluster: clusterOf(p.op), By: p.holder(string(p.op.Spec.Kind)),
		Object: p.machines[id], Clients: clients, Snapshot: snapshot,
	}
	o, err := p.runner.Run(ctx, w, restoreWorkflow{p, r, id, restore.QuorumLost(f)})
	if o.Reason == reasons.SavingEtcdData && err == nil {
		return p.saveNext(ctx, clients, o.Observed, r, o.Message)
	}
	if o.Result == step.Finished && err == nil {
		if r.Stopped {
			return reconcile.Result{}, p.stop(ctx)
		}
		if names := restore.WithoutNode(o.Observed); len(names) > 0 {
			p.record.Notice = "Reboot the workers that joined after the snapshot, so that they register their Nodes: " + step.Summarize(names)
		}
		return reconcile.Result{}, p.end(ctx, v1alpha1.OperationSucceeded)
	}
	return p.applyOutcome(p.machines[id].GetName(), o, err)
}

// observeRestored adds the state of the Kubernetes API: whether it serves the restored revision, and the Nodes of removed machines.
func (p *reconcileState) observeRestored(ctx context.Context, c wiring.Clients, r *restore.Restore) {
	r.Behind = restore.Lag(-1, 0)
	kube, err := c.Kubernetes()
	if err != nil {
		return
	}
	l, err := kube.CoreV1().Namespaces().List(ctx, metav1.ListOptions{Limit: 1})
	if err != nil {
		return
	}
	revision, _ := strconv.ParseInt(l.ResourceVersion, 10, 64) // Zero means unknown.
	if p.cluster.GetAnnotations()[v1alpha1.AnnotationRemovedNodes] != "" {
		nodes, err := kube.CoreV1().Nodes().List(ctx, metav1.ListOptions{})
		if err != nil {
			return
		}
		for i := range nodes.Items {
			if n := &nodes.Items[i]; p.cluster.HasRemovedNode(n) && !meta.WasDeleted(n) {
				r.RemovedNodes = append(r.RemovedNodes, n.GetName())
			}
		}
	}
	r.Behind = restore.Lag(revision, max(p.record.Restore.FirstRevision, p.record.Restore.Revision))
}

// recordMachineRestart replaces any earlier entry of a machine with a new entry that has its current boot ID.
func (p *reconcileState) recordMachineRestart(ctx context.Context, m facts.Machine) error {
	p.record.Turns = slices.DeleteFunc(p.record.Turns, func(t v1alpha1.OperationTurn) bool { return t.Machine == m.Name })
	return p.recordMachineStart(ctx, m)
}

// recordRecoveryMachine records the machine on which etcd is about to start from the snapshot.
func (p *reconcileState) recordRecoveryMachine(ctx context.Context, m facts.Machine, lost []facts.MemberID) error {
	live, _ := m.Live.Get()
	boot, _ := live.BootID.Get()
	last := v1alpha1.LastRestore{At: metav1.NewTime(p.clock.Now()), WipeOnReturn: len(lost) > 0}
	for _, id := range lost {
		last.LostMembers = append(last.LostMembers, uint64(id))
	}
	text, err := json.Marshal(last)
	if err != nil {
		return fmt.Errorf("cannot encode the record of the restore: %w", err)
	}
	err = optimistic.Annotate(ctx, p.kube, p.cluster, map[string]string{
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
	r  restore.Restore
	id facts.MachineID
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
	if d.Step != step.Recover {
		return v.recordMachineRestart(ctx, m)
	}
	stored, err := v.keeper.List(ctx)
	if err != nil {
		return err
	}
	i := slices.IndexFunc(stored.Snapshots, func(s snapshotstore.Snapshot) bool { return s.RestoredFrom == v.r.Snapshot })
	if i < 0 {
		return errors.New("the snapshot store does not list the restored data")
	}
	v.record.Restore.FirstRevision = stored.Snapshots[i].Revision
	return v.recordRecoveryMachine(ctx, m, v.r.LostMembers(f))
}
