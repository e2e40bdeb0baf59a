package guard

import (
	"fmt"
	"strings"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/internal/decide/facts"
)

// NodeUnknown returns a message that explains why the Node of a machine is unknown, with the next step. Either the Kubernetes API is
// unreachable, or the Node cannot be attributed to this machine alone.
func NodeUnknown(m facts.Machine) string {
	return fmt.Sprintf("Cannot determine the Node of %s: %s. %s", m.Name, m.Node.Why(), nodeRemediation(m))
}

// nodeRemediation returns the next step for a machine whose Node is unknown.
func nodeRemediation(m facts.Machine) string {
	nextStep := "Bring the Kubernetes API of the workload cluster back online. Resumes automatically when the API is reachable"
	switch {
	case len(m.SameNodename) > 0:
		toRename := "one of them"
		if m.Deleting { // A machine that is being deleted receives no new configuration.
			toRename = strings.Join(m.SameNodename, " and ")
		}
		nextStep = fmt.Sprintf("The machines share Node %s, so the provider does not change it. Resumes automatically when only one "+
			"machine uses the Node. Give %s a different spec.forProvider.hostname", m.Nodename, toRename)
	case len(m.LeftoverNodes) > 0:
		nextStep = fmt.Sprintf("If the problem persists, check which Node is stale (%s). Resumes automatically when you delete the stale "+
			"Node: kubectl delete node <name>", strings.Join(m.LeftoverNodes, ", "))
	}
	return nextStep
}

// OutOfService returns the refusal of work that cannot continue without a machine that is out of service.
func OutOfService(m facts.Machine) *Refusal {
	return Refuse(reasons.NotRolledOut, "Remove its spec.forProvider.outOfService when it is repaired",
		"%s is out of service, and would not work again after this step", m.Name)
}
