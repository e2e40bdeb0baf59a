// Package disruption is the one way in which a machine that runs is disturbed: whatever it is for, a Runner takes it one step further in
// each pass. It must never know what a disruption is for: that is a Verb's.
//
//	look, take the lock, look again, ask the verb for its next step, carry it out, say what became of it
//
// Where a disruption stands comes from the world in every pass, so a pass that ended anywhere, even in a crash, is only a slow one. An
// even number of approved control planes is a change half done, with no more tolerance than the odd number below it: all disruptions but
// what ends that are parked before they take the lock, so that they never block their cure.
package disruption

import (
	"context"
	"fmt"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/act"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/eviction"
	"github.com/maesh/provider-ichor/internal/kube/clusterlock"
)

// A Verb is one way to disturb a machine: what it is exempt from, and its next step.
type Verb interface {
	// Exempt says why the disruption may go on while the number of control planes is even. It is past the point of no return if
	// irreversible.
	Exempt(irreversible bool) Exemption
	// Next is the one thing to do now. It must be pure.
	Next(f facts.Cluster) step.Decision
}

// Work is what one pass disturbs.
type Work struct {
	// Cluster of the machine.
	Cluster types.NamespacedName
	// By is the disruption.
	By clusterlock.Holder
	// Object that declares the machine.
	Object *v1alpha1.TalosMachine
	// Clients of the cluster; nil if it cannot be opened, for the reason in Shut.
	Clients act.Clients
	Shut    error
	// Access is what the TalosMachine must allow. Default: Update.
	Access facts.Access
	// Drain says what a drain may do.
	Drain eviction.Options
	// Change is the declared configuration, where a step gives the machine one.
	Change act.Change
	// Together is how many workers may be disturbed at the same time, this one included; zero if nobody else may be.
	Together int
	// Watched is true while the machine is only watched for some time. Then all who watch one share what they see, as long as it gives none
	// of them anything to do.
	Watched bool
	// Turn, if set, says why others go first. It is asked before the machine itself is, since thousands may wait.
	Turn func(facts.Cluster) step.Decision
	// Allowed, if set, returns an error if the machine may be sent nothing. It is asked once there may be something to send, and
	// says what is left of Together: that may be from before a person has lowered it.
	Allowed func(context.Context) (together int, err error)
	// Install gives a blank machine its first configuration, where a step says so.
	Install func(context.Context) error
	// Snapshot of etcd that the cluster is taken back to, where a step says so.
	Snapshot act.Snapshot
	// Rotate writes down the next phase of a rotation, where a step says so.
	Rotate func(context.Context) error
	// Note writes down in which boot the machine is, where a step says so.
	Note func(context.Context, facts.Machine) error

	// shares is true if others may have the lock at the same time.
	shares bool
}

func (w Work) target() facts.MachineID { return facts.MachineID(w.Object.GetUID()) }

// decide returns the next step of a workflow, unless the TalosMachine forbids that step.
func (w Work) decide(v Verb, f facts.Cluster) step.Decision {
	return step.EnforcePolicy(f, v.Next(f), w.Access)
}

// Disruption is the identity of the work. Parts of it are told apart: each has calls of its own under way.
func (w Work) Disruption() facts.Disruption {
	purpose := strings.TrimSuffix(w.By.Purpose+" "+string(w.By.Part), " ")
	return facts.Disruption{Kind: w.By.Kind, UID: string(w.By.UID), Purpose: purpose}
}

// A Surveyor reads what is decided on. *survey.Surveyor satisfies it.
type Surveyor interface {
	// Cluster reads everything afresh: for decisions under the lock.
	Cluster(ctx context.Context, cluster types.NamespacedName, target facts.MachineID) (facts.Cluster, error)
	// Snapshot is at most some seconds old: for not asking for a lock in vain.
	Snapshot(ctx context.Context, cluster types.NamespacedName, target facts.MachineID) (facts.Cluster, error)
	// Overview is what all share of a snapshot, without what the target says. It must not be changed.
	Overview(ctx context.Context, cluster types.NamespacedName, rest time.Duration) (facts.Cluster, error)
	// Objects reads objects only, afresh.
	Objects(ctx context.Context, cluster types.NamespacedName) (facts.Cluster, error)
	// Changed says that a snapshot from before this moment is of no use.
	Changed(cluster types.NamespacedName)
}

// A Runner takes disruptions to their ends, one step in each pass.
type Runner struct {
	locks  *Locker
	survey Surveyor
	actor  *act.Actor

	applicants applicants
}

// NewRunner returns a Runner.
func NewRunner(l *Locker, s Surveyor, a *act.Actor) *Runner {
	return &Runner{locks: l, survey: s, actor: a}
}

