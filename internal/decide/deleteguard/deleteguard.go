// Package deleteguard says whether an object may be deleted: whether a person allowed it, and whether enough control planes would be
// left. It must never let through what it does not know.
package deleteguard

import (
	"fmt"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/internal/decide/etcd"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/guard"
)

// CheckDelete refuses a delete that nobody allowed: a prune that was not meant must not reset machines.
func CheckDelete(kind, name string, allowed bool) *guard.Refusal {
	if allowed {
		return nil
	}
	return guard.Refuse(reasons.NotAllowed,
		fmt.Sprintf("To delete it, annotate it with ichor.maesh.dev/allow-delete: \"true\" and delete it again. "+
			"To delete only the object and leave everything as it is, take Delete out of spec.managementPolicies of the %s", kind),
		"The deletion of %s %q is not allowed", kind, name).CoveringPolicies()
}

// CheckControlPlaneQuorum refuses the removal of one of so many approved control planes if none would be left, or fewer
// than a quorum of those before. It is stronger than any permission: a person cannot make the arithmetic come out
// differently. Of two one may go all the same where etcd itself decides about it: see isOneTooMany.
func CheckControlPlaneQuorum(current int) *guard.Refusal {
	const replace = "To replace this machine, approve others until there is one more than spec.forProvider.controlPlane.count of the " +
		"TalosCluster, and remove this one when they vote"
	after := current - 1
	switch {
	case after < 1:
		return guard.Refuse(reasons.LastControlPlane,
			"To take the whole cluster down, delete its TalosCluster. "+replace,
			"This is the last control plane: %d is approved, and none would be left", current)
	case !etcd.HasQuorum(after, current):
		return guard.Refuse(reasons.QuorumWouldBreak,
			"If one control plane is enough, set spec.forProvider.controlPlane.count of the TalosCluster to "+
				"1 and remove this one then. "+replace,
			"%d control planes are approved, and %d would be left. A quorum of %d needs %d", current, after, current, etcd.Majority(current))
	}
	return nil
}

// isOneTooMany reports whether two control planes are approved and one is declared: the second was approved by mistake, or the
// cluster is on its way down to one. There the table of CheckControlPlaneQuorum is not asked, and etcd's own answer decides
// (guard.Leave, again right before the leave): both must serve and agree, and the one that stays leads.
//
// The table asks whether those that are left are a quorum of those before. That is the question about a member that is lost.
// One that leaves is not lost:
//
//   - Of two voters etcd needs both, so a cluster of two stops with either of them. One of one is no step down from that.
//   - The leave is a change of the membership, and both have to agree to it before it is one. From then on a quorum is one of one.
//   - If the one that stays dies before that, nothing has changed: the other is a member with all data, and it is not reset,
//     since nobody says that it is gone. If it dies after that, it is what it would be in any cluster of one: it has the data.
//   - With more declared, the cluster is on its way up, and the second has the only other copy of the data: it stays, and a
//     third one makes the number odd. What is not known is not one.
func isOneTooMany(approved int, declared facts.Known[int]) bool {
	return approved == 2 && facts.Is(declared, 1)
}

// CheckControlPlaneCount refuses the removal of one of so many approved control planes if fewer than declared would be
// left: a replacement comes up before the old one goes.
func CheckControlPlaneCount(current, declared int) *guard.Refusal {
	missing := declared - current + 1
	if missing <= 0 {
		return nil
	}
	first := "Approve a replacement first, and remove this one when the replacement has joined"
	if missing > 1 {
		first = fmt.Sprintf("Approve %d more first, and remove this one when they have joined", missing)
	}
	return guard.Refuse(reasons.BelowDeclaredCount,
		first+". Or lower spec.forProvider.controlPlane.count of the TalosCluster",
		"%d control planes are approved. %d would be left, and %d are declared", current, current-1, declared)
}

// CheckAdmission is what objects alone can say about the removal of a machine: that it was allowed, and that enough
// control planes would be left. It asks no machine, so it is fast feedback and never the last word. What only etcd can tell it
// lets through, to be decided under the lock: the second of two where one is declared, and a machine that has no vote as far as
// its object remembers.
func CheckAdmission(f facts.Cluster, t facts.MachineID) *guard.Refusal {
	return checkObjects(f, t, func(m facts.Machine) bool { return m.Voteless })
}

// CheckObjects is CheckAdmission with etcd's own answer at hand: what the object remembers counts for nothing beside that.
func CheckObjects(f facts.Cluster, t facts.MachineID) *guard.Refusal {
	return checkObjects(f, t, func(m facts.Machine) bool { return guard.HasNoVote(f, m) })
}

// checkObjects asks for the permission, and then counts. Without a vote there is nothing to lose with a machine, however few
// control planes there are; but it counts as one, and to keep it would keep the number from ever being right, and a learner
// that is stuck would keep its own replacement from joining.
func checkObjects(f facts.Cluster, t facts.MachineID, hasNoVote func(facts.Machine) bool) *guard.Refusal {
	m, ok := f.Machine(t)
	if !ok {
		return guard.UnknownMachine(f, t)
	}
	if f.Teardown || (f.Gone && m.Untouched) {
		return nil // Without its cluster, nothing becomes of a machine that never got anything, and nobody else would ever delete it.
	}
	if r := CheckDelete("TalosMachine", m.Name, m.AllowDelete); r != nil {
		return r
	}
	if !m.IsApprovedControlPlane() || m.IsKeptOut() {
		return nil
	}
	n := f.ApprovedControlPlanes()
	if isOneTooMany(n, f.Declared) || hasNoVote(m) {
		return nil
	}
	if r := CheckControlPlaneQuorum(n); r != nil {
		return r
	}
	declared, known := f.Declared.Get()
	if !known {
		return guard.UnknownCount(f)
	}
	return CheckControlPlaneCount(n, declared)
}

// CheckRemoval is everything that is asked before a machine is removed: which machine it is, what objects say, what etcd says,
// and whether another one is out of service. It is asked under the lock, and by whoever wants to know beforehand. In a teardown
// of the whole cluster all but the identity stands aside.
func CheckRemoval(f facts.Cluster, t facts.MachineID) *guard.Refusal {
	chain := []func(facts.Cluster, facts.MachineID) *guard.Refusal{guard.Identity, CheckObjects, guard.Leave, guard.Cordons}
	if f.Teardown {
		chain = chain[:1]
	}
	for _, check := range chain {
		if r := check(f, t); r != nil {
			return r
		}
	}
	return nil
}
