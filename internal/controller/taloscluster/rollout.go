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
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/compat"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	decide "github.com/maesh/provider-ichor/internal/decide/rollout"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/kube/clusterlock"
	"github.com/maesh/provider-ichor/internal/metrics"
)

// A rollout is how far a declaration has reached the machines of its cluster.
type rollout struct {
	total, updated int
	// away is how many workers are behind and not there. They follow when they are back.
	away int
	// newer says how the declaration gets to versions that run and are newer, or is empty.
	newer string
	// deferred is true if a machine runs an older Talos version than the spec, and its upgrade is deferred.
	deferred bool
	// changing are machines that hold the lock, and failed those that went back to their earlier configuration.
	changing, failed []string
	// failure says with what the first of those did not work.
	failure string
	// stopped explains that a removed machine failed with the pending change, or is empty.
	stopped string
	// waits says why nothing begins, or is empty.
	waits string
	// took is how long the last machines had their turn, the last one first.
	took []string
	// busy is true while machines are on their way to what is declared.
	busy bool
	// isNew is true while the cluster has no approved machine.
	isNew bool
}

// rolloutOf what a cluster declares now. The facts may be from before that, when all machines ran what was declared then. Another version
// of Kubernetes reaches machines in two parts: kubelets follow when all API servers run it.
func rolloutOf(f facts.Cluster, c *v1alpha1.TalosCluster, lock *clusterlock.Info) rollout {
	r, old, kubernetes := rollout{waits: waits(f.Pace), took: lastTurns(f), newer: newer(f, c)}, false, c.Spec.ForProvider.Versions.Kubernetes
	r.isNew = !slices.ContainsFunc(f.Machines, func(m facts.Machine) bool { return m.Approved })
	for _, m := range f.Machines {
		if !runsWhatIsDeclared(m) {
			continue
		}
		node, _ := m.Node.Get()
		behind := compat.Newer(kubernetes, node.KubeletVersion)
		old = old || behind
		r.waits, r.stopped = cmp.Or(r.waits, m.Config.Unmet), cmp.Or(r.stopped, m.Config.Stopped)
		r.count(m, behind, c.GetGeneration(), lock)
	}
	if held := decide.HoldsKubelets(f, kubernetes); old && held != "" && r.waits == "" && len(r.changing) == 0 {
		r.waits = fmt.Sprintf("Kubelets get Kubernetes %s when all API servers run it. %s", kubernetes, held)
	}
	return r
}

// count a machine that is to run the declaration of this generation, and whose kubelet may be behind.
func (r *rollout) count(m facts.Machine, behind bool, generation int64, lock *clusterlock.Info) {
	r.total++
	node, _ := m.Node.Get()
	up := node.Ready || node.ReportsNotReady
	late := m.Config.Compared != 0 && m.Config.Compared != generation && up // It is about to find out.
	r.busy = r.busy || late || ((m.Config.Pending || behind) && !m.Config.Reverted)
	switch {
	case m.Config.Reverted:
		r.failure = cmp.Or(r.failure, fmt.Sprintf("%s did not work with %s", m.Name, m.Config.With))
		r.failed = append(r.failed, m.Name)
	case lock.Of(clusterlock.Holder{Kind: v1alpha1.TalosMachineKind, UID: types.UID(m.ID)}) != nil:
		r.changing = append(r.changing, m.Name)
	case isUpdated(m, generation) && !behind:
		r.updated++
	case m.Role == facts.Worker && !up && (m.Node.IsKnown() || m.Config.Away): // An unknown Node does not show that a worker is down.
		r.away++
	}
}

// isUpdated reports whether a machine runs the spec of this generation. A machine does not count before its install has finished.
func isUpdated(m facts.Machine, generation int64) bool {
	return !m.Config.Pending && m.Config.Compared == generation && m.Install.Phase == ""
}

// newer says what to declare if machines run newer versions: somebody has upgraded them by hand, and that is not turned back.
func newer(f facts.Cluster, c *v1alpha1.TalosCluster) string {
	if other := func(m facts.Machine) bool { return !runsWhatIsDeclared(m) }; slices.ContainsFunc(f.Machines, other) {
		f.Machines = slices.DeleteFunc(slices.Clone(f.Machines), other)
	}
	declared, runs := c.Spec.ForProvider.Versions, versionsOf(f)
	var lines []string
	for _, v := range []struct {
		of, declared string
		run          []string
	}{{"talos", declared.Talos, runs.Talos}, {"kubernetes", declared.Kubernetes, runs.Kubernetes}} {
		newest := v.declared
		for _, version := range v.run {
			if compat.Newer(version, newest) {
				newest = version
			}
		}
		if newest != v.declared {
			lines = append(lines, v.of+": "+newest)
		}
	}
	if len(lines) == 0 {
		return ""
	}
	return "Newer versions run than are declared, and are not turned back. Write " + strings.Join(lines, " and ") + " under versions"
}

