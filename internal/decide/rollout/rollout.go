// Package rollout decides which machine is updated next, so that a mistake in the spec reaches only one machine. It must never depend on
// the content of a change.
//
//	policy   nothing is paused, on hold or outside its window, and all rollout checks and upgrade preflight checks pass
//	failure  no machine has reverted to its previous configuration
//	order    control planes one at a time, with the etcd leader last; then one worker alone; then the other workers
//
// With facts.RolloutPolicy.WorkersFirst, the workers are updated first and the control planes wait for all of them.
//
// The state of other machines comes from their TalosMachines. A machine that was not yet compared with the current spec counts as
// outdated, so it may be ahead in the order.
package rollout

import (
	"cmp"
	"slices"
	"strings"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/internal/decide/etcd"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/gate"
	"github.com/maesh/provider-ichor/internal/decide/guard"
	"github.com/maesh/provider-ichor/internal/decide/step"
)

// A Change is the next change of a machine.
type Change struct {
	// ID is equal on all machines that get the same configuration difference or the same installer image.
	ID string
	// Talos is the version of a Talos upgrade, and is empty for a configuration change.
	Talos string
	// PrecedesUpgrade is true for a configuration change that keeps the running versions, although the spec has newer ones.
	PrecedesUpgrade bool
	// CutsOffPods is true for a change after which pods fail until all control planes have it. Windows and checks do not apply.
	CutsOffPods bool
	// PatchVersions has the form of facts.Config.PatchVersions.
	PatchVersions facts.Names
}

// CheckOrder returns a wait if a change may not start on a machine now, or nil.
func CheckOrder(t step.Target, change Change) step.Decision {
	r := &candidate{Target: t, change: change, leaders: findLeaders(t.Cluster), proven: MaxConcurrent(t.Cluster, t.Machine, change.ID) > 0}
	return step.First(
		func() step.Decision { return t.WaitAtGate(gate.Change) },
		r.awaitHolds,
		r.awaitGates,
		r.checkRemovedFailures,
		r.checkFailures,
		r.awaitWorkers,
		r.awaitOrder,
	)
}

// MaxConcurrent returns how many workers, including this machine, may be updated at the same time. It returns zero if the machine must be
// updated alone. Each change is applied to a single worker first.
func MaxConcurrent(f facts.Cluster, m facts.Machine, change string) int {
	if m.Role != facts.Worker || !isProven(f, m, change) {
		return 0
	}
	return f.Rollout.MaxConcurrentFor(m)
}

// isProven reports whether another worker is healthy with the same change. A worker whose Node was not Ready before the change is no
// evidence for a worker whose Node is Ready.
func isProven(f facts.Cluster, m facts.Machine, change string) bool {
	for i := range f.Machines {
		o := &f.Machines[i]
		if change != "" && o.Config.Kept == change && o.Role == facts.Worker && o.ID != m.ID &&
			(!o.Config.KeptUnready || m.Readiness() == facts.NodeNotReady) {
			return true
		}
	}
	return false
}

// maxAheadToPoll is the largest number of machines ahead at which a waiting machine polls for its place in the rollout order. Machines
// further back wait to be enqueued.
const maxAheadToPoll = 5

type candidate struct {
	step.Target

	change Change
	// leaders are the etcd leaders. proven is true for a worker if another worker is healthy with the same change.
	// Both are computed once, because hundreds of machines are compared.
	leaders []facts.MachineID
	proven  bool
}

func (r *candidate) awaitHolds() step.Decision {
	return r.WaitIfHeld(r.Machine.Name, "Its configuration was not changed")
}

// isUnused reports whether the Node is new or is returning to service. Its change disrupts no workloads, and a rollout check may need it
// to take some.
func (r *candidate) isUnused() bool {
	node, _ := r.Machine.Node.Get()
	return node.AwaitsImage || node.Service != facts.InService
}

// awaitGates waits at the gates that stop only some changes. Without the preflight checks, a problem would show only when an upgraded
// machine fails to start.
func (r *candidate) awaitGates() step.Decision {
	var w gate.Work
	if !r.isUnused() {
		w |= gate.ChangeInService
	}
	if !r.isUnused() && !r.change.CutsOffPods {
		w |= gate.Deferrable
	}
	if !r.change.PrecedesUpgrade {
		w |= gate.VersionChange
	}
	if r.change.Talos != "" {
		w |= gate.TalosUpgrade
	}
	return r.WaitAtGate(w)
}

// awaitWorkers blocks a control plane until every worker has the desired configuration, if workers are updated first. Unlike awaitOrder,
// it also waits for workers that are on hold, paused, unreachable or being removed, because changing a control plane would disconnect
// their kubelets.
func (r *candidate) awaitWorkers() step.Decision {
	if !r.Cluster.Rollout.WorkersFirst || r.Machine.Role == facts.Worker || r.Machine.Config.Unverified {
		return nil
	}
	for i := range r.Cluster.Machines {
		o := &r.Cluster.Machines[i]
		if o.Role == facts.Worker && o.Approved && !o.Removed && !o.IsKeptOut() && r.needsChange(o) {
			return r.Wait(reasons.WaitingForTurn, "%s is updated first, because its kubelet needs a certificate signed by the new "+
				"Kubernetes CA before the API servers stop trusting the old CA. Check the conditions of TalosMachine %[1]s", o.Name)
		}
	}
	return nil
}

