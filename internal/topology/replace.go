package topology

import (
	"fmt"
	"slices"
	"time"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/schedule"
)

// startReplacement adds one VM to the first group with an outdated machine. Once that VM is ready, shrink removes the outdated machine.
func (f *Facts) startReplacement() {
	for i := range f.Groups {
		g := &f.Groups[i]
		if f.Replacing != "" || !slices.ContainsFunc(f.wanted(g), func(m *Member) bool { return m.Outdated }) {
			continue
		}

		if f.Replacing = f.replacementWait(g); f.Replacing != "" {
			return
		}

		if problem := f.addVM(g); problem != nil {
			f.reportf(g, problem.Reason, "a replacement needs one more VM, but %s", problem.Message)
		}

		return
	}
}

// replacementWait returns the reason why no replacement may start in a group, or an empty string.
func (f *Facts) replacementWait(g *Group) string {
	if i := slices.IndexFunc(f.Members, func(m *Member) bool { return m.Unwanted }); i >= 0 {
		return fmt.Sprintf("the next replacement starts when %s and its VM are deleted", f.Members[i].Name)
	}

	if waiting := unreadyCurrent(f.wanted(g)); len(waiting) > 0 {
		return "the next replacement starts when these machines are ready: " + joinTruncated(waiting) +
			". If a machine is permanently lost, add it to spec.removals"
	}

	opens, invalid := schedule.NextWindow(f.Spec.Rollout.Windows, f.Now)

	switch c := f.Cluster; {
	case f.Spec.Rollout.Paused != "":
		return fmt.Sprintf("the rollout is paused (%s). Remove spec.rollout.paused to continue", f.Spec.Rollout.Paused)
	case invalid != nil:
		return invalid.Error()
	case opens.After(f.Now):
		return "the next replacement starts in the maintenance window at " + opens.UTC().Format(time.RFC3339)
	case g.Role == v1alpha1.RoleControlPlane && (f.Endpoint.Waiting != "" || f.Endpoint.Problem != nil):
		return "the control plane is not replaced while its endpoint cannot be updated"
	case c.Paused:
		return "the TalosCluster is paused. Remove its annotation crossplane.io/paused to continue"
	case !c.Ready.True() || c.Deleting:
		return "the next replacement starts when the TalosCluster is ready"
	case c.Disruption != "" || f.hasPendingRemoval():
		return "the next replacement starts after the current disruption or removal"
	}

	return ""
}

// hasPendingRemoval reports whether a machine is being removed or waits for its removal, or a group has an extra machine.
func (f *Facts) hasPendingRemoval() bool {
	for i := range f.Groups {
		if g := &f.Groups[i]; len(f.wanted(g)) > f.desiredVMs(g) {
			return true
		}
	}

	return slices.ContainsFunc(f.Machines, func(m Machine) bool { return m.Deleting || f.isRemovalRequested(m.Name) })
}