// lastTurns are the three machines that were changed last, with how long that took.
func lastTurns(f facts.Cluster) []string {
	const most = 3
	var changed []*facts.Machine // There are thousands, and each is large.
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

// shownVersion is a declared version, after those that run instead of it.
func shownVersion(runs []string, declared string) string {
	others := slices.DeleteFunc(slices.Clone(runs), func(v string) bool { return v == declared })
	if len(others) == 0 && len(runs) > 0 {
		return declared
	}
	return strings.TrimSpace(strings.Join(others, ", ") + " -> " + declared)
}

// runsWhatIsDeclared reports whether a machine is to run what is declared. One that goes, or is left as it is, is not.
func runsWhatIsDeclared(m facts.Machine) bool {
	return m.Approved && !m.Removed && !m.Deleting && !m.Config.Frozen
}

// kubelets is the newest version of Kubernetes that kubelets may run: that of the oldest API server. It is empty as long as one of them is
// not known.
func kubelets(f facts.Cluster) string {
	var all []string
	for _, m := range f.APIServers() {
		if m.Config.APIServer == "" {
			return ""
		}
		all = append(all, m.Config.APIServer)
	}
	return compat.Oldest(all)
}

// waits says why nothing begins, or is empty.
func waits(p facts.Pace) string {
	switch {
	case p.Paused != "":
		return "Paused: " + p.Paused
	case p.Closed != "":
		return "Outside of the windows. " + p.Closed
	case p.Unmet != "":
		return "A check does not hold: " + p.Unmet
	}
	return ""
}

// observation of the rollout. The time is that of the first look at which a machine was not updated.
func (r rollout) observation(c *v1alpha1.TalosCluster, now time.Time) *v1alpha1.RolloutObservation {
	before, declared, runs := c.Status.AtProvider.Rollout, c.Spec.ForProvider.Versions, c.Status.AtProvider.Versions
	o := &v1alpha1.RolloutObservation{
		Machines: r.total, Updated: r.updated, Progress: fmt.Sprintf("%d/%d", r.updated, r.total), Changing: r.changing, Failed: r.failed,
		Took: r.took, Talos: shownVersion(runs.Talos, declared.Talos), Kubernetes: shownVersion(runs.Kubernetes, declared.Kubernetes),
	}
	switch {
	case r.updated == r.total:
	case before != nil && before.Since != nil:
		o.Since = before.Since
	default:
		since := metav1.NewTime(now).Rfc3339Copy()
		o.Since = &since
	}
	return o
}

// measure the rollout as it was observed.
func (r rollout) measure(c *v1alpha1.TalosCluster) {
	since := ptr.Deref(c.Status.AtProvider.Rollout.Since, metav1.Time{})
	metrics.Rollout(c.GetNamespace(), c.GetName(), r.updated, r.total-r.updated-len(r.failed), len(r.failed), since.Time)
}

func (r rollout) condition() xpv2.Condition {
	progress := fmt.Sprintf("%d of %d machines run what is declared", r.updated, r.total)
	switch {
	case len(r.failed) > 0:
		others := ""
		if len(r.failed) > 1 {
			others = ". These went back, too: " + step.Some(r.failed[1:])
		}
		return condition(v1alpha1.TypeRolledOut, corev1.ConditionFalse, reasons.Reverted, fmt.Sprintf("%s. %s, and no other machine is "+
			"given it. See the condition ConfigApplied of that TalosMachine%s", progress, r.failure, others))
	case r.stopped != "":
		return condition(v1alpha1.TypeRolledOut, corev1.ConditionFalse, reasons.RolloutStopped, progress+". "+r.stopped)
	case r.isNew:
		progress = "No machine is approved yet"
	case r.updated == r.total && r.newer != "":
		return condition(v1alpha1.TypeRolledOut, corev1.ConditionFalse, reasons.VersionDiffers, r.newer)
	case r.updated == r.total && r.deferred:
		return condition(v1alpha1.TypeRolledOut, corev1.ConditionFalse, reasons.VersionDiffers,
			"The Talos upgrade is deferred. The ConfigApplied condition of each affected TalosMachine has the next step")
	case r.updated == r.total:
		return condition(v1alpha1.TypeRolledOut, corev1.ConditionTrue, reasons.AllUpdated, progress)
	case r.waits != "":
		progress += ". " + r.waits
	case len(r.changing) > 0:
		progress += ". Being changed: " + strings.Join(r.changing, ", ")
	}
	return condition(v1alpha1.TypeRolledOut, corev1.ConditionFalse, reasons.RollingOut, progress)
}
