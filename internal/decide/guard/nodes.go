package guard

import (
	"fmt"
	"strings"

	"github.com/maesh/provider-ichor/internal/decide/facts"
)

// NodeUnknown says why the Node of a machine is not known, and what a person can do about that. Kubernetes may not answer;
// or it does, and has a Node that nobody may touch for this machine alone.
func NodeUnknown(m facts.Machine) string {
	return fmt.Sprintf("The Node of %s is not known: %s. %s", m.Name, m.Node.Why(), nodeRemediation(m))
}

// nodeRemediation returns the next step for a machine whose Node is unknown.
func nodeRemediation(m facts.Machine) string {
	wayOut := "Bring the Kubernetes API of the cluster back. This goes on by itself then"
	switch {
	case len(m.SameNodename) > 0:
		one := "one of them"
		if m.Deleting { // It is not given another configuration any more.
			one = strings.Join(m.SameNodename, " and ")
		}
		wayOut = fmt.Sprintf("They share Node %s, so nothing is done to it. This goes on by itself when only one machine uses it. "+
			"Give %s another spec.forProvider.hostname", m.Nodename, one)
	case len(m.LeftoverNodes) > 0:
		wayOut = fmt.Sprintf("If it stays like that, see which Node is left over (%s). This goes on by itself when you delete it: "+
			"kubectl delete node <name>", strings.Join(m.LeftoverNodes, ", "))
	}
	return wayOut
}
