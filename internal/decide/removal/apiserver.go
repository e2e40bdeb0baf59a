package removal

import (
	"slices"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/guard"
	"github.com/maesh/provider-ichor/internal/decide/step"
)

// waitForAPIServer prevents the removal of a control plane node from starting until another one can take over the Kubernetes API. The wait
// precedes the record, so the lock is released between checks.
func (r removal) waitForAPIServer() step.Decision {
	isControlPlane := r.Reachable && r.Live.Mode == facts.Configured && r.Machine.Role == facts.ControlPlane
	switch {
	case !isControlPlane || r.Machine.Record != nil || r.Cluster.Teardown:
		return nil
	case !r.Cluster.TargetOf(r.Machine).MayHoldVirtualIP || r.Machine.Endpoint == facts.NotAnnounced:
		return r.waitForSecondServer()
	}
	return step.First(r.waitForSecondServer, r.waitForSecondAnnouncer, r.waitForNextHolder)
}

func (r removal) remainingAPIServers() []facts.Machine {
	return slices.DeleteFunc(r.Cluster.APIServers(), func(m facts.Machine) bool { return m.ID == r.Machine.ID || m.Deleting })
}

// waitForSecondServer keeps the only machine that may serve.
func (r removal) waitForSecondServer() step.Decision {
	other, isMissing := guard.MissingAPIServer(r.Cluster, r.Machine)
	if !isMissing {
		return nil
	}
	return r.Wait(reasons.WaitingForAPIServer, "%s stays until another control plane serves the Kubernetes API. %s does not: %s. "+
		"Resumes automatically when it does. If it stays unavailable, check the logs of its static pods, and correct the spec. Or "+
		"approve another control plane",
		r.Machine.Name, other.Name, other.ServingProblem())
}

// waitForSecondAnnouncer keeps the only machine that announces the endpoint. Without the endpoint, the provider could neither finish the
// removal nor roll out a correction.
func (r removal) waitForSecondAnnouncer() step.Decision {
	switch {
	case slices.ContainsFunc(r.remainingAPIServers(), func(m facts.Machine) bool { return m.Endpoint == facts.Announced }):
		return nil
	case r.Machine.Endpoint == facts.UnknownAnnouncement:
		return r.Wait(reasons.WaitingForAPIServer, "Cannot read the configuration of %s, which may have the only virtual IP for the "+
			"cluster endpoint. Resumes automatically when the read succeeds", r.Machine.Name)
	}
	return r.Wait(reasons.WaitingForAPIServer, "%s is the only control plane that is known to announce the virtual IP of the cluster "+
		"endpoint. Add the patch for that address to another control plane. If the endpoint no longer needs the address, "+
		"remove it from the machine with talosctl", r.Machine.Name)
}

// waitForNextHolder keeps the holder of the endpoint while any candidate does not serve. Talos elects a holder without checking its API
// server. A machine that is being deleted is still a candidate.
func (r removal) waitForNextHolder() step.Decision {
	for _, m := range r.Cluster.APIServers() {
		if m.ID != r.Machine.ID && m.Endpoint != facts.NotAnnounced && m.ServingProblem() != "" {
			return r.Wait(reasons.WaitingForAPIServer, "Talos may pass the virtual IP from %s to %s, which does not serve the Kubernetes "+
				"API: %s. Resumes automatically when it does. Otherwise, check the logs of its static pods, and correct the spec. "+
				"If that fails, run talosctl service kubelet restart on each holder, until a remaining machine that serves has the address",
				r.Machine.Name, m.Name, m.ServingProblem())
		}
	}
	return nil
}
