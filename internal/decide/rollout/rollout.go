// Package rollout says whose turn it is to be changed, so that a mistake in a declaration reaches one machine and no second one. It must
// never know what is changed.
//
//	pace       nothing is paused, held or outside its window, and all checks hold, those before another Kubernetes among them
//	stopped    no machine has gone back to its earlier configuration
//	order      control planes one at a time, the leader of etcd last; then one worker alone; then the other workers
//
// With facts.Pace.WorkersFirst the workers go first, and the control planes wait for all of them.
//
// What machines run is known from their objects. One whose object was not compared to this declaration yet may have to go first.
package rollout

import (
	"cmp"
	"slices"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/internal/decide/etcd"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/guard"
	"github.com/maesh/provider-ichor/internal/decide/step"
)

// Turn says why a change may not begin on a machine now, or is nil. Machines that change in the same way have the same change.
func Turn(t step.Target, change string) step.Decision {
	r := &turn{Target: t, change: change, leaders: leaders(t.Cluster), proven: Together(t.Cluster, t.Machine, change) > 0}
	return step.First(t.Unpaused, r.held, r.closed, r.unmet, r.blocked, r.failedBefore, r.stopped, r.awaitWorkers, r.order)
}

// Together is how many workers may be changed at the same time as this machine, itself included; zero if it has to be changed alone. Each
// change reaches one worker alone first.
func Together(f facts.Cluster, m facts.Machine, change string) int {
	if m.Role != facts.Worker || !proven(f, m, change) {
		return 0
	}
	return max(f.Pace.Together, 1)
}

// proven reports whether another worker works with the same change. A worker whose Node was not Ready proves nothing for one that is.
func proven(f facts.Cluster, m facts.Machine, change string) bool {
	for i := range f.Machines {
		o := &f.Machines[i]
		if change != "" && o.Config.Kept == change && o.Role == facts.Worker && o.ID != m.ID &&
			(!o.Config.KeptUnready || m.Readiness() == facts.NodeNotReady) {
			return true
		}
	}
	return false
}

// few is how many may go before a machine that looks again and again whether it has its turn. All others wait to be woken.
const few = 5

type turn struct {
	step.Target

	change string
	// leaders are the etcd leaders. proven is true for a worker if another worker is healthy with the same change.
	// Both are computed once, because hundreds of machines are compared.
	leaders []facts.MachineID
	proven  bool
}

func (r *turn) held() step.Decision {
	return r.Unheld(r.Machine.Name, "Its configuration is not changed")
}

func (r *turn) closed() step.Decision {
	if r.Cluster.Pace.Closed == "" {
		return nil
	}
	return r.Wait(reasons.OutsideWindow, "No change begins outside of spec.forProvider.rollout.windows of TalosCluster %s. %s. "+
		"This goes on by itself then",
		r.Cluster.Name, r.Cluster.Pace.Closed)
}

func (r *turn) unmet() step.Decision {
	if r.Cluster.Pace.Unmet == "" {
		return nil
	}
	return r.Wait(reasons.CheckUnmet, "No change begins before spec.forProvider.rollout.checks of TalosCluster %s hold: %s. "+
		"This goes on by itself then",
		r.Cluster.Name, r.Cluster.Pace.Unmet)
}

// blocked waits until nothing is in the way of other versions. A machine that does not start is too late to tell.
func (r *turn) blocked() step.Decision {
	if r.Cluster.Pace.Blocked == "" {
		return nil
	}
	return r.Wait(reasons.CheckUnmet, "The way to the versions that TalosCluster %s declares is not begun: %s. "+
		"This goes on by itself when that is settled",
		r.Cluster.Name, r.Cluster.Pace.Blocked)
}

// failedBefore keeps a change from all machines after a machine that failed with it was removed.
func (r *turn) failedBefore() step.Decision {
	for _, f := range r.Cluster.FailedChanges {
		if f.Change == r.change {
			return r.Wait(reasons.RolloutStopped, "The rollout is stopped: %s was removed before it became healthy with %s. "+
				"Correct the spec. Or, to continue with the same change, set the annotation ichor.maesh.dev/retry of TalosCluster %s to a new value",
				f.Machine, f.With, r.Cluster.Name)
		}
	}
	return nil
}

// stopped keeps a declaration from all others once one machine did not work with it, or has been silent since it was given it.
func (r *turn) stopped() step.Decision {
	for i := range r.Cluster.Machines { // There are thousands, and each is large.
		o := &r.Cluster.Machines[i]
		switch {
		case !r.counts(o):
		case r.failed(o):
			return r.Wait(reasons.WaitingForTurn, "%s did not work with %s, and no other machine is given it. "+
				"See the condition ConfigApplied of TalosMachine %[1]s, and correct the declaration", o.Name, o.Config.With)
		case o.Config.Given && !r.isThere(o):
			return r.Wait(reasons.WaitingForTurn, "%s was given %s and does not answer, so no other machine is given it. "+
				"See the condition ConfigApplied of TalosMachine %[1]s, and bring the machine back", o.Name, o.Config.With)
		}
	}
	return nil
}

