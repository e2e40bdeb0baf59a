package talosmachine

import (
	"slices"
	"time"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/kube/requeue"
)

// joinAge returns the time since a machine last made progress toward readiness: it was created, became reachable, or entered an install
// phase. It returns false if the machine is ready or its install has stalled.
func (e *external) joinAge(mg *v1alpha1.TalosMachine) (time.Duration, bool) {
	age := e.marker.clock.Since(mg.GetCreationTimestamp().Time)
	if install := mg.Status.AtProvider.Install; install != nil {
		age = min(age, e.marker.clock.Since(install.Since.Time))
	}
	if c := mg.GetCondition(v1alpha1.TypeReachable); c.Status == corev1.ConditionTrue {
		if reachable := e.marker.clock.Since(c.LastTransitionTime.Time); requeue.IsRecent(reachable) {
			age = min(age, reachable)
		}
	}
	ready := mg.GetCondition(xpv2.TypeReady)
	return age, ready.Status != corev1.ConditionTrue && ready.Reason != reasons.InstallStalled
}

// expireCacheIfJoining makes a joining machine observe the progress of its cluster without delay.
func (e *external) expireCacheIfJoining(mg *v1alpha1.TalosMachine) {
	if age, joining := e.joinAge(mg); joining && requeue.IsRecent(age) {
		e.cache.Expire(mg.ClusterKey())
	}
}

// pollIfJoining shortens the requeue delay of a joining machine. A machine cannot be watched in maintenance mode or while it reboots.
func (e *external) pollIfJoining(mg *v1alpha1.TalosMachine) {
	if age, joining := e.joinAge(mg); joining {
		e.hints.Shorten(client.ObjectKeyFromObject(mg), age)
	}
}

// pollRemoval shortens the requeue delay of a removal that has recently reached its current step.
func (e *external) pollRemoval(mg *v1alpha1.TalosMachine) {
	if r := mg.Status.AtProvider.Removal; r != nil {
		e.hints.Shorten(client.ObjectKeyFromObject(mg), e.marker.clock.Since(r.Since.Time))
	}
}

// pollChange shortens the requeue delay of a change that has recently reached its current step. No event reports that an API server has
// started or that a safety wait has ended. The release of the lock is an event, and a blocked drain has its own interval.
func (e *external) pollChange(mg *v1alpha1.TalosMachine, o step.Outcome) {
	i := slices.IndexFunc(e.before, func(c xpv2.Condition) bool {
		return c.Type == v1alpha1.TypeConfigApplied && c.Status == corev1.ConditionFalse
	})
	if i >= 0 && o.Reason != reasons.WaitingForLock && o.Reason != reasons.DrainBlocked {
		e.hints.Shorten(client.ObjectKeyFromObject(mg), e.marker.clock.Since(e.before[i].LastTransitionTime.Time))
	}
}
