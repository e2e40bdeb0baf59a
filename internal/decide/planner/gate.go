package planner

import (
	"fmt"
	"slices"
	"strings"

	"github.com/maesh/provider-ichor/apis/reasons"
)

// A wait is the reason why a removal cannot start now.
type wait struct{ reason, message, cause string }

// causedBy records the reason of the provider that a wait has copied.
func (w *wait) causedBy(cause string) *wait {
	w.cause = cause
	return w
}

func waitFor(reason, format string, args ...any) *wait {
	return &wait{reason: reason, message: fmt.Sprintf(format, args...)}
}

// checkGate returns nil if a machine may be removed now, or the reason to wait. Unknown facts cause a wait. The caller has already
// checked that no other machine is being removed. The gate only avoids deletions that would be refused; the provider's guards make the
// final decision.
func (p *planning) checkGate(m *Machine) *wait {
	if !p.IsComplete {
		return waitFor(ReasonAwaitingRemoval, "it is not known yet whether another machine is being removed")
	}
	if m.Orphaned && p.vms[m.Name] != nil {
		return waitFor(ReasonRefused, "its managementPolicies do not include Delete, so it would still be a cluster member when its "+
			"VM is deleted. Add Delete to spec.managementPolicies of its TalosMachine")
	}
	checks := []func(*Machine) *wait{
		p.checkReplaceable, p.checkUnreachablePolicy, p.awaitAdditions, p.checkControlPlaneCount, p.awaitSettledCluster, checkRemovable,
	}
	if !m.Approved || m.Voteless {
		// The machine never became part of the cluster, so its removal is not disruptive. A member that is never promoted may also block other
		// joins and cluster readiness. The provider verifies against etcd that the machine is still not a voter.
		checks = checks[len(checks)-1:]
	}
	for _, check := range checks {
		if w := check(m); w != nil {
			return w
		}
	}
	return nil
}

// checkReplaceable keeps a ready machine in spec.removals while its class cannot create the VM that replaces it.
func (p *planning) checkReplaceable(m *Machine) *wait {
	g := p.group(m.Role, m.Pool)
	if g == nil || !m.Ready.True() || !slices.Contains(p.Removals, m.Name) || len(p.wanted(g)) >= p.desiredVMs(g) {
		return nil
	}
	return waitFor(ReasonAwaitingAdditions, "its replacement cannot be created. Fix the problem in the VMsReady condition, or "+
		"lower the number of machines in %s", g)
}

// checkUnreachablePolicy keeps an unreachable voter until the provider may remove its member. The topology could not set that policy after
// the deletion of the TalosMachine.
func (p *planning) checkUnreachablePolicy(m *Machine) *wait {
	if !p.isFailedVoter(m) || m.Reachable.True() || m.RemovesMember {
		return nil
	}
	list := ""
	if !p.listed.has[m.Name] {
		list = "list it again, and "
	}
	return waitFor(ReasonRefused, "it is an unreachable etcd voter. Bring it back online. If it is permanently lost, %s%s",
		list, "set unreachable.policy to RemoveMember for it in spec.controlPlanes")
}

// awaitAdditions waits for the listed machines that have not joined. The removal of a control plane does not wait for workers. Before the
// etcd bootstrap it waits only for the TalosMachines to exist, because no machine can join yet and a broken machine may be blocking the
// bootstrap. A failed voter does not wait, because it may prevent the join. checkControlPlaneCount still requires its replacement.
func (p *planning) awaitAdditions(m *Machine) *wait {
	if m.HasVM && m.Role == Worker && m.isNodeDown() && !m.Ready.True() {
		return nil // A dead worker provides no capacity.
	}
	if p.isFailedVoter(m) {
		return nil
	}
	missing := p.awaitedVMs(m)
	for _, l := range p.listed.all {
		seen := p.machines[l.Name]
		if !withApproval(l, seen).Approved || p.isRequested[l.Name] || (l.Role == Worker && m.Role == ControlPlane) ||
			p.previousAt(l) != nil {
			continue
		}
		if seen == nil || (p.Cluster.Bootstrapped && !seen.Joined) {
			missing = append(missing, l.Name)
		}
	}
	if len(missing) == 0 {
		return nil
	}
	slices.Sort(missing)
	return waitFor(ReasonAwaitingAdditions, "new machines must join first, and these have not joined yet: %s%s",
		strings.Join(missing, ", "), p.joinAdvice(m))
}

// joinAdvice returns the sentences about the voters that may keep the replacement of a machine out of etcd, or an empty string.
func (p *planning) joinAdvice(m *Machine) string {
	if m.Role != ControlPlane || len(p.Cluster.UnhealthyVoters) == 0 {
		return ""
	}
	return fmt.Sprintf(". etcd can refuse a new member while these voters are unhealthy: %s. Repair them, or add them to spec.removals",
		strings.Join(p.Cluster.UnhealthyVoters, ", "))
}

