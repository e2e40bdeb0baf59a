package removal

import (
	"slices"
	"strings"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/internal/decide/etcd"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/guard"
	"github.com/maesh/provider-ichor/internal/decide/step"
)

// teardown returns the next step for a machine whose whole cluster is being deleted. Workloads need not stay available, so it skips the
// cordon, the drain and the control plane count checks. While etcd is available, machines still leave it one at a time, so that an
// interrupted teardown leaves a working cluster.
func (r removal) teardown() step.Decision {
	if d := step.First(r.waitIfPaused, r.waitIfHeld); d != nil {
		return d
	}
	if r.Machine.Role == facts.Worker {
		return r.finish()
	}
	if workers := r.awaitedWorkers(); len(workers) > 0 {
		return r.Wait(reasons.AwaitingWorkers, "Waiting until the workers are removed: %s", strings.Join(workers, ", "))
	}
	switch {
	case r.isAbsent(), r.Etcd.State == etcd.Vanishing, r.hasUnstartedLearner():
		return r.finish()
	case r.isLastMember():
		r.resetNote = " without leaving etcd (it is the last control plane)"
		return step.First(r.waitForLostMachines, r.finish)
	case r.isEtcdLost():
		r.resetNote = " without leaving etcd (no reachable member is healthy)"
		return r.finish()
	}
	return r.leaveBeforeReset()
}

// waitForLostMachines keeps the last member running while an unreachable, disposable control plane needs it to confirm its absence.
func (r removal) waitForLostMachines() step.Decision {
	if r.isIrreversible() || r.isEtcdLost() {
		return nil
	}
	for _, m := range r.Cluster.Machines {
		isRemovable := m.Disposable && m.IsApprovedControlPlane() && !m.Restrictions.NoDelete
		if m.ID != r.Machine.ID && isRemovable && !m.Untouched && !newRemoval(r.Cluster, m).Reachable {
			return r.Wait(reasons.AwaitingOtherMachines, "%s is the last etcd member and must confirm that %s has left etcd. Resumes "+
				"automatically when %[2]s is removed", r.Machine.Name, m.Name)
		}
	}
	return nil
}

// leaveBeforeReset removes the member from an available etcd cluster that has other members, provided that they keep quorum.
func (r removal) leaveBeforeReset() step.Decision {
	if d := r.checkVolumes(); d != nil {
		return d
	}
	switch {
	case !r.Reachable && !r.Machine.RemoveUnreachable && !r.canSkipWipe():
		return r.waitUnreachable()
	case r.needsRecord() && r.Etcd.State != etcd.Unknown: // An unknown member must not overwrite the recorded member ID.
		return r.record()
	}
	if refusal := guard.Teardown(r.Cluster, r.Machine.ID); refusal != nil {
		if dead := r.findDeadMember(); dead != 0 && refusal.Reason == reasons.QuorumWouldBreak {
			return withMember(r.Act(step.RemoveMember, "Removing member %x from etcd: its machine is permanently down, and the member prevents %s "+
				"from leaving", uint64(dead), r.Machine.Name), dead)
		}
		return r.Wait(reasons.AwaitingOtherMachines, "%s", refusal.Error())
	}
	if r.Busy() {
		return r.waitForStage(reasons.MachineBusy)
	}
	return r.leaveEtcd()
}

// awaitedWorkers returns the names of the workers that a teardown removes before this machine. A removal that has already started
// holds the lock and may have a leave in flight, so it finishes first. The last member always waits, because workers need it.
func (r removal) awaitedWorkers() []string {
	if !r.Cluster.Teardown || r.Machine.Role == facts.Worker || r.hasLeftEtcd() || r.isResetSent() {
		return nil
	}
	if r.Machine.Record != nil && !r.isLastMember() {
		return nil
	}
	var names []string
	for _, m := range r.Cluster.Machines {
		if m.Role == facts.Worker && m.Approved && !m.Removed {
			names = append(names, m.Name)
		}
	}
	return names
}

// isLastMember reports whether no other control plane has an etcd member. A control plane has none if it was approved too late to be
// configured, or if its member was removed. It is ignored because it may be waiting for the lock that this removal holds.
func (r removal) isLastMember() bool {
	return !slices.ContainsFunc(r.Cluster.Machines, func(m facts.Machine) bool {
		return m.ID != r.Machine.ID && m.IsApprovedControlPlane() && etcd.Find(r.Cluster, m).State != etcd.Absent
	})
}

// isEtcdLost reports whether no reachable member, learner or voter, is healthy. No member can leave then, and there is no quorum to
// preserve.
func (r removal) isEtcdLost() bool { return len(etcd.Healthy(r.Cluster.Etcd.Views)) == 0 }

// findDeadMember returns the voter of another machine that is permanently down, or zero. etcd rejects a leave while too many members are
// dead. The dead machine cannot remove its own member while this removal holds the lock.
func (r removal) findDeadMember() facts.MemberID {
	for _, v := range etcd.Healthy(etcd.Voters(r.Cluster, r.Machine.ID)) {
		members, _ := v.Members.Get()
		for _, e := range members {
			if !e.Learner &&
				slices.ContainsFunc(r.Cluster.Machines, func(m facts.Machine) bool { return m.ID != r.Machine.ID && r.isPermanentlyDown(m, e.ID) }) {
				return e.ID
			}
		}
	}
	return 0
}

// isPermanentlyDown reports whether a member belonged to m and can never recover. That is the case if m was removed, is in maintenance
// mode, or is unreachable and is disposable or a user has allowed its removal.
func (r removal) isPermanentlyDown(m facts.Machine, id facts.MemberID) bool {
	owner, owned := etcd.Owner(r.Cluster, id)
	if !slices.Contains(etcd.IDs(m), id) || (owned && owner.ID != m.ID) {
		return false
	}
	o := newRemoval(r.Cluster, m)
	if o.Reachable && !m.Removed {
		return o.isInMaintenance() && guard.Identity(r.Cluster, m.ID) == nil
	}
	return m.Removed || m.RemoveUnreachable || o.canSkipWipe()
}
