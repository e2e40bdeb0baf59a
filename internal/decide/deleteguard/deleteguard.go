// Package deleteguard decides whether an object may be deleted. A user must have allowed the deletion, and enough control planes must
// remain. The package must never allow a deletion based on unknown facts.
package deleteguard

import (
	"fmt"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/internal/decide/etcd"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/guard"
)

// CheckDelete refuses a deletion that was not explicitly allowed, so that an accidental prune cannot reset machines.
func CheckDelete(kind, name string, allowed bool) *guard.Refusal {
	if allowed {
		return nil
	}
	return guard.Refuse(reasons.NotAllowed,
		fmt.Sprintf("To delete it, annotate it with ichor.maesh.dev/allow-delete: \"true\" and delete it again. To delete only the "+
			"object and leave all machines unchanged, remove Delete from spec.managementPolicies of the %s", kind),
		"Deletion of %s %q is not allowed", kind, name).CoveringPolicies()
}

// CheckDeleteCluster is CheckDelete for a TalosCluster. It refuses the teardown of a cluster that runs the provider.
func CheckDeleteCluster(name string, allowed, isSelfManaged bool) *guard.Refusal {
	if isSelfManaged {
		return guard.SelfManaged(name, "a teardown", guard.HandOverAdvice+". To delete only the object and leave all machines unchanged, "+
			"remove Delete from spec.managementPolicies of the TalosCluster").CoveringPolicies()
	}
	return CheckDelete("TalosCluster", name, allowed)
}

// CheckDeleteMachine is CheckDelete for a TalosMachine. It does not suggest orphaning a machine that would then be destroyed.
func CheckDeleteMachine(m facts.Machine) *guard.Refusal {
	if m.AllowDelete || m.CanOrphan() {
		return CheckDelete("TalosMachine", m.Name, m.AllowDelete)
	}
	return guard.Refuse(reasons.NotAllowed, "To delete it, annotate it with ichor.maesh.dev/allow-delete: \"true\" and delete it again",
		"Deletion of TalosMachine %q is not allowed", m.Name)
}

// CheckControlPlaneQuorum refuses to remove a control plane if the remaining ones would not be a quorum of the current count, or if none
// would remain. No annotation overrides it. Callers skip it when scaling from two to one; see isScalingToOne.
func CheckControlPlaneQuorum(current int) *guard.Refusal {
	const replace = "To replace this machine, approve other control planes until there is one more than " +
		"spec.forProvider.controlPlane.count of the TalosCluster, and remove this one after they become voters"
	after := current - 1
	switch {
	case after < 1:
		return guard.Refuse(reasons.LastControlPlane,
			"To tear down the whole cluster, delete its TalosCluster. "+replace,
			"This is the last control plane: %d is approved, and none would remain", current)
	case !etcd.HasQuorum(after, current):
		return guard.Refuse(reasons.QuorumWouldBreak,
			"If one control plane is enough, set spec.forProvider.controlPlane.count of the TalosCluster to 1 and then remove this one. "+
				replace,
			"%d control planes are approved and %d would remain, but quorum for %d members is %d", current, after, current, etcd.Majority(current))
	}
	return nil
}

// isScalingToOne reports whether two control planes are approved and the desired count is one, because the cluster is scaling down or the
// second was approved by mistake. CheckControlPlaneQuorum is then skipped, and guard.Leave checks etcd immediately before the leave: both
// members must be healthy and agree, and the remaining member must be the leader.
//
// CheckControlPlaneQuorum assumes that the member fails. A member that leaves gracefully is safe to remove:
//
//   - Two voters tolerate no failure, so a single voter is no less available.
//   - Both members must commit the membership change. After that, the quorum is one.
//   - If the remaining member fails before the change, the other keeps its membership and data, and is not reset. If it fails afterwards,
//     it still has the data, as in any single-member cluster.
//   - With a higher desired count, the cluster is scaling up. The second member has the only other copy of the data, so it stays until a
//     third makes the count odd. An unknown desired count is never treated as one.
func isScalingToOne(approved int, declared facts.Known[int]) bool {
	return approved == 2 && facts.Is(declared, 1)
}

// CheckControlPlaneCount refuses to remove a control plane if fewer than the desired count would remain. A replacement must be approved
// before the old machine is removed.
func CheckControlPlaneCount(current, declared int) *guard.Refusal {
	missing := declared - current + 1
	if missing <= 0 {
		return nil
	}
	first := "Approve a replacement first, and then remove this machine"
	if missing > 1 {
		first = fmt.Sprintf("Approve %d more control planes first, and then remove this machine", missing)
	}
	return guard.Refuse(reasons.BelowDeclaredCount,
		first+". Alternatively, lower spec.forProvider.controlPlane.count of the TalosCluster",
		"%d control planes are approved and %d would remain, but the desired count is %d", current, current-1, declared)
}

// CheckAdmission checks, from API objects only, that the removal of a machine is allowed and that enough control planes would remain. It
// queries no machine, so it gives fast feedback but is not authoritative. It admits the cases that depend on etcd, which are decided
// under the lock: scaling from two to one, and a machine that is recorded as non-voting.
func CheckAdmission(f facts.Cluster, t facts.MachineID) *guard.Refusal {
	return checkObjects(f, t, func(m facts.Machine) bool { return m.NonVoting })
}

// CheckObjects is like CheckAdmission, but uses the live etcd membership instead of the recorded voting state.
func CheckObjects(f facts.Cluster, t facts.MachineID) *guard.Refusal {
	return checkObjects(f, t, func(m facts.Machine) bool { return guard.HasNoVote(f, m) })
}

// checkObjects checks the delete permission and then the control plane count. The count is not checked for a non-voting machine, because
// its removal cannot affect quorum. Keeping it would prevent the count from converging, and a stuck learner would block its own
// replacement from joining.
func checkObjects(f facts.Cluster, t facts.MachineID, hasNoVote func(facts.Machine) bool) *guard.Refusal {
	m, ok := f.Machine(t)
	if !ok {
		return guard.UnknownMachine(f, t)
	}
	if f.Teardown || (f.Gone && m.Untouched) {
		return nil // An unconfigured machine without a cluster has no further use, and no controller would delete it.
	}
	if r := CheckDeleteMachine(m); r != nil {
		return r
	}
	if !m.IsApprovedControlPlane() || m.IsKeptOut() {
		return nil
	}
	n := f.ApprovedControlPlanes()
	if isScalingToOne(n, f.DesiredCount) || hasNoVote(m) {
		return nil
	}
	if r := CheckControlPlaneQuorum(n); r != nil {
		return r
	}
	declared, known := f.DesiredCount.Get()
	if !known {
		return guard.UnknownCount(f, m)
	}
	return CheckControlPlaneCount(n, declared)
}

// CheckRemoval runs all checks that precede a removal: machine identity, API objects, etcd state, cordons of other control planes, and a
// Node for the provider. The removal calls it under the lock before each step up to the point of no return, and the Removable
// condition previews it. During a cluster teardown, it checks only the identity.
func CheckRemoval(f facts.Cluster, t facts.MachineID) *guard.Refusal {
	chain := []func(facts.Cluster, facts.MachineID) *guard.Refusal{
		guard.Identity,
		CheckObjects,
		guard.Leave,
		guard.Cordons,
		guard.ProviderNode,
	}
	if f.Teardown {
		chain = chain[:1]
	}
	f = guard.WithoutSuccessor(f, t)
	for _, check := range chain {
		if r := check(f, t); r != nil {
			return r
		}
	}
	return nil
}