// Run takes a disruption one step further. The error is what keeps it from that, if it is more than a wait.
func (r *Runner) Run(ctx context.Context, w Work, v Verb) (step.Outcome, error) {
	switch s, own := r.actor.Underway(w.Disruption()); {
	case own:
		// The call renews the lock by itself. Nothing else may be done to the machine meanwhile.
		return step.Outcome{Result: step.Underway, Step: s, Irreversible: s == step.LeaveEtcd}, nil
	case s != "":
		return step.Outcome{Result: step.Waits, Reason: reasons.MachineBusy, Message: fmt.Sprintf(
			"The last step of something else (%s) is still under way on the machine. That takes some minutes", s)}, nil
	}
	now, err := r.locks.Peek(ctx, w.Cluster)
	if err != nil {
		return failed(fmt.Errorf("cannot read the lock of cluster %q: %w", w.Cluster.Name, err))
	}
	mine := now.Of(w.By)
	held := mine != nil
	w.shares = w.Together > 0 || (held && mine.Together)
	lock, o, err := r.lock(ctx, w, v, now)
	if lock == nil {
		return o, err
	}
	if f, d := r.watch(ctx, w, v); d != nil {
		return r.next(ctx, w, lock, held, f, d)
	}
	f, err := r.survey.Cluster(ctx, w.Cluster, w.target())
	if err != nil {
		return failed(fmt.Errorf("cannot survey the cluster: %w", err))
	}
	return r.next(ctx, w, lock, held || begun(f, w.target()), f, w.decide(v, f))
}

// lock takes the lock, or renews it. If there is none, the outcome and the error say why.
func (r *Runner) lock(ctx context.Context, w Work, v Verb, now *clusterlock.Info) (lock *clusterlock.Held, o step.Outcome, err error) {
	mine := now.Of(w.By)
	if mine == nil {
		if o, err = r.turn(ctx, w); o.Result != 0 {
			return nil, o, err
		}
		leave, full := r.applicants.admit(w.Cluster, now, w.Together)
		defer leave()
		if o, err = r.before(ctx, w, v, full); o.Result != 0 || err != nil {
			return nil, o, err
		}
	}
	if w.Allowed != nil {
		if w.Together, err = w.Allowed(ctx); err != nil {
			o, err = failed(err)
			return nil, o, err
		}
	}
	lock, err = r.locks.AcquireDisruptiveLock(ctx, w.Cluster, w.By, v.Exempt(mine != nil && mine.Irreversible), together(mine, w.Together))
	if err != nil {
		o, err = r.withoutLock(ctx, w, mine != nil, err)
		return nil, o, err
	}
	return lock, step.Outcome{}, nil
}

// together is how many may have the lock: as it was taken, if it was.
func together(mine *clusterlock.Info, wanted int) int {
	switch {
	case mine == nil:
		return wanted
	case mine.Together:
		return max(wanted, 1)
	}
	return 0
}

// begun reports whether a machine shows that it is being disturbed, though the lock may have been lost since.
func begun(f facts.Cluster, id facts.MachineID) bool {
	m, _ := f.Machine(id)
	node, _ := m.Node.Get()
	return node.Ours || m.Record != nil
}

// turn tells who has to let others go first. The outcome has no result if nobody does.
func (r *Runner) turn(ctx context.Context, w Work) (step.Outcome, error) {
	if w.Turn == nil {
		return step.Outcome{}, nil
	}
	f, err := r.survey.Overview(ctx, w.Cluster, 0)
	if err != nil {
		return failed(fmt.Errorf("cannot survey the cluster: %w", err))
	}
	if d, ok := w.Turn(f).(step.Wait); ok {
		return waits(f, d), nil
	}
	return step.Outcome{}, nil
}

// before tells who has no place to come to anyway, without asking for the lock. Hundreds may wait, and none of them has to read all
// machines to be told so. The outcome has no result if there may be one.
func (r *Runner) before(ctx context.Context, w Work, v Verb, full *clusterlock.HeldError) (step.Outcome, error) {
	if full == nil {
		return r.ahead(ctx, w, v)
	}
	if w.Turn == nil { // There may be more to say than that it is somebody else's turn.
		if o, err := r.ahead(ctx, w, v); o.Result != 0 || err != nil {
			return o, err
		}
	}
	return r.withoutLock(ctx, w, false, full)
}

