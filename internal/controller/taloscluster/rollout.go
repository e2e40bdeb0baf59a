package taloscluster

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/gate"
	"github.com/maesh/provider-ichor/internal/decide/rollout"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/decide/upgrade"
	"github.com/maesh/provider-ichor/internal/kube/clusterlock"
	"github.com/maesh/provider-ichor/internal/kube/conditions"
	"github.com/maesh/provider-ichor/internal/metrics"
	"github.com/maesh/provider-ichor/internal/versions"
)

// rolloutStatus holds the inputs of the RolledOut condition and of status.atProvider.rollout.
type rolloutStatus struct {
	rollout.Progress

	path      pathStatus
	promotion promotionStatus
	// newer explains how to update the spec after a manual upgrade, and unsupported why that is impossible. Both may be empty.
	newer, unsupported string
	// noPath is why the machines are kept behind the spec although no path is in progress, or nil.
	noPath error
	// awaitsManifests is true if the bootstrap manifests still have to be applied.
	awaitsManifests bool
	// took lists the durations of the latest changes, the most recent first.
	took []string
	// isNew is true while the cluster has no approved machine.
	isNew bool
}

func rolloutOf(f facts.Cluster, c *v1alpha1.TalosCluster, lock *clusterlock.Info) rolloutStatus {
	return rolloutStatus{
		Progress: progressOf(f, c, lock), took: recentChanges(f), newer: upgrade.ClusterNotice(f, versions.Target(c)),
		unsupported:     upgrade.UnsupportedNotice(versions.Running(c)),
		noPath:          checkPathExists(c),
		awaitsManifests: nextManifests(c, f) == upgrade.ApplyManifests && allowsUpdates(c),
		isNew:           !slices.ContainsFunc(f.Machines, func(m facts.Machine) bool { return m.Approved }),
	}
}

func progressOf(f facts.Cluster, c *v1alpha1.TalosCluster, lock *clusterlock.Info) rollout.Progress {
	var holders []facts.MachineID
	if lock != nil {
		for _, held := range append([]clusterlock.Info{*lock}, lock.Others...) {
			holders = append(holders, facts.MachineID(held.Holder.UID))
		}
	}
	p := rollout.ProgressOf(f, c.GetGeneration(), versions.Step(c).Kubernetes, holders...)
	if _, hold := gate.Closed(f, facts.Machine{}, gate.Send); hold != "" { // A hold is reported even if no change is pending.
		p.Stopped = hold
	}
	return p
}

// recentChanges lists the three most recently changed machines, with the duration of each change.
func recentChanges(f facts.Cluster) []string {
	const most = 3
	var changed []*facts.Machine // Use pointers, because there can be thousands of large structs.
	for i := range f.Machines {
		if m := &f.Machines[i]; !m.Config.Changed.IsZero() {
			changed = append(changed, m)
		}
	}
	slices.SortFunc(changed, func(a, b *facts.Machine) int {
		return cmp.Or(b.Config.Changed.Compare(a.Config.Changed), cmp.Compare(a.Name, b.Name))
	})
	var all []string
	for _, m := range changed[:min(most, len(changed))] {
		all = append(all, fmt.Sprintf("%s: %s", m.Name, m.Config.Took))
	}
	return all
}

// formatVersions returns the desired version, preceded by any other versions that are running, as in "v1, v2 -> v3".
func formatVersions(runs []string, desired string) string {
	others := slices.DeleteFunc(slices.Clone(runs), func(v string) bool { return v == desired })
	if len(others) == 0 && len(runs) > 0 {
		return desired
	}
	return strings.TrimSpace(strings.Join(others, ", ") + " -> " + desired)
}

