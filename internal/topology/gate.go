package topology

import (
	"fmt"
	"slices"
	"strings"

	"github.com/maesh/provider-ichor/apis/reasons"
	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/topology/roster"
)

// A wait is the reason why a removal cannot start now.
type wait struct{ reason, message string }

func waitFor(reason, format string, args ...any) *wait {
	return &wait{reason: reason, message: fmt.Sprintf(format, args...)}
}

// checkGate returns nil if a machine may be removed now, or the reason to wait. Unknown facts cause a wait. The caller has already
// checked that no other machine is being removed.
func checkGate(f Facts, m Machine) *wait {
	if !f.Complete {
		return waitFor(topology.ReasonAwaitingRemoval, "it is not known yet whether another machine is being removed")
	}
	if m.Orphaned && f.vm(m.Name) != nil {
		return waitFor(topology.ReasonRefused, "its managementPolicies do not include Delete, so it would still be a cluster member when its "+
			"VM is deleted. Add Delete to spec.managementPolicies of its TalosMachine")
	}

	checks := []func(Facts, Machine) *wait{
		checkReplaceable, checkUnreachablePolicy, awaitAdditions, checkControlPlaneCount, awaitSettledCluster, checkRemovable,
	}
	if !m.Approved || m.Voteless {
		// The machine never became part of the cluster, so its removal is not disruptive. A member that is never promoted may also block other
		// joins and cluster readiness. The provider verifies against etcd that the machine is still not a voter.
		checks = checks[len(checks)-1:]
	}
	for _, check := range checks {
		if w := check(f, m); w != nil {
			return w
		}
	}
	return nil
}

// checkReplaceable keeps a ready machine in spec.removals while its class cannot create the VM that replaces it.
func checkReplaceable(f Facts, m Machine) *wait {
	g := f.group(m.Role, m.Pool)
	if g == nil || !m.Ready.True() || !slices.Contains(f.Spec.Removals, m.Name) || len(f.wanted(g)) >= f.desiredVMs(g) {
		return nil
	}

	return waitFor(topology.ReasonAwaitingAdditions, "its replacement cannot be created. Fix the problem in the VMsReady condition, or "+
		"lower the number of machines in %s", g)
}

// checkUnreachablePolicy keeps an unreachable voter until the provider may remove its member. The topology could not set that policy after
// the deletion of the TalosMachine.
func checkUnreachablePolicy(f Facts, m Machine) *wait {
	if !f.isFailedVoter(m) || m.Reachable.True() || m.RemovesMember {
		return nil
	}

	list := ""
	if !f.isListed(m.Name) {
		list = "list it again, and "
	}

	return waitFor(topology.ReasonRefused, "it is an unreachable etcd voter. Bring it back online. If it is permanently lost, %s%s",
		list, "set unreachable.policy to RemoveMember for it in spec.controlPlanes")
}

// awaitAdditions waits for the listed machines that have not joined. The removal of a control plane does not wait for workers. Before the
// etcd bootstrap it waits only for the TalosMachines to exist, because no machine can join yet and a broken machine may be blocking the
// bootstrap. A failed voter does not wait, because it may prevent the join. checkControlPlaneCount still requires its replacement.
func awaitAdditions(f Facts, m Machine) *wait {
	if m.VM != "" && m.Role == v1alpha1.RoleWorker && m.isNodeDown() && !m.Ready.True() {
		return nil // A dead worker provides no capacity.
	}

	if f.isFailedVoter(m) {
		return nil
	}

	missing := f.awaitedVMs(m)
	for _, l := range f.Listed {
		if !l.Parameters.Approved || f.isRemovalRequested(l.Name) || (l.Role == v1alpha1.RoleWorker && m.Role == v1alpha1.RoleControlPlane) {
			continue
		}
		seen, exists := f.machine(l.Name)
		if !exists || (f.Cluster.Bootstrapped && !seen.Joined) {
			missing = append(missing, l.Name)
		}
	}
	if len(missing) == 0 {
		return nil
	}
	slices.Sort(missing)
	return waitFor(topology.ReasonAwaitingAdditions, "new machines must join first, and these have not joined yet: %s%s",
		strings.Join(missing, ", "), f.joinAdvice(m))
}

