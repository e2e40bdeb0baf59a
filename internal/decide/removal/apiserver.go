package removal

import (
	"slices"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/step"
)

// waitForAPIServer prevents the removal of the only control plane node that serves the Kubernetes API from starting. A replacement is a
// voter and Ready before its API server has started, and Talos would pass a virtual IP to it all the same. The wait precedes the record,
// so the lock is released between checks.
func (r removal) waitForAPIServer() step.Decision {
	isServing := r.Reachable && r.Live.Mode == facts.Configured && r.Machine.Role == facts.ControlPlane && r.Machine.ServingProblem == ""
	if !isServing || r.Machine.Record != nil || r.Cluster.Teardown {
		return nil
	}
	others := slices.DeleteFunc(r.Cluster.APIServers(), func(m facts.Machine) bool { return m.ID == r.Machine.ID || m.Deleting })
	if len(others) == 0 || slices.ContainsFunc(others, func(m facts.Machine) bool { return m.ServingProblem == "" }) {
		return nil
	}
	return r.Wait(reasons.WaitingForAPIServer, "%s is the only control plane that serves the Kubernetes API. %s does not: %s. "+
		"Resumes automatically when it does. If it stays unavailable, check the logs of its static pods. An even number of control planes "+
		"blocks rollouts, so repair it with talosctl, or approve another control plane",
		r.Machine.Name, others[0].Name, others[0].ServingProblem)
}
