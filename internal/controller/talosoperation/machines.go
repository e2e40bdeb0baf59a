package talosoperation

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/util/retry"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/operation"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/disruption"
	"github.com/maesh/provider-ichor/internal/eviction"
	"github.com/maesh/provider-ichor/internal/kube/clusterlock"
	"github.com/maesh/provider-ichor/internal/kube/requeue"
	"github.com/maesh/provider-ichor/internal/spec"
	"github.com/maesh/provider-ichor/internal/survey"
)

// reconcileMachines advances an operation that processes machines in order, by one step for each current machine.
func (p *reconcileState) reconcileMachines(ctx context.Context, f facts.Cluster) (reconcile.Result, error) {
	if stale, err := p.loadTargets(ctx, f); err != nil || stale {
		return reconcile.Result{RequeueAfter: min(requeue.Soon, p.wait)}, err
	}
	if err := p.recordEnding(ctx); err != nil {
		return reconcile.Result{}, err
	}
	next := operation.Next(f, p.request)
	f = p.withLocalVolumes(ctx, f, p.request.AtRisk(f))
	p.steps = p.request.Steps(f)
	started := slices.DeleteFunc(slices.Clone(next), func(id facts.MachineID) bool { return p.request.Turns[id].BootID == "" })
	return p.advance(ctx, f, next, started)
}

// advance ends the operation, or continues with the machines in next. started is the subset of next that is already in progress.
func (p *reconcileState) advance(ctx context.Context, f facts.Cluster, next, started []facts.MachineID) (reconcile.Result, error) {
	switch {
	case len(next) == 0 && p.hasSucceeded(): // The deadline no longer applies.
		return reconcile.Result{}, p.succeed(ctx, f)
	case p.isEnding() && len(started) == 0, f.Gone && (p.isEnding() || len(started) > 0):
		return reconcile.Result{}, p.abort(ctx)
	case p.isEnding(): // Start no more machines: they would only acquire and release the lock.
		next = started
	case len(next) > len(started) || len(started) == 0:
		if held, err := p.checkBlocked(ctx, f); err != nil {
			return reconcile.Result{}, err
		} else if held {
			next = started
		}
	}
	if p.request.Down == step.Install && len(next) > 0 {
		return p.reinstall(ctx, next[0])
	}
	return p.runAll(ctx, f, next)
}

// succeed ends an operation that has finished with every machine.
func (p *reconcileState) succeed(ctx context.Context, f facts.Cluster) error {
	if p.request.Down == step.Defragment {
		p.record.Notice = operation.AlarmNotice(f)
	}
	return p.end(ctx, v1alpha1.OperationSucceeded)
}

// hasSucceeded reports whether at least one machine was processed, none has failed, and the operation is not canceled.
func (p *reconcileState) hasSucceeded() bool {
	return len(p.record.Turns) > 0 && p.firstMachineFailure() == "" && !p.isCanceled()
}

// abort withdraws pending reinstall confirmations and ends the operation early. It is called when no machine needs further steps.
func (p *reconcileState) abort(ctx context.Context) error {
	if err := p.cancelReinstalls(ctx); err != nil {
		return err
	}
	return p.stop(ctx)
}

// releaseUnusedLocks releases the reversible locks of machines that are not recorded as in progress. Otherwise, other work would be
// blocked until those locks expire.
func (p *reconcileState) releaseUnusedLocks(ctx context.Context) error {
	return p.forEachLock(ctx, func(has clusterlock.Holder) error {
		if turn := p.request.Turns[facts.MachineID(has.Part)]; turn.BootID != "" && !turn.Done {
			return nil
		}
		irreversible := (*disruption.IrreversibleError)(nil)
		if err := p.locks.ReleaseIfReversible(ctx, clusterOf(p.op), has); !errors.As(err, &irreversible) {
			return err
		}
		return nil
	})
}

// releaseAllLocks releases every lock of an operation that ends. This includes irreversible locks, which do not expire while the
// operation object exists.
func (p *reconcileState) releaseAllLocks(ctx context.Context) error {
	return p.forEachLock(ctx, func(has clusterlock.Holder) error { return p.locks.Release(ctx, clusterOf(p.op), has) })
}

// forEachLock calls do for each lock holder of this operation: the operation itself, or one holder per worker in a shared lock.
func (p *reconcileState) forEachLock(ctx context.Context, do func(clusterlock.Holder) error) error {
	now, err := p.locks.Peek(ctx, clusterOf(p.op))
	if err != nil || now == nil {
		return err
	}
	for _, has := range append([]clusterlock.Info{*now}, now.Others...) {
		if has.Holder.UID != p.op.GetUID() {
			continue
		}
		if err := do(has.Holder); err != nil {
			return err
		}
	}
	return nil
}

