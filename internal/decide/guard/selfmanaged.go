package guard

import (
	"slices"
	"strings"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/internal/decide/facts"
)

// SelfManaged returns the refusal of an action that the provider cannot finish from inside the cluster.
func SelfManaged(cluster, action, nextStep string) *Refusal {
	return Refuse(reasons.SelfManaged, nextStep, "The provider runs in TalosCluster %s, so it could not finish %s", cluster, action)
}

// HandOverAdvice is the next step for an action that needs a separate management cluster.
const HandOverAdvice = "Move the cluster to another management cluster first"

// ProviderNode refuses to drain the last Node that can run the provider. Its evicted pod would stay pending, and nothing would uncordon
// the Node.
func ProviderNode(f facts.Cluster, t facts.MachineID) *Refusal {
	m, _ := f.Machine(t)
	live, _ := m.Live.Get()
	node, known := m.Node.Get()
	switch {
	case !f.SelfManaged, m.Untouched, live.Mode == facts.Maintenance:
		return nil
	case !known:
		return Refuse(reasons.LastProviderNode, nodeRemediation(m),
			"%s may be the only machine that can run the provider, and its Node state is unknown: %s", m.Name, m.Node.Why())
	case !node.Exists, !node.Ready && m.RemoveUnreachable && !m.Live.IsKnown(), hasSubstitute(f, t, node):
		return nil
	}
	return Refuse(reasons.LastProviderNode, "Add a worker without taints, or uncordon or repair a Node",
		"The provider runs in this cluster, and no other Node is ready to take its pod from %s", m.Name)
}

// SkipsDrain reports whether a machine or its kubelet restarts without a drain, because the provider must start on its Node again.
// The cordon of a user would prevent that. An unknown Node does not prove that the drain is impossible.
func SkipsDrain(f facts.Cluster, t facts.MachineID) bool {
	m, _ := f.Machine(t)
	node, _ := m.Node.Get()
	return f.Rollout.AcceptDowntime && (!node.Cordoned || node.OwnCordon) && ProviderNode(f, t) != nil &&
		!slices.ContainsFunc(f.Machines, func(other facts.Machine) bool { return !other.Node.IsKnown() })
}

// providerRestart is ProviderNode for a machine that returns.
func providerRestart(f facts.Cluster, t facts.MachineID) *Refusal {
	if SkipsDrain(f, t) {
		return nil
	}
	r := ProviderNode(f, t)
	if m, _ := f.Machine(t); r != nil && m.Node.IsKnown() && !f.Rollout.AcceptDowntime {
		r.NextStep += ". To continue without a drain, set spec.forProvider.rollout.acceptDowntime of the TalosCluster to true"
	}
	return r
}

// hasSubstitute reports whether another Node accepts every pod that the given Node accepts. The tolerations of Crossplane, the provider
// and the function are not known, so the other Node must have no further taint. Kubernetes sets its own taints after pods have started.
func hasSubstitute(f facts.Cluster, t facts.MachineID, of facts.Node) bool {
	repels := func(taint string) bool {
		return strings.HasPrefix(taint, "node.kubernetes.io/") || !slices.Contains(of.Taints, taint)
	}
	for i := range f.Machines {
		m := &f.Machines[i]
		node, _ := m.Node.Get()
		if m.ID != t && m.TakesPods() && !slices.ContainsFunc(node.Taints, repels) {
			return true
		}
	}
	return false
}
