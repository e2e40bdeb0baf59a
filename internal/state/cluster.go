package state

import (
	"cmp"
	"slices"
	"time"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// A Cluster holds the objects that determine a state.
type Cluster struct {
	*v1alpha1.TalosCluster
	Machines   []*v1alpha1.TalosMachine
	Operations []*v1alpha1.TalosOperation
}

// Summarize returns the state of the cluster. It continues the summary in the status.
func (c Cluster) Summarize(now time.Time) v1alpha1.Summary {
	return Summarize(c.findings(now), c.Status.Summary, now)
}

// HealthySince returns the start of the soak time for the state in the status. Routine work does not restart it.
func (c Cluster) HealthySince(now time.Time) *metav1.Time {
	switch is := c.Status.AtProvider.Promotion; {
	case is.Release == "", c.Status.State == v1alpha1.StateBlocked, c.Status.State == v1alpha1.StateDegraded:
		return nil
	case is.HealthySince == nil && c.Status.State == v1alpha1.StateHealthy:
		return new(metav1.NewTime(now).Rfc3339Copy())
	default:
		return is.HealthySince
	}
}

// findings returns the findings of the cluster, its operations and its machines, in a stable order.
func (c Cluster) findings(now time.Time) []Finding {
	var others []Finding
	for _, o := range c.Operations {
		if _, isAutomatic := o.GetLabels()[v1alpha1.LabelAutomatic]; !isAutomatic { // BackedUp reports those.
			others = append(others, OfOperation(o))
		}
	}
	operated, planes := Operated(c.Operations), controlPlanes{}
	hasCNI := slices.ContainsFunc(c.Machines, func(m *v1alpha1.TalosMachine) bool {
		return m.GetCondition(xpv2.TypeReady).Status == corev1.ConditionTrue && len(m.Status.AtProvider.Addresses) > 0 // It has a Node.
	})
	for _, m := range c.Machines {
		f := OfMachine(m, operated[m.GetName()], now)
		switch {
		case f.Reason != reasons.WaitingForCNI:
		case hasCNI: // The CNI is starting on this Node, or has failed there.
			f = f.because(string(xpv2.ReasonUnavailable))
			f.Patience = startPatience
		case c.UnfinishedAddon() != "": // The add-on may be the CNI, and has its own finding.
			f.Class = reasons.Queued
		}
		if m.IsApprovedControlPlane(c.GetName()) {
			planes[m.GetName()] = f
		}
		if !f.IsSettled() {
			others = append(others, f)
		}
	}
	slices.SortFunc(others, func(a, b Finding) int { return cmp.Compare(a.Object, b.Object) })
	own, isDownAsPlanned := c.ownFindings(planes, now)
	own = slices.DeleteFunc(own, func(f Finding) bool { // The machine has the details.
		return f.IsChange && slices.ContainsFunc(others, func(o Finding) bool { return o.Class >= reasons.Blocked && o.IsChange })
	})
	for i := range others {
		if isDownAsPlanned && others[i].Class == reasons.Unstable { // No Node can be ready without the API.
			others[i].Class = reasons.Queued
		}
	}
	return append(own, others...)
}

// ownFindings returns the findings of the TalosCluster, and whether requested work has stopped its API.
func (c Cluster) ownFindings(planes controlPlanes, now time.Time) (all []Finding, isDownAsPlanned bool) {
	r := newReporter(v1alpha1.TalosClusterKind, c.GetName(), &c.Status.ConditionedStatus)
	stale, synced := r.unreconciled(c.GetGeneration()), r.unlessTrue(xpv2.TypeSynced)
	switch removal := r.of(v1alpha1.TypeRemoval); {
	case stale.Class == reasons.Paused:
		return []Finding{stale}, false
	case c.GetDeletionTimestamp() != nil && removal.Reason != "":
		removal.Activity = "Tearing down the cluster"
		return []Finding{removal}, c.TearingDown()
	case c.GetDeletionTimestamp() != nil:
		stale = NotReconciled(r.object)
	}
	etcd, ready := r.unlessTrue(v1alpha1.TypeEtcdHealthy), r.unlessTrue(xpv2.TypeReady)
	if etcd.Reason == ready.Reason || (ready.Reason == reasons.AwaitingMembers && !etcd.IsSettled()) {
		ready = Finding{}
	}
	for _, f := range []*Finding{&etcd, &ready} {
		if f.Activity = "Starting the cluster"; planes.explain(f.Reason, c.Status.AtProvider.Etcd.Members) {
			isDownAsPlanned, *f = isDownAsPlanned || f.Reason != reasons.EtcdDegraded, Finding{}
		}
	}
	rollout := r.unlessTrue(v1alpha1.TypeRolledOut)
	rollout.Activity, rollout.IsChange = "Updating CoreDNS and kube-proxy", rollout.Class == reasons.Blocked
	all = []Finding{
		stale, etcd, ready, synced, rollout, r.unless(v1alpha1.TypeTransitioning, corev1.ConditionFalse),
		r.unlessTrue(v1alpha1.TypeManifestsApplied), r.unlessTrue(v1alpha1.TypeCredentialsPublished), r.unlessTrue(v1alpha1.TypeAccessGranted),
		c.addonFinding(r, now),
	}
	if backup := r.of(v1alpha1.TypeBackedUp); backup.Class == reasons.Failed { // Backups are optional, but must not stop.
		all = append(all, backup)
	}
	return all, isDownAsPlanned
}

// addonFinding returns the finding about the add-ons. Their controller reports a new entry later than Synced does.
func (c Cluster) addonFinding(r reporter, now time.Time) Finding {
	name, f := c.UnfinishedAddon(), r.of(v1alpha1.TypeAddonsReady)
	if name == "" {
		return Finding{}
	}
	if f.IsSettled() {
		f.Reason, f.Class, f.Message = reasons.AddonPending, reasons.Queued, "The add-on "+name+" has not started yet"
	}
	if f.Class == reasons.Advancing && slices.ContainsFunc(c.Status.AtProvider.Addons, func(o v1alpha1.AddonObservation) bool {
		return o.Since != nil && now.Sub(o.Since.Time) >= delayedPatience
	}) {
		f.Class = reasons.Waiting // Unlike an activity, a wait shows the object and its cause.
	}
	f.Activity = "Installing the add-on " + name
	return f
}

// controlPlanes holds the findings of the control planes by name.
type controlPlanes map[string]Finding

// explain reports whether requested work on the control planes accounts for a reason of the cluster.
func (p controlPlanes) explain(reason string, members []v1alpha1.EtcdMemberObservation) bool {
	isPlanned, isOutOfService, isUnplanned := false, false, false
	for _, f := range p {
		isOut := f.Reason == reasons.OutOfService
		isOutOfService, isPlanned = isOutOfService || isOut, isPlanned || (f.IsPlanned && !isOut)
		isUnplanned = isUnplanned || (!f.IsPlanned && (f.Class == reasons.Unstable || f.Class == reasons.Failed))
	}
	switch reason {
	case reasons.EtcdDegraded:
		return (isPlanned || isOutOfService) && !p.hasFailedMember(members, isPlanned)
	case reasons.QuorumLost, reasons.EtcdUnknown, reasons.AwaitingMembers, reasons.APIUnavailable:
		return isPlanned && !isUnplanned && !isOutOfService
	}
	return false
}

// hasFailedMember reports whether an etcd member has a problem that no requested work on its machine explains.
func (p controlPlanes) hasFailedMember(members []v1alpha1.EtcdMemberObservation, hasPlannedWork bool) bool {
	return slices.ContainsFunc(members, func(m v1alpha1.EtcdMemberObservation) bool {
		isOfNewMachine := m.Machine == "" && m.Learner && hasPlannedWork
		return len(m.Alarms) > 0 || ((m.Healthy != "yes" || m.Learner) && !p[m.Machine].IsPlanned && !isOfNewMachine)
	})
}