// needsChange reports whether a machine is not known to be healthy with the desired configuration.
func (r *candidate) needsChange(o *facts.Machine) bool {
	return o.Config.Pending || o.Config.Unverified || o.Config.Compared != r.Cluster.Generation ||
		(o.Role == facts.ControlPlane && (r.hasOtherPatch(o) || (o.Config.Rejected && r.Machine.Role == facts.Worker)))
}

// hasOtherPatch reports whether a machine was last compared with another version of a patch that it shares with the candidate.
func (r *candidate) hasOtherPatch(o *facts.Machine) bool {
	return slices.ContainsFunc(o.Config.PatchVersions.List(), func(version string) bool {
		source, _, _ := strings.Cut(version, "=")
		return !r.change.PatchVersions.Has(version) &&
			slices.ContainsFunc(r.change.PatchVersions.List(), func(own string) bool { return strings.HasPrefix(own, source+"=") })
	})
}

// awaitOrder waits for the machines that are ahead in the rollout order. Workers do not wait for each other once one of them is healthy
// with the same change.
func (r *candidate) awaitOrder() step.Decision {
	var first *facts.Machine
	ahead := 0
	for i := range r.Cluster.Machines {
		o := &r.Cluster.Machines[i]
		if (o.Role == facts.Worker && r.proven) || !r.needsChange(o) || r.mayOvertake(o) || !r.participates(o) || !r.isAvailable(o) ||
			r.compare(o, &r.Machine) > 0 {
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
	return step.Wait{Reason: reasons.WaitingForTurn, Next: ahead <= maxAheadToPoll, Message: first.Name + " is updated first. Resumes " +
		"automatically when that machine is healthy with the desired configuration. The ConfigApplied condition of its TalosMachine " +
		"shows its progress"}
}

// mayOvertake reports whether another machine may wait indefinitely before it starts its change: for a hold, for its drain, for the API
// server of this machine, or for a rollout check that may need the Node of this machine. The last Node that can run the provider needs
// that Node too, even with a staged change.
func (r *candidate) mayOvertake(o *facts.Machine) bool {
	if r.Cluster.SelfManaged && r.isUnused() && !o.Config.Reverted && guard.ProviderNode(r.Cluster, o.ID) != nil {
		return true
	}
	isBlocked := len(o.Holds) > 0 || !o.Config.Postponed.IsZero() || (o.Config.IsOnlyServer && r.Machine.Role == facts.ControlPlane)
	return !o.Config.Unverified && (isBlocked || (r.Cluster.Rollout.UnmetCheck != "" && r.isUnused()))
}

// participates reports whether another machine takes part in the rollout. A machine that is being removed, paused or observe-only does
// not.
func (r *candidate) participates(o *facts.Machine) bool {
	return o.ID != r.Machine.ID && isMember(o) && !o.Config.Frozen
}

// isMember reports whether a machine is approved and is not being removed.
func isMember(m *facts.Machine) bool { return m.Approved && !m.Deleting && !m.Removed }

// isAvailable reports whether a machine can be updated. The rollout does not wait for a machine that was unavailable before it received a
// change. A worker is queried directly only if it has received a change, and never for the cached cluster state.
func (r *candidate) isAvailable(o *facts.Machine) bool {
	node, known := o.Node.Get()
	switch {
	case o.Role == facts.Worker && !o.Config.Unverified: // A failed change keeps stopping the rollout while the Node is unknown.
		return (node.Ready || node.ReportsNotReady || (!known && o.Config.Reverted)) && !o.Config.Unreachable
	case o.Role == facts.Worker && r.Cluster.Source == facts.Cache:
		return !o.Config.Unreachable // Ignore the Node: among dozens of workers, some kubelet is always restarting.
	}
	live, reachable := o.Live.Get()
	return reachable && live.Mode == facts.Configured && !live.IsInstalling() && guard.Identity(r.Cluster, o.ID) == nil
}

// compare sorts two machines in rollout order. A machine that has received a change is first, even if etcd leadership has moved or
// another machine has returned. If its lock was lost, only this rule keeps the change from reaching a second machine. A machine whose
// drain timed out is retried after the machines that have not been tried since.
func (r *candidate) compare(a, b *facts.Machine) int {
	return cmp.Or(
		rank(b.Config.Unverified)-rank(a.Config.Unverified), r.compareRoles(a, b), a.Config.Postponed.Compare(b.Config.Postponed),
		rank(slices.Contains(r.leaders, a.ID))-rank(slices.Contains(r.leaders, b.ID)), cmp.Compare(a.Name, b.Name),
	)
}

// compareRoles sorts control planes before workers, unless workers are updated first.
func (r *candidate) compareRoles(a, b *facts.Machine) int {
	if r.Cluster.Rollout.WorkersFirst {
		return cmp.Compare(b.Role, a.Role)
	}
	return cmp.Compare(a.Role, b.Role)
}

// rank sorts false before true.
func rank(b bool) int {
	if b {
		return 1
	}
	return 0
}

// findLeaders returns the machines that healthy etcd members report as their leader.
func findLeaders(f facts.Cluster) []facts.MachineID {
	var all []facts.MachineID
	for _, v := range etcd.Healthy(f.Etcd.Views) {
		if owner, known := etcd.Owner(f, v.Leader); known {
			all = append(all, owner.ID)
		}
	}
	return all
}
