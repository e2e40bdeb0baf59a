package taloscluster

import (
	"fmt"
	"slices"
	"time"

	"github.com/crossplane/crossplane-runtime/v2/pkg/event"
	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/etcd"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/install"
	"github.com/maesh/provider-ichor/internal/decide/upgrade"
	"github.com/maesh/provider-ichor/internal/kube/clusterlock"
	"github.com/maesh/provider-ichor/internal/kube/conditions"
	"github.com/maesh/provider-ichor/internal/metrics"
)

// holderNameDelay is how long a lock must be held before the metric includes the name of the holder.
const holderNameDelay = 10 * time.Minute

// setObservation fills status.atProvider from a survey. It sets no survey timestamps or counters, so that the status is stable while the
// cluster is unchanged. Otherwise every poll would trigger the watchers of the object.
func setObservation(c *v1alpha1.TalosCluster, f facts.Cluster, h etcdHealth, approved int, lock *clusterlock.Info) {
	o := &c.Status.AtProvider
	o.BootstrappedBy = c.GetAnnotations()[v1alpha1.AnnotationBootstrapped]
	o.ControlPlanes = v1alpha1.ControlPlaneCounts{
		Declared:      c.Spec.ForProvider.ControlPlane.Count,
		Approved:      approved,
		Voters:        intstr.FromInt(h.voters),
		HealthyVoters: intstr.FromInt(h.healthy),
	}
	o.Etcd = v1alpha1.EtcdObservation{Leader: h.leader, Term: h.term, Members: h.members, UnconfirmedSince: h.unconfirmedSince}
	o.Versions = v1alpha1.ObservedVersions(upgrade.Observed(f.Machines, o.Versions.Kubernetes))
	o.Snapshot, _ = c.LastSnapshot() // The next snapshot replaces an unreadable record.
	o.Removal, o.OutOfService = nil, nil
	for i := range f.Machines {
		if m := &f.Machines[i]; m.OutOfService && m.Approved && !m.Deleting {
			o.OutOfService = append(o.OutOfService, m.Name)
		}
	}
	o.Disruption = nil
	if lock != nil {
		o.Disruption = &v1alpha1.DisruptionObservation{
			Holder: holderName(lock.Holder),
			For:    lock.Holder.Purpose,
		}
		if !lock.Since.IsZero() {
			since := metav1.NewTime(lock.Since).Rfc3339Copy()
			o.Disruption.Since = &since
		}
	}
}

// recordClusterMetrics exports the etcd and lock metrics.
func recordClusterMetrics(c *v1alpha1.TalosCluster, h etcdHealth, lock *clusterlock.Info, now time.Time) {
	absent := 0
	for _, m := range h.members {
		if !m.Learner && m.Healthy != "yes" && slices.Contains(c.Status.AtProvider.OutOfService, m.Machine) {
			absent++
		}
	}
	metrics.Voters(c.GetNamespace(), c.GetName(), h.voters, h.healthy, absent)
	metrics.EtcdUnreachable(c.GetNamespace(), c.GetName(), h.reason == reasons.EtcdUnknown)
	metrics.EtcdSplit(c.GetNamespace(), c.GetName(), h.reason == reasons.EtcdSplit)
	recordLockMetric(c, lock, now)
}

// recordLockMetric exports the lock holder, also during a teardown. In a rollout, thousands of machines hold the lock in succession, and
// each name would create a time series. The name is therefore included only for a long-held lock.
func recordLockMetric(c *v1alpha1.TalosCluster, lock *clusterlock.Info, now time.Time) {
	holder := ""
	if lock != nil {
		holder = lock.Holder.Kind
		if now.Sub(lock.Since) > holderNameDelay {
			holder = holderName(lock.Holder)
		}
	}
	metrics.LockHeld(c.GetNamespace(), c.GetName(), holder)
}

func holderName(h clusterlock.Holder) string { return h.Kind + "/" + h.Name }

// transitioningCondition returns the Transitioning condition, which is true if the number n of approved control planes is even.
func transitioningCondition(n int) xpv2.Condition {
	if n > 0 && n%2 == 0 {
		return conditions.New(
			v1alpha1.TypeTransitioning,
			corev1.ConditionTrue,
			reasons.EvenControlPlaneCount,
			fmt.Sprintf(
				"%d control planes are approved, which is an even number, so disruptive changes are blocked. %s",
				n,
				etcd.EvenCountAdvice(n),
			),
		)
	}
	return conditions.New(v1alpha1.TypeTransitioning, corev1.ConditionFalse, reasons.StableControlPlaneCount,
		fmt.Sprintf("Approved control planes: %d", n))
}

