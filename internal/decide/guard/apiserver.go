package guard

import (
	"slices"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/internal/decide/facts"
)

// MissingAPIServer returns a control plane that should serve the Kubernetes API, if m is the only one that may serve it. A new control
// plane is a voter and Ready before its API server has started.
func MissingAPIServer(f facts.Cluster, m facts.Machine) (facts.Machine, bool) {
	if problem, _ := m.Serving.Get(); m.Role != facts.ControlPlane || problem != "" || m.Serving.WasNotQueried() {
		return facts.Machine{}, false
	}
	others := slices.DeleteFunc(f.APIServers(), func(o facts.Machine) bool { return o.ID == m.ID || o.Deleting })
	if len(others) == 0 || slices.ContainsFunc(others, func(o facts.Machine) bool { return o.ServingProblem() == "" }) {
		return facts.Machine{}, false
	}
	return others[0], true
}

// lastAPIServer refuses to disrupt the only API server that works. If the Node of the target is unknown, the Kubernetes API is already
// down, and a change may be the repair.
func lastAPIServer(f facts.Cluster, t facts.MachineID) *Refusal {
	m, _ := f.Machine(t)
	other, isMissing := MissingAPIServer(f, m)
	if !isMissing || !m.Node.IsKnown() {
		return nil
	}
	return Refuse(reasons.WaitingForAPIServer, "Resumes automatically when another API server is ready. Check the logs of its static pods",
		"%s is the only control plane that serves the Kubernetes API. %s does not: %s", m.Name, other.Name, other.ServingProblem())
}