// failed reports whether a machine did not work with this change, whatever became of it since, or with what was declared when it was last
// compared. Nobody waits for one that is not there to be compared again.
func (r *turn) failed(o *facts.Machine) bool {
	return (r.change != "" && o.Config.Failed == r.change) || (o.Config.Reverted && r.isThere(o))
}

// awaitWorkers blocks a control plane until every worker has the desired configuration, if workers go first. Unlike order, it also waits
// for workers that are held, paused, unreachable or being removed, because changing a control plane would disconnect their kubelets.
func (r *turn) awaitWorkers() step.Decision {
	if !r.Cluster.Pace.WorkersFirst || r.Machine.Role == facts.Worker || r.Machine.Config.Given {
		return nil
	}
	for i := range r.Cluster.Machines {
		o := &r.Cluster.Machines[i]
		if o.Role == facts.Worker && o.Approved && !o.Removed && !o.IsKeptOut() && r.needsChange(o) {
			return r.Wait(reasons.WaitingForTurn, "Worker %s is changed first, because its kubelet needs a certificate of the new "+
				"Kubernetes CA before the API servers stop trusting the old CA. See the conditions of TalosMachine %[1]s", o.Name)
		}
	}
	return nil
}

// needsChange reports whether a machine is not known to be healthy with the desired configuration.
func (r *turn) needsChange(o *facts.Machine) bool {
	return o.Config.Pending || o.Config.Given || o.Config.Compared != r.Cluster.Generation
}

// order waits for the machines that go before this one. Workers do not wait for each other once one of them works with the same change.
func (r *turn) order() step.Decision {
	var first *facts.Machine
	ahead := 0
	for i := range r.Cluster.Machines {
		o := &r.Cluster.Machines[i]
		held := len(o.Holds) > 0 && !o.Config.Given // For as long as somebody likes.
		if (o.Role == facts.Worker && r.proven) || !r.needsChange(o) || held || !r.counts(o) || !r.isThere(o) || r.compare(o, &r.Machine) > 0 {
			continue
		}
		ahead++
		if first == nil || r.compare(o, first) < 0 {
			first = o
		}
	}
	if first == nil {
		return nil
	}
	return step.Wait{Reason: reasons.WaitingForTurn, Next: ahead <= few, Message: first.Name + " is changed first. " +
		"This goes on by itself when it works with what is declared. " +
		"The condition ConfigApplied of that TalosMachine says what it waits for"}
}

// counts reports whether another machine is to run what is declared. One that goes, or is left as it is, is not.
func (r *turn) counts(o *facts.Machine) bool {
	return o.ID != r.Machine.ID && o.Approved && !o.Deleting && !o.Removed && !o.Config.Frozen
}

// isThere reports whether a machine can be changed. Nobody waits for one that was not there before it was given anything. Workers are only
// asked themselves if they were given a change, and not for an overview.
func (r *turn) isThere(o *facts.Machine) bool {
	node, known := o.Node.Get()
	switch {
	case o.Role == facts.Worker && !o.Config.Given: // A failed change keeps stopping the rollout while the Node is unknown.
		return (node.Ready || node.ReportsNotReady || (!known && o.Config.Reverted)) && !o.Config.Away
	case o.Role == facts.Worker && r.Cluster.Source == facts.Cache:
		return !o.Config.Away // Its kubelet may just start anew: of dozens one always does.
	}
	live, answers := o.Live.Get()
	return answers && live.Mode == facts.Configured && guard.Identity(r.Cluster, o.ID) == nil
}

// compare says which of two machines is changed first. One that was given a change is finished before all others, whoever leads etcd by
// then and whoever is back: if its lock was lost, nothing else keeps the change from a second machine. One that could not be drained is
// tried again after those that were not tried since.
func (r *turn) compare(a, b *facts.Machine) int {
	return cmp.Or(
		cmp.Compare(waits(a), waits(b)), r.compareRoles(a, b), a.Config.Postponed.Compare(b.Config.Postponed),
		cmp.Compare(r.leads(a), r.leads(b)), cmp.Compare(a.Name, b.Name),
	)
}

// compareRoles puts control planes before workers, unless workers go first.
func (r *turn) compareRoles(a, b *facts.Machine) int {
	if r.Cluster.Pace.WorkersFirst {
		return cmp.Compare(b.Role, a.Role)
	}
	return cmp.Compare(a.Role, b.Role)
}

// waits is 0 for a machine that was given a change and is not known yet to work with it.
func waits(m *facts.Machine) int {
	if m.Config.Given {
		return 0
	}
	return 1
}

// leads is 1 for the machine whose member of etcd is the leader.
func (r *turn) leads(m *facts.Machine) int {
	if slices.Contains(r.leaders, m.ID) {
		return 1
	}
	return 0
}

// leaders are the machines whose members of etcd lead, by the word of healthy ones.
func leaders(f facts.Cluster) []facts.MachineID {
	var all []facts.MachineID
	for _, v := range etcd.Healthy(f.Etcd.Views) {
		if owner, known := etcd.Owner(f, v.Leader); known {
			all = append(all, owner.ID)
		}
	}
	return all
}