// checkBlocked reports whether the next machine is blocked. If so, it sets the reason in the status and releases unused locks.
func (p *reconcileState) checkBlocked(ctx context.Context, f facts.Cluster) (bool, error) {
	others, err := survey.Operations(ctx, p.reader, clusterOf(p.op), p.op)
	if err != nil {
		return false, err
	}
	held, err := p.reportIfBlocked(ctx, operation.Validate(f, p.request, others))
	if err != nil || !held {
		return false, err
	}
	return true, p.releaseUnusedLocks(ctx)
}

// loadTargets determines the target machines and their progress. It reports whether the cached facts predate one of the targets.
func (p *reconcileState) loadTargets(ctx context.Context, f facts.Cluster) (stale bool, err error) {
	l := &v1alpha1.TalosMachineList{}
	if err := p.reader.List(ctx, l, client.InNamespace(p.op.GetNamespace())); err != nil {
		return false, fmt.Errorf("cannot list the TalosMachines of namespace %q: %w", p.op.GetNamespace(), err)
	}
	if !f.Gone && !f.Teardown {
		p.failDeletedMachines(l.Items)
	}
	p.request = operation.Operation{
		Down:  spec.Steps[p.op.Spec.Kind],
		Turns: map[facts.MachineID]operation.MachineProgress{}, Stopped: p.isPaused() || p.isEnding(), Abandoned: p.hasWaitedEnough(),
	}
	targets, missing, err := spec.Targets(p.op, l.Items)
	if err == nil {
		targets, err = p.fixTargets(ctx, targets)
	}
	if err != nil {
		return false, err
	}
	p.machines = map[facts.MachineID]*v1alpha1.TalosMachine{}
	for _, m := range targets {
		id := facts.MachineID(m.GetUID())
		if _, known := f.Machine(id); !known {
			stale = !f.Gone
			continue
		}
		p.machines[id] = m
		p.request.Targets = append(p.request.Targets, id)
		if t := p.record.Turn(m.GetName()); t != nil {
			p.request.Turns[id] = operation.MachineProgress{
				BootID:     t.BootID,
				Talos:      t.Talos,
				NodeBefore: facts.Readiness(t.NodeBefore),
				Done:       t.Ended != nil,

				WorkedBefore:    facts.Names(t.WorkedBefore),
				Acknowledged:    t.Acknowledged,
				WasOutOfService: t.OutOfService,
			}
		}
	}
	if len(p.record.Turns) == 0 { // A machine that is missing after the start was removed in the meantime.
		p.request.Missing = missing
	}
	p.request.RollbackTo = p.rollbackVersion(f)
	return stale, nil
}

// rollbackVersion returns the target version of a rollback, or an empty string for other operations.
func (p *reconcileState) rollbackVersion(f facts.Cluster) string {
	if p.request.Down != step.Rollback {
		return ""
	}
	return cmp.Or(ptr.Deref(p.op.Spec.Rollback, v1alpha1.RollbackParameters{}).TalosVersion, p.record.RollbackTo,
		operation.DefaultRollbackVersion(f, p.request))
}

// failDeletedMachines fails the machines in progress whose TalosMachine is gone. A Reinstall also fails for one that is being deleted,
// because it does not use the runner.
func (p *reconcileState) failDeletedMachines(machines []v1alpha1.TalosMachine) {
	now := metav1.NewTime(p.clock.Now())
	for i := range p.record.Turns {
		t := &p.record.Turns[i]
		if t.Ended == nil && !slices.ContainsFunc(machines, func(m v1alpha1.TalosMachine) bool {
			return m.GetName() == t.Machine && (p.op.Spec.Kind != v1alpha1.OperationReinstall || !m.IsLeaving())
		}) {
			t.Ended, t.Failed = &now, operation.RemovedFailure(t.Machine)
		}
	}
}