// watch looks at what all share while a machine is only watched, and once a worker that was changed together with others may give its
// place back. There is no decision if there may be something to do: that is decided afresh.
func (r *Runner) watch(ctx context.Context, w Work, v Verb) (facts.Cluster, step.Decision) {
	if !w.Watched && !w.shares {
		return facts.Cluster{}, nil
	}
	f, err := r.survey.Snapshot(ctx, w.Cluster, w.target())
	if err != nil {
		return f, nil
	}
	switch d := w.decide(v, f).(type) {
	case step.Wait:
		if w.Watched && d.Lock == step.Keep {
			return f, d
		}
	case step.Done:
		if w.shares {
			return f, d
		}
	case step.Act, step.Refuse:
	}
	return f, nil
}

// ahead looks before the lock is taken, so that a disruption which would give it back at once takes none, and wakes nobody up by that.
// What it lets through is decided again under the lock. The outcome has no result then.
func (r *Runner) ahead(ctx context.Context, w Work, v Verb) (step.Outcome, error) {
	f, err := r.survey.Snapshot(ctx, w.Cluster, w.target())
	if err != nil {
		return failed(fmt.Errorf("cannot survey the cluster: %w", err))
	}
	if _, ok := f.Machine(w.target()); !ok {
		return step.Outcome{}, nil // Younger than the snapshot.
	}
	switch d := w.decide(v, f).(type) {
	case step.Wait:
		if d.Lock == step.GiveBack || d.Lock == step.Lend {
			return waits(f, d), nil
		}
	case step.Refuse:
		if (d.Lock == step.GiveBack || d.Lock == step.Lend) && (d.Refusal.Reason != reasons.NotAllowed || !r.allowedSince(ctx, w)) {
			return refused(f, d), d.Refusal
		}
	case step.Act:
		if d.Free && d.Step == step.Release {
			return r.forgo(ctx, w, v)
		}
	case step.Done:
	}
	return step.Outcome{}, nil
}

// allowedSince reports whether the deletion of a machine was allowed after a snapshot was taken: by its own annotation, or with its
// whole cluster. Kubernetes deletes the machines of a cluster in the moment in which it is deleted.
func (r *Runner) allowedSince(ctx context.Context, w Work) bool {
	f, err := r.survey.Objects(ctx, w.Cluster)
	m, _ := f.Machine(w.target())
	return err == nil && (m.AllowDelete || f.Teardown)
}

// forgo ends a removal that disturbs nobody. It does not wait for those who have the lock, or for the number of control planes to be odd.
func (r *Runner) forgo(ctx context.Context, w Work, v Verb) (step.Outcome, error) {
	f, err := r.survey.Cluster(ctx, w.Cluster, w.target())
	if err != nil {
		return failed(fmt.Errorf("cannot survey the cluster: %w", err))
	}
	d, ok := w.decide(v, f).(step.Act)
	if !ok || !d.Free || d.Step != step.Release {
		return step.Outcome{}, nil
	}
	if err := r.actor.CompleteUntouched(ctx, w.Object); err != nil {
		return failed(err)
	}
	return step.Outcome{Result: step.Finished, Step: d.Step, Message: d.Message, Seen: f}, nil
}

// next carries out what was decided under the lock, from facts that were read under the lock. Begun is true if an earlier pass did
// something already.
func (r *Runner) next(
	ctx context.Context,
	w Work,
	lock *clusterlock.Held,
	begun bool,
	f facts.Cluster,
	decided step.Decision,
) (step.Outcome, error) {
	switch d := decided.(type) {
	case step.Act:
		return r.act(ctx, w, lock, begun, f, d)
	case step.Wait:
		return waits(f, d), r.settle(ctx, w, d.Lock)
	case step.Refuse:
		if err := r.settle(ctx, w, d.Lock); err != nil {
			return refused(f, d), err
		}
		return refused(f, d), d.Refusal
	case step.Done:
		if err := lock.Release(ctx); err != nil {
			return failed(fmt.Errorf("cannot release the lock of the cluster: %w", err))
		}
		return step.Outcome{Result: step.Finished, Seen: f}, nil
	}
	return failed(fmt.Errorf("the %s of %q was answered with a decision that is not known", w.By.Purpose, w.By.Name))
}

func waits(f facts.Cluster, d step.Wait) step.Outcome {
	return step.Outcome{Result: step.Waits, Reason: d.Reason, Message: d.Message, Irreversible: d.Irreversible, Next: d.Next, Seen: f}
}

func refused(f facts.Cluster, d step.Refuse) step.Outcome {
	return step.Outcome{
		Result: step.Refused, Reason: d.Refusal.Reason, Message: d.Refusal.Error(), Cause: d.Refusal, Irreversible: d.Irreversible, Seen: f,
	}
}

func failed(err error) (step.Outcome, error) {
	return step.Outcome{Result: step.Failed, Message: sentence(err)}, err
}