// etcdHealthyCondition returns the EtcdHealthy condition, which is true if every member is a started, healthy voter without alarms.
func etcdHealthyCondition(h etcdHealth) xpv2.Condition {
	status := corev1.ConditionFalse
	switch h.reason {
	case reasons.EtcdAllHealthy:
		status = corev1.ConditionTrue
	case reasons.EtcdUnknown:
		status = corev1.ConditionUnknown
	default: // All other reasons mean that etcd is unhealthy.
	}
	return conditions.New(v1alpha1.TypeEtcdHealthy, status, h.reason, h.message)
}

// readyCondition returns a true Ready condition if etcd has quorum and the Kubernetes API is reachable. A failed or joining machine does
// not make the cluster unready, because machines may need a CNI or other components that can only be installed in a ready cluster.
func readyCondition(f facts.Cluster, h etcdHealth) xpv2.Condition {
	no := func(r xpv2.ConditionReason, message string) xpv2.Condition {
		return conditions.New(xpv2.TypeReady, corev1.ConditionFalse, r, message)
	}
	switch {
	case h.reason == reasons.QuorumLost, h.reason == reasons.Bootstrapping, h.reason == reasons.EtcdSplit:
		return no(h.reason, h.message)
	case h.voters == unknownCount:
		return no(reasons.EtcdUnknown, h.message)
	case !etcd.HasQuorum(h.healthy, h.voters) && install.IsClusterStarting(f):
		return no(reasons.Bootstrapping, "etcd is starting")
	case !etcd.HasQuorum(h.healthy, h.voters):
		return no(
			reasons.AwaitingMembers,
			fmt.Sprintf("%d of %d etcd voters are healthy, and %d are required", h.healthy, h.voters, etcd.Majority(h.voters)),
		)
	case alarmMessage(f) != "":
		return no(reasons.EtcdAlarm, alarmMessage(f))
	case !isAPIReachable(f) && install.IsClusterStarting(f):
		return no(reasons.Bootstrapping, "etcd is up, and the Kubernetes API is starting")
	case !isAPIReachable(f):
		return no(reasons.APIUnavailable, "The Kubernetes API of the cluster is unreachable"+apiErrorDetail(f))
	case h.hasLongGap(f):
		return conditions.New(xpv2.TypeReady, corev1.ConditionUnknown, reasons.EtcdUnknown, "The etcd alarms cannot be read, so etcd may "+
			"reject writes")
	}
	return conditions.New(xpv2.TypeReady, corev1.ConditionTrue, xpv2.ReasonAvailable, "")
}

// isAPIReachable reports whether the Node of any machine could be looked up in the cluster's Kubernetes API.
func isAPIReachable(f facts.Cluster) bool {
	return slices.ContainsFunc(f.Machines, func(m facts.Machine) bool { return m.Node.IsKnown() })
}

// apiErrorDetail returns why the Kubernetes API is unreachable. The cause is the same for all machines.
func apiErrorDetail(f facts.Cluster) string {
	if len(f.Machines) == 0 {
		return ""
	}
	return ": " + f.Machines[0].Node.Why()
}

// setConditions sets conditions, and records an event for each condition whose reason has changed.
func (e *external) setConditions(c *v1alpha1.TalosCluster, all ...xpv2.Condition) {
	for _, cond := range all {
		if before := c.GetCondition(cond.Type); before.Reason != cond.Reason && cond.Message != "" {
			e.record.Event(c, event.Event{Type: eventType(cond), Reason: event.Reason(cond.Reason), Message: cond.Message})
		}
		c.SetConditions(conditions.Stamp(cond, c, e.clock.Now()))
	}
}

// eventType returns Warning for a condition that is not true, unless the condition reports progress. An unsaved PKI is also a warning.
func eventType(c xpv2.Condition) event.Type {
	if c.Reason == reasons.PKINotSaved {
		return event.TypeWarning
	}
	isNormal := reasons.ClassOf(c.Reason).IsProgress() || c.Reason == reasons.AwaitingControlPlanes
	if c.Status == corev1.ConditionTrue || c.Type == v1alpha1.TypeTransitioning || isNormal {
		return event.TypeNormal
	}
	return event.TypeWarning
}