// runAll advances the given machines by one step. maxConcurrent limits how many workers of the cluster are disrupted at once.
func (p *reconcileState) runAll(ctx context.Context, f facts.Cluster, next []facts.MachineID) (reconcile.Result, error) {
	if len(next) == 0 {
		return reconcile.Result{RequeueAfter: p.wait}, nil
	}
	clients, connectErr := p.open(ctx, p.cluster, false)
	var reports []report
	maxConcurrent := operation.MaxConcurrent(f, p.request)
	for _, id := range next {
		mg := p.machines[id]
		w := disruption.Work{
			Cluster: clusterOf(p.op), By: p.holder(string(p.request.Down)), ConnectErr: connectErr, Access: p.request.Access(),
			Object: mg,
		}
		if mg.Spec.ForProvider.Role == v1alpha1.RoleWorker {
			m, _ := f.Machine(id)
			w.MaxConcurrent, w.By.Part = maxConcurrent(m), types.UID(id)
		}
		if connectErr == nil {
			w.Clients, w.Drain = clients, eviction.OptionsOf(mg.Spec.ForProvider.Drain, clients.Drain())
		}
		o, err := p.runner.Run(ctx, w, machineWorkflow{p, id})
		switch {
		case err != nil:
		case o.Result == step.Finished:
			err = p.recordMachineEnd(ctx, o.Observed, id)
		case o.Result == step.Acted && o.Step == p.request.Down && o.Step != step.Reboot && o.Step != step.Defragment:
			err = p.recordAcknowledgement(ctx, mg.GetName())
		case o.Reason == reasons.NamespaceTerminating:
			return reconcile.Result{}, p.abortWithoutLock(ctx, w, next)
		}
		r, err := p.newReport(mg.GetName(), o, err)
		if err != nil {
			return reconcile.Result{}, err
		}
		reports = append(reports, r)
	}
	return p.applyReports(reports...), nil
}

// abortWithoutLock uncordons the machines and ends an operation whose namespace is being deleted, so that no lock can be created.
func (p *reconcileState) abortWithoutLock(ctx context.Context, w disruption.Work, machines []facts.MachineID) error {
	for _, id := range machines {
		w.Object = p.machines[id]
		if err := p.runner.Undo(ctx, w, true); err != nil {
			return err
		}
	}
	return p.abort(ctx)
}

// machineWorkflow is the workflow of an operation for one machine.
type machineWorkflow struct {
	*reconcileState
	id facts.MachineID
}

// Record implements act.Recorder for the step Note.
func (v machineWorkflow) Record(ctx context.Context, d step.Act, f facts.Cluster) error {
	m, _ := f.Machine(d.Machine)
	return v.recordMachineStart(ctx, m)
}

// Exempt exempts a machine that is already in progress, so that its steps can be completed or undone.
func (v machineWorkflow) Exempt(bool) disruption.Exemption {
	if v.request.Turns[v.id].BootID != "" {
		return disruption.Underway
	}
	return disruption.NotExempt
}

// Next implements disruption.Workflow.
func (v machineWorkflow) Next(f facts.Cluster) step.Decision {
	return operation.NextStep(f, v.id, v.request)
}

// recordMachineStart records the start time and boot ID of a machine. It also adds the finalizer, which retains the operation until it
// ends.
func (p *reconcileState) recordMachineStart(ctx context.Context, m facts.Machine) error {
	live, _ := m.Live.Get()
	boot, _ := live.BootID.Get()
	talos, _ := live.TalosVersion.Get()
	p.record.RollbackTo = p.request.RollbackTo
	p.record.Turns = append(p.record.Turns, v1alpha1.OperationTurn{
		Machine: m.Name, BootID: boot, Talos: talos, NodeBefore: string(m.Readiness()), Began: metav1.NewTime(p.clock.Now()),
		WorkedBefore: string(m.WorkingParts()), OutOfService: m.OutOfService,
	})
	return p.write(ctx, func() { meta.AddFinalizer(p.op, v1alpha1.FinalizerOperation) })
}

// recordAcknowledgement records that a machine has accepted its call. That cannot be observed later, so a conflict must not lose it.
func (p *reconcileState) recordAcknowledgement(ctx context.Context, machine string) error {
	p.record.Turn(machine).Acknowledged = true
	return retry.RetryOnConflict(retry.DefaultRetry, func() error {
		if err := p.reader.Get(ctx, client.ObjectKeyFromObject(p.op), p.op); err != nil {
			return err
		}
		return p.write(ctx, func() {})
	})
}

// recordMachineEnd records that the workflow of a machine has finished. If the machine was deferred, its entry is removed so that it is
// processed again.
func (p *reconcileState) recordMachineEnd(ctx context.Context, f facts.Cluster, id facts.MachineID) error {
	name := p.machines[id].GetName()
	if !operation.IsMachineDone(f, id, p.request) {
		p.record.Turns = slices.DeleteFunc(p.record.Turns, func(t v1alpha1.OperationTurn) bool { return t.Machine == name })
		return p.write(ctx, func() {})
	}
	now := metav1.NewTime(p.clock.Now())
	if p.record.Turn(name) == nil { // The machine is being removed and was skipped.
		p.record.Turns = append(p.record.Turns, v1alpha1.OperationTurn{Machine: name, Began: now})
	}
	p.record.RollbackTo = p.request.RollbackTo
	turn := p.record.Turn(name)
	turn.Ended, turn.Failed = &now, operation.Failure(f, id, p.request)
	return p.write(ctx, func() {})
}
