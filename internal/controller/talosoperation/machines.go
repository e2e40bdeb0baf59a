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
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/act"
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

// inTurns takes each machine whose turn it is one step further.
func (p *pass) inTurns(ctx context.Context, cluster *v1alpha1.TalosCluster, f facts.Cluster) (reconcile.Result, error) {
	if late, err := p.ask(ctx, f); err != nil || late {
		return reconcile.Result{RequeueAfter: min(requeue.Soon, p.wait)}, err
	}
	if err := p.noteEnding(ctx); err != nil {
		return reconcile.Result{}, err
	}
	p.steps = p.asked.Steps(f)
	next := operation.Next(f, p.asked)
	begun := slices.DeleteFunc(slices.Clone(next), func(id facts.MachineID) bool { return p.asked.Turns[id].BootID == "" })
	return p.advance(ctx, cluster, f, next, begun)
}

// advance ends the operation, or continues with the next machines. begun are those of them that are already in progress.
func (p *pass) advance(
	ctx context.Context, cluster *v1alpha1.TalosCluster, f facts.Cluster, next, begun []facts.MachineID,
) (reconcile.Result, error) {
	switch {
	case len(next) == 0 && p.achieved(): // No deadline counts any more.
		return reconcile.Result{}, p.succeed(ctx, f)
	case p.over() && len(begun) == 0, f.Gone && (p.over() || len(begun) > 0):
		return reconcile.Result{}, p.breakOff(ctx)
	case p.over(): // Who was to be next would take the lock only to give it back.
		next = begun
	case len(next) > len(begun) || len(begun) == 0:
		if held, err := p.judged(ctx, f); err != nil {
			return reconcile.Result{}, err
		} else if held {
			next = begun
		}
	}
	if p.asked.Down == step.Install && len(next) > 0 {
		return p.reinstall(ctx, next[0])
	}
	return p.runAll(ctx, cluster, next, operation.Together(f, p.asked))
}

// succeed ends an operation that has finished with every machine.
func (p *pass) succeed(ctx context.Context, f facts.Cluster) error {
	if p.asked.Down == step.Defragment {
		p.record.Notice = operation.AlarmNotice(f)
	}
	return p.end(ctx, v1alpha1.OperationSucceeded)
}

// achieved reports whether the turns so far brought what they were for, and nobody has called the operation off.
func (p *pass) achieved() bool {
	return len(p.record.Turns) > 0 && p.inVain() == "" && !p.calledOff()
}

// breakOff ends the operation once no machine waits for it any more.
func (p *pass) breakOff(ctx context.Context) error {
	if err := p.withdraw(ctx); err != nil {
		return err
	}
	return p.stop(ctx)
}

// giveBack the lock where it was taken for a turn that was never written down. Others would wait until it expires.
func (p *pass) giveBack(ctx context.Context) error {
	return p.eachLock(ctx, func(has clusterlock.Holder) error {
		if turn := p.asked.Turns[facts.MachineID(has.Part)]; turn.BootID != "" && !turn.Done {
			return nil
		}
		half := (*disruption.IrreversibleError)(nil)
		if err := p.locks.ReleaseIfReversible(ctx, clusterOf(p.op), has); !errors.As(err, &half) {
			return err
		}
		return nil
	})
}

// giveAllBack is for an operation that ends: nobody goes on with anything for it. A lock that was taken for what can only go on never
// expires as long as its object is there.
func (p *pass) giveAllBack(ctx context.Context) error {
	return p.eachLock(ctx, func(has clusterlock.Holder) error { return p.locks.Release(ctx, clusterOf(p.op), has) })
}

