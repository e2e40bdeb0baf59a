package rollout

import (
	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/step"
)

// checkRemovedFailures blocks a change on all machines after a machine that may have failed with that change was removed.
func (r *candidate) checkRemovedFailures() step.Decision {
	for _, f := range r.Cluster.FailedChanges {
		// A failed configuration also stops upgrades, because the cluster records only one failure.
		if r.repeats(f.Change, f.Talos) || (f.Talos == "" && r.change.ID != "") {
			return r.Wait(reasons.RolloutStopped, "The rollout is stopped: %s was removed or taken out of service before it became "+
				"healthy with %s. Correct the spec. To continue, set the annotation ichor.maesh.dev/retry of TalosCluster %s to a new value",
				f.Machine, f.Description, r.Cluster.Name)
		}
	}
	return nil
}

// repeats reports whether the change of the candidate may be a change that has failed on another machine. The ID alone is not enough,
// because extensions and variables make it differ between machines. Any configuration change may still contain a failed one.
func (r *candidate) repeats(id, talos string) bool {
	return r.change.ID != "" && (r.change.ID == id || r.change.Talos == talos)
}

// checkFailures blocks the rollout if another machine was unhealthy with the change, or if the outcome of its last change is unknown.
func (r *candidate) checkFailures() step.Decision {
	for i := range r.Cluster.Machines { // Avoid copies: there can be thousands of large entries.
		o := &r.Cluster.Machines[i]
		if c := &o.Config; o.ID == r.Machine.ID || !isMember(o) || (c.Failed == "" && !c.Reverted && !c.Unverified) {
			continue
		}
		if d := r.checkFailure(o); d != nil {
			return d
		}
	}
	return nil
}

// checkFailure returns a wait if machine o stops the rollout. A machine that is paused or unavailable is not compared with the spec again,
// so its status cannot show a correction.
func (r *candidate) checkFailure(o *facts.Machine) step.Decision {
	c := &o.Config
	isCompared := !c.Frozen && r.isAvailable(o)
	const failed = "%s was unhealthy with %s, so the change is not applied to any other machine. Check the ConfigApplied condition of " +
		"TalosMachine %[1]s, and correct the spec"
	switch {
	case (r.change.ID != "" && c.Failed == r.change.ID) || (c.Reverted && isCompared):
		return r.Wait(reasons.WaitingForTurn, failed, o.Name, c.Description)
	case c.Failed != "" && (c.Unknown || (c.Pending && !isCompared)) && r.repeats(c.Failed, c.Talos):
		return r.Wait(reasons.WaitingForTurn, failed+". If the spec is already corrected, set the annotation ichor.maesh.dev/retry of that "+
			"TalosMachine to a new value", o.Name, c.Description)
	case c.Unverified && c.Frozen:
		return r.Wait(reasons.WaitingForTurn, "%s received %s and is paused or observe-only, so the outcome is unknown and no other "+
			"machine is changed. Allow updates to it", o.Name, c.Description)
	case c.Unverified && !isCompared:
		return r.Wait(reasons.WaitingForTurn, "%s received %s and is unreachable, so the change is not applied to any other machine. "+
			"Check the ConfigApplied condition of TalosMachine %[1]s, and bring the machine back online", o.Name, c.Description)
	}
	return nil
}
