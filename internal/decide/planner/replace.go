package planner

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// replaceOutdated adds one VM to the first group with an outdated machine. Once that VM is ready, scaleDown removes the outdated machine.
// An outdated control plane could not leave etcd while another one is out of service, so the workers then go first.
func (p *planning) replaceOutdated() {
	skipped := ""
	for _, g := range p.usableGroups() {
		if p.out.Replacing != "" || !slices.ContainsFunc(p.wanted(g), func(m *Instance) bool { return m.Outdated }) {
			continue
		}
		if i := slices.IndexFunc(p.wanted(g), (*Instance).isOutOfService); i >= 0 && g.Role == ControlPlane {
			skipped = fmt.Sprintf("the control plane is not replaced while %s is out of service", p.wanted(g)[i].Name)
			continue
		}
		if p.out.Replacing = p.replacementWait(g); p.out.Replacing != "" {
			return
		}
		if problem := p.addVM(g); problem != nil {
			p.reportf(g, problem.Reason, "a replacement needs one more VM, but %s", problem.Message)
		}
		return
	}
	p.out.Replacing = cmp.Or(p.out.Replacing, skipped)
}

// assignPredecessors compares each new machine of a group with an outdated one, so that a template that breaks an agent replaces nothing.
func (p *planning) assignPredecessors(g *Group) {
	all := p.wanted(g)
	old := slices.IndexFunc(all, func(m *Instance) bool { return m.Outdated && m.isReady() })
	for _, m := range all {
		if old >= 0 && !m.wasReady() {
			m.Predecessor = all[old].Name
		}
	}
}

// replacementWait returns the reason why no replacement may start in a group, or an empty string.
func (p *planning) replacementWait(g *Group) string {
	if i := slices.IndexFunc(p.out.Instances, p.delaysReplacement); i >= 0 {
		return fmt.Sprintf("the next replacement starts when %s and its VM are deleted", p.out.Instances[i].Name)
	}
	if waiting := unreadyCurrent(p.wanted(g)); len(waiting) > 0 {
		return "the next replacement starts when these machines are ready: " + JoinTruncated(waiting) +
			". If a machine is permanently lost, add it to spec.removals"
	}
	switch c := p.Cluster; {
	case p.Paused != "":
		return fmt.Sprintf("the rollout is paused (%s). Remove spec.rollout.paused to continue", p.Paused)
	case p.WindowErr != "":
		return p.WindowErr
	case p.Opens.After(p.Now):
		return "the next replacement starts in the maintenance window at " + p.Opens.UTC().Format(time.RFC3339)
	case g.Role == ControlPlane && p.IsEndpointStuck:
		return "the control plane is not replaced while its endpoint cannot be updated"
	case c.Paused:
		return "the TalosCluster is paused. Remove its annotation crossplane.io/paused to continue"
	case !c.Ready.True() || c.Deleting:
		return "the next replacement starts when the TalosCluster is ready"
	case c.Disruption != "" || p.hasPendingRemoval():
		return "the next replacement starts after the current disruption or removal"
	}
	return ""
}

// hasPendingRemoval reports whether a machine is being removed or waits for its removal, or a group has an extra machine.
func (p *planning) hasPendingRemoval() bool {
	for i := range p.Groups {
		if g := &p.Groups[i]; len(p.wanted(g)) > p.desiredVMs(g) {
			return true
		}
	}
	return slices.ContainsFunc(p.Machines, func(m Machine) bool { return (m.Deleting || p.isRequested[m.Name]) && !m.awaitsWipe() })
}

// deletionTime is how long the deletion of a VM delays the next replacement.
const deletionTime = 5 * time.Minute

// delaysReplacement reports whether a machine or its VM is being removed. A VM that is stuck in its deletion only counts toward the limit
// of its class. The successor of a VM that did not start is placed while that VM is still known, so that it avoids the same domain.
func (p *planning) delaysReplacement(m *Instance) bool {
	if m.Machine.awaitsWipe() || (m.Machine == nil && m.FailureDomain != "" && !m.wasReady() && p.hasFailedWithDomain(m)) {
		return false
	}
	return m.Unwanted && (m.Machine != nil || m.VM.Deleted.IsZero() || p.Now.Sub(m.VM.Deleted) < deletionTime)
}