// eachLock is what the operation has of the lock of its cluster: that, or a part for each of some workers.
func (p *pass) eachLock(ctx context.Context, do func(clusterlock.Holder) error) error {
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

// judged reports whether the next machine may not have its turn now, and shows why.
func (p *pass) judged(ctx context.Context, f facts.Cluster) (bool, error) {
	others, err := survey.Operations(ctx, p.reader, clusterOf(p.op), p.op)
	if err != nil {
		return false, err
	}
	held, err := p.holds(ctx, operation.Judge(f, p.asked, others))
	if err != nil || !held {
		return false, err
	}
	return true, p.giveBack(ctx)
}

// ask finds out which machines the operation is for, and how far they are. It is late if one of them is younger than what was seen.
func (p *pass) ask(ctx context.Context, f facts.Cluster) (late bool, err error) {
	l := &v1alpha1.TalosMachineList{}
	if err := p.reader.List(ctx, l, client.InNamespace(p.op.GetNamespace())); err != nil {
		return false, fmt.Errorf("cannot list the TalosMachines of namespace %q: %w", p.op.GetNamespace(), err)
	}
	if !f.Gone && !f.Teardown {
		p.failDeletedMachines(l.Items)
	}
	p.asked = operation.Operation{
		Down:  spec.Steps[p.op.Spec.Kind],
		Turns: map[facts.MachineID]operation.Turn{}, Stopped: p.isPaused() || p.over(), Abandoned: p.hasWaitedEnough(),
	}
	targets, missing, err := spec.Targets(p.op, l.Items)
	if err != nil {
		return false, err
	}
	p.machines = map[facts.MachineID]*v1alpha1.TalosMachine{}
	for _, m := range targets {
		id := facts.MachineID(m.GetUID())
		if _, known := f.Machine(id); !known {
			late = !f.Gone
			continue
		}
		p.machines[id] = m
		p.asked.Targets = append(p.asked.Targets, id)
		if t := p.record.Turn(m.GetName()); t != nil {
			p.asked.Turns[id] = operation.Turn{BootID: t.BootID, Talos: t.Talos, NodeBefore: facts.Readiness(t.NodeBefore), Done: t.Ended != nil}
		}
	}
	if len(p.record.Turns) == 0 { // One that is missing later was removed since.
		p.asked.Missing = missing
	}
	p.asked.RollbackTo = p.rollbackVersion(f)
	return late, nil
}

// rollbackVersion returns the target version of a rollback, or an empty string for other operations.
func (p *pass) rollbackVersion(f facts.Cluster) string {
	if p.asked.Down != step.Rollback {
		return ""
	}
	return cmp.Or(ptr.Deref(p.op.Spec.Rollback, v1alpha1.RollbackParameters{}).TalosVersion, p.record.RollbackTo,
		operation.DefaultRollbackVersion(f, p.asked))
}

// failDeletedMachines fails the machines in progress whose TalosMachine is gone. A Reinstall also fails for one that is being deleted,
// because it does not use the runner.
func (p *pass) failDeletedMachines(machines []v1alpha1.TalosMachine) {
	now := metav1.NewTime(p.clock.Now())
	for i := range p.record.Turns {
		t := &p.record.Turns[i]
		if t.Ended == nil && !slices.ContainsFunc(machines, func(m v1alpha1.TalosMachine) bool {
			return m.GetName() == t.Machine && (p.op.Spec.Kind != v1alpha1.OperationReinstall || !meta.WasDeleted(&m))
		}) {
			t.Ended, t.Failed = &now, operation.RemovedFailure(t.Machine)
		}
	}
}

// runAll takes machines one step further, at most so many workers of the cluster at the same time.
func (p *pass) runAll(
	ctx context.Context, cluster *v1alpha1.TalosCluster, next []facts.MachineID, together int,
) (reconcile.Result, error) {
	if len(next) == 0 {
		return reconcile.Result{RequeueAfter: p.wait}, nil
	}
	clients, shut := p.open(ctx, cluster, false)
	var told []report
	for _, id := range next {
		mg := p.machines[id]
		w := disruption.Work{
			Cluster: clusterOf(p.op), By: p.holder(string(p.asked.Down)), ConnectErr: shut, Access: p.asked.Access(),
			Inputs: act.Inputs{Object: mg},
		}
		if mg.Spec.ForProvider.Role == v1alpha1.RoleWorker {
			w.MaxConcurrent, w.By.Part = together, types.UID(id)
		}
		if shut == nil {
			w.Clients, w.Drain = clients, eviction.OptionsOf(mg.Spec.ForProvider.Drain, clients.Drain())
		}
		o, err := p.runner.Run(ctx, w, taking{p, id})
		if o.Result == step.Finished && err == nil {
			err = p.ended(ctx, o.Seen, id)
		}
		r, err := p.told(mg.GetName(), o, err)
		if err != nil {
			return reconcile.Result{}, err
		}
		told = append(told, r)
	}
	return p.tell(told...), nil
}

// taking is the workflow of an operation for one machine.
type taking struct {
	*pass
	id facts.MachineID
}

// Record implements act.Recorder for the step Note.
func (v taking) Record(ctx context.Context, d step.Act, f facts.Cluster) error {
	m, _ := f.Machine(d.Machine)
	return v.begin(ctx, m)
}

// Exempt is a turn that was begun: it goes on, or steps aside.
func (v taking) Exempt(bool) disruption.Exemption {
	if v.asked.Turns[v.id].BootID != "" {
		return disruption.Underway
	}
	return disruption.NotExempt
}

// Next step of the turn.
func (v taking) Next(f facts.Cluster) step.Decision { return operation.Take(f, v.id, v.asked) }

// begin writes down that the turn of a machine has begun, and in which boot it is. From then on the object stays until that is over.
func (p *pass) begin(ctx context.Context, m facts.Machine) error {
	live, _ := m.Live.Get()
	boot, _ := live.BootID.Get()
	talos, _ := live.TalosVersion.Get()
	p.record.RollbackTo = p.asked.RollbackTo
	p.record.Turns = append(p.record.Turns, v1alpha1.OperationTurn{
		Machine: m.Name, BootID: boot, Talos: talos, NodeBefore: string(m.Readiness()), Began: metav1.NewTime(p.clock.Now()),
	})
	return p.write(ctx, func() { meta.AddFinalizer(p.op, v1alpha1.FinalizerOperation) })
}

// ended writes down that nothing is left to do for a machine. One that was given back has its turn anew.
func (p *pass) ended(ctx context.Context, f facts.Cluster, id facts.MachineID) error {
	name := p.machines[id].GetName()
	if !operation.Took(f, id, p.asked) {
		p.record.Turns = slices.DeleteFunc(p.record.Turns, func(t v1alpha1.OperationTurn) bool { return t.Machine == name })
		return p.write(ctx, func() {})
	}
	now := metav1.NewTime(p.clock.Now())
	if p.record.Turn(name) == nil { // It is being removed, and needed none.
		p.record.Turns = append(p.record.Turns, v1alpha1.OperationTurn{Machine: name, Began: now})
	}
	p.record.RollbackTo = p.asked.RollbackTo
	turn := p.record.Turn(name)
	turn.Ended, turn.Failed = &now, operation.Failure(f, id, p.asked)
	return p.write(ctx, func() {})
}