// observation returns the rollout status. Since is when an outdated machine was first observed.
func (r rolloutStatus) observation(c *v1alpha1.TalosCluster, now time.Time) *v1alpha1.RolloutObservation {
	before, desired, runs := c.Status.AtProvider.Rollout, c.DesiredVersions(), c.Status.AtProvider.Versions
	o := &v1alpha1.RolloutObservation{
		Machines: r.Total, Updated: r.Updated, Progress: fmt.Sprintf("%d/%d", r.Updated, r.Total), Changing: r.Changing, Failed: r.Failed,
		Took: r.took, Talos: formatVersions(runs.Talos, desired.Talos), Kubernetes: formatVersions(runs.Kubernetes, desired.Kubernetes),
		Path: r.path.Describe(), Step: r.path.Current,
	}
	switch {
	case r.Updated == r.Total && !r.path.Exists():
	case before != nil && before.Since != nil:
		o.Since = before.Since
	default:
		since := metav1.NewTime(now).Rfc3339Copy()
		o.Since = &since
	}
	return o
}

// recordMetrics exports the observed rollout progress.
func (r rolloutStatus) recordMetrics(c *v1alpha1.TalosCluster) {
	since := ptr.Deref(c.Status.AtProvider.Rollout.Since, metav1.Time{})
	metrics.Rollout(c.GetNamespace(), c.GetName(), r.Updated, r.Total-r.Updated-len(r.Failed), len(r.Failed), since.Time)
}

func (r rolloutStatus) condition() xpv2.Condition {
	progress := r.path.position() + fmt.Sprintf("%d of %d machines are up to date", r.Updated, r.Total)
	switch {
	case len(r.Failed) > 0:
		others := ""
		if len(r.Failed) > 1 {
			others = ". These machines were also reverted: " + step.Summarize(r.Failed[1:])
		}
		return conditions.New(v1alpha1.TypeRolledOut, corev1.ConditionFalse, reasons.Reverted, fmt.Sprintf("%s. %s, so the change is "+
			"not applied to other machines. See the ConfigApplied condition of that TalosMachine%s", progress, r.Failure, others))
	case r.Stopped != "":
		return conditions.New(v1alpha1.TypeRolledOut, corev1.ConditionFalse, reasons.RolloutStopped, progress+". "+r.Stopped)
	case r.unsupported != "":
		return conditions.New(v1alpha1.TypeRolledOut, corev1.ConditionFalse, reasons.UnsupportedVersion, r.unsupported+". "+progress)
	case r.path.checks.Problem != "":
		return conditions.New(v1alpha1.TypeRolledOut, corev1.ConditionFalse, reasons.PathBlocked, progress+". "+r.path.checks.Problem)
	case r.isNew:
		progress = "No machine is approved yet"
	case r.Updated == r.Total:
		return r.updatedCondition(progress)
	case r.Waits != "":
		progress += ". " + r.Waits
	case len(r.Changing) > 0:
		progress += ". Updating: " + strings.Join(r.Changing, ", ")
	}
	return conditions.New(v1alpha1.TypeRolledOut, corev1.ConditionFalse, reasons.RollingOut, progress)
}

// updatedCondition returns the condition of a cluster whose machines all run the current step.
func (r rolloutStatus) updatedCondition(progress string) xpv2.Condition {
	switch {
	case r.newer != "":
		return conditions.New(v1alpha1.TypeRolledOut, corev1.ConditionFalse, reasons.VersionDiffers, r.newer)
	case r.noPath != nil:
		return conditions.New(v1alpha1.TypeRolledOut, corev1.ConditionFalse, reasons.PathBlocked,
			"No upgrade path leads to the versions in the spec: "+r.noPath.Error())
	case r.awaitsManifests:
		return conditions.New(v1alpha1.TypeRolledOut, corev1.ConditionFalse, reasons.UpdatingManifests,
			progress+", but CoreDNS and kube-proxy are not. The condition ManifestsApplied has the details")
	case !r.path.Exists() && r.promotion.reason != "":
		return conditions.New(v1alpha1.TypeRolledOut, corev1.ConditionFalse, xpv2.ConditionReason(r.promotion.reason), r.promotion.message)
	case !r.path.Exists():
		return conditions.New(v1alpha1.TypeRolledOut, corev1.ConditionTrue, reasons.AllUpdated, progress)
	case r.path.checks.Pending != "":
		progress += ". " + r.path.checks.Pending + " is checking its patches and pulling the images for the remaining steps"
	case r.Waits != "":
		progress += ". " + r.Waits
	}
	return conditions.New(v1alpha1.TypeRolledOut, corev1.ConditionFalse, reasons.RollingOut, progress)
}