// awaitedVMs returns the machines that replace a ready machine in spec.removals and have no approved TalosMachine yet.
func (p *planning) awaitedVMs(m *Machine) []string {
	if !m.Ready.True() || !slices.Contains(p.Removals, m.Name) {
		return nil
	}
	var names []string
	for _, other := range p.out.Instances {
		isApproved := slices.ContainsFunc(p.listed.all, func(l Entry) bool { return l.Name == other.Name && l.Approved })
		if g := other.Group; g != nil && g.Role == m.Role && g.Pool == m.Pool && !other.Unwanted && !isApproved && other.Conflict != m.Name {
			names = append(names, other.Name)
		}
	}
	return names
}

// isFailedVoter reports whether the TalosCluster reports an unhealthy etcd voter for a machine that is not ready. etcd may accept no
// replacement until that voter is removed.
func (p *planning) isFailedVoter(m *Machine) bool {
	return !m.Ready.True() && slices.Contains(p.Cluster.UnhealthyVoters, p.ObjectName(m.Name))
}

// approvedControlPlanes counts the approved control planes that are not being removed.
func (p *planning) approvedControlPlanes() int {
	n := 0
	for i, m := range p.Machines {
		if m.Role == ControlPlane && m.Approved && !p.isLeaving(&p.Machines[i]) {
			n++
		}
	}
	return n
}

// checkControlPlaneCount keeps the number of control planes from falling below the desired count.
func (p *planning) checkControlPlaneCount(m *Machine) *wait {
	n, declared := p.out.ControlPlanes, p.ControlPlanes
	switch {
	case m.Role != ControlPlane:
		return nil
	case n-1 < declared && p.HasControlPlaneClass():
		return waitFor(ReasonAwaitingAdditions, "a new control plane node must be approved first")
	case n-1 < declared:
		return waitFor(ReasonBelowCount, "%d control planes are approved, so %d would remain, but the desired count is %d. "+
			"List a replacement first, or lower spec.controlPlanes.count",
			n, n-1, declared)
	case p.Cluster.Bootstrapped && p.Cluster.Approved-1 < declared:
		return waitFor(ReasonAwaitingCluster, "the TalosCluster reports only %d of the %d approved control planes so far",
			p.Cluster.Approved, n)
	}
	return nil
}

// awaitSettledCluster waits until the cluster is ready and has no other disruption. The removal of a control plane may start or end a
// change of the control plane count. The removal of a worker waits until that change is complete. A machine that a user has
// named and that is not ready does not wait for a disruption, because the disruption may be waiting for that machine.
func (p *planning) awaitSettledCluster(m *Machine) *wait {
	c := p.Cluster
	switch {
	case !c.Exists:
		return waitFor(ReasonAwaitingCluster, "the TalosCluster does not exist yet")
	case c.Deleting:
		return waitFor(ReasonAwaitingCluster, "the TalosCluster is being deleted")
	case !c.Bootstrapped:
		return nil // There is no availability to protect yet, and the cluster may not become ready until this machine is removed.
	case !c.Ready.True():
		return waitFor(ReasonAwaitingCluster, "the TalosCluster is not known to be ready%s", c.Ready.Suffix())
	case c.Disruption != "" && (!m.Ready.False() || !slices.Contains(p.Removals, m.Name)):
		return waitFor(ReasonAwaitingCluster, "another disruption is in progress: %s", c.Disruption).causedBy(reasons.WaitingForLock)
	case p.awaitsOddCount(m):
		return waitFor(ReasonAwaitingCluster, "the number of control planes is even. Finish the control plane change first%s",
			c.Transitioning.Suffix())
	}
	return nil
}

// awaitsOddCount reports whether the removal of a worker waits for a change of the control plane count. An unreachable worker is not
// drained, so it cannot delay that change.
func (p *planning) awaitsOddCount(m *Machine) bool {
	return m.Role == Worker && (!p.Cluster.Transitioning.False() || p.out.ControlPlanes%2 == 0) && (!m.isDeadWorker() || m.Reachable.True())
}

// checkRemovable checks the result of the provider's guards in the machine's Removable condition. A missing allow-delete annotation does
// not block, because the plan sets it next.
func checkRemovable(m *Machine) *wait {
	r := m.Removable
	switch {
	case r.True(), r.False() && r.Reason == reasons.NotAllowed:
		return nil
	case r.False() && (r.Reason == reasons.RolloutPaused || r.Reason == reasons.WaitingForWorkloads):
		return waitFor(ReasonAwaitingCluster, "%s", r.Message).causedBy(r.Reason)
	case r.False():
		return waitFor(ReasonRefused, "%s: %s", r.Reason, r.Message).causedBy(r.Reason)
	}
	return waitFor(ReasonAwaitingVerdict, "its TalosMachine does not report yet whether it can be removed")
}