// joinAdvice returns the sentences about the voters that may keep the replacement of a machine out of etcd, or an empty string.
func (f Facts) joinAdvice(m Machine) string {
	if m.Role != v1alpha1.RoleControlPlane || len(f.Cluster.UnhealthyVoters) == 0 {
		return ""
	}

	return fmt.Sprintf(". etcd can refuse a new member while these voters are unhealthy: %s. Repair them, or add them to spec.removals",
		strings.Join(f.Cluster.UnhealthyVoters, ", "))
}

// awaitedVMs returns the machines that replace a ready machine in spec.removals and have no approved TalosMachine yet.
func (f Facts) awaitedVMs(m Machine) []string {
	var names []string

	for _, other := range f.Members {
		isApproved := slices.ContainsFunc(f.Listed, func(l roster.Machine) bool { return l.Name == other.Name && l.Parameters.Approved })
		if g := other.Group; g != nil && g.Role == m.Role && g.Pool == m.Pool && !other.Unwanted && !isApproved && other.Conflict != m.Name &&
			m.Ready.True() && slices.Contains(f.Spec.Removals, m.Name) {
			names = append(names, other.Name)
		}
	}

	return names
}

// checkControlPlaneCount keeps the number of control planes from falling below the desired count.
func checkControlPlaneCount(f Facts, m Machine) *wait {
	n, declared := f.approvedControlPlanes(), f.Spec.ControlPlanes.Count
	switch {
	case m.Role != v1alpha1.RoleControlPlane:
		return nil
	case n-1 < declared && f.controlPlaneGroup() != nil:
		return waitFor(topology.ReasonAwaitingAdditions, "a new control plane node must be approved first")
	case n-1 < declared:
		return waitFor(topology.ReasonBelowCount, "%d control planes are approved, so %d would remain, but the desired count is %d. "+
			"List a replacement first, or lower spec.controlPlanes.count",
			n, n-1, declared)
	case f.Cluster.Bootstrapped && f.Cluster.Approved-1 < declared:
		return waitFor(topology.ReasonAwaitingCluster, "the TalosCluster reports only %d of the %d approved control planes so far",
			f.Cluster.Approved, n)
	}
	return nil
}

// awaitSettledCluster waits until the cluster is ready and has no other disruption. The removal of a control plane may start or end a
// change of the control plane count. The removal of a worker waits until that change is complete. A machine that a user has
// named and that is not ready does not wait for a disruption, because the disruption may be waiting for that machine.
func awaitSettledCluster(f Facts, m Machine) *wait {
	c := f.Cluster
	switch {
	case !c.Exists:
		return waitFor(topology.ReasonAwaitingCluster, "the TalosCluster does not exist yet")
	case c.Deleting:
		return waitFor(topology.ReasonAwaitingCluster, "the TalosCluster is being deleted")
	case !c.Bootstrapped:
		return nil // There is no availability to protect yet, and the cluster may not become ready until this machine is removed.
	case !c.Ready.True():
		return waitFor(topology.ReasonAwaitingCluster, "the TalosCluster is not known to be ready%s", reasonSuffix(c.Ready))
	case c.Disruption != "" && (!m.Ready.False() || !slices.Contains(f.Spec.Removals, m.Name)):
		return waitFor(topology.ReasonAwaitingCluster, "another disruption is in progress: %s", c.Disruption)
	case m.Role == v1alpha1.RoleWorker && (!c.Transitioning.False() || f.approvedControlPlanes()%2 == 0):
		return waitFor(topology.ReasonAwaitingCluster, "the number of control planes is even. Finish the control plane change first%s",
			reasonSuffix(c.Transitioning))
	}
	return nil
}

// checkRemovable checks the result of the provider's guards in the machine's Removable condition. A missing allow-delete annotation does
// not block, because the function sets it next.
func checkRemovable(_ Facts, m Machine) *wait {
	r := m.Removable
	switch {
	case r.True(), r.False() && r.Reason == reasons.NotAllowed:
		return nil
	case r.False():
		return waitFor(topology.ReasonRefused, "%s: %s", r.Reason, r.Message)
	}
	return waitFor(topology.ReasonAwaitingVerdict, "its TalosMachine does not report yet whether it can be removed")
}

// reasonSuffix formats the reason and message of a condition as a message suffix.
func reasonSuffix(c Condition) string {
	switch {
	case c.Reason == "":
		return ""
	case c.Message == "":
		return fmt.Sprintf(" (%s)", c.Reason)
	}
	return fmt.Sprintf(" (%s: %s)", c.Reason, c.Message)
}
