package view

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

const (
	messageIdle          = "No work is pending"
	messageNotReconciled = "The provider has not reconciled this object yet. If this persists, check that the provider is running"
)

// Summarize returns the current activity or blocker of a cluster, machine or operation. The reason is empty if the object is idle.
func Summarize(o client.Object, now time.Time) Link {
	switch o := o.(type) {
	case *v1alpha1.TalosCluster:
		return summarizeCluster(o)
	case *v1alpha1.TalosMachine:
		return summarizeMachine(o, false, now)
	case *v1alpha1.TalosOperation:
		l := summarizeOperation(o)
		l.Message = withCancelCommand(l.Message, o.GetName())
		return l
	}
	return Link{}
}

func isTrue(c xpv2.Condition) bool { return c.Status == corev1.ConditionTrue }

func linkOf(object string, c xpv2.Condition) Link {
	return Link{Object: object, Reason: string(c.Reason), Message: c.Message, Since: utcTime(&c.LastTransitionTime)}
}

func summarizeMachine(m *v1alpha1.TalosMachine, isOperated bool, now time.Time) Link {
	object := v1alpha1.TalosMachineKind + "/" + m.GetName()
	if len(m.Status.Conditions) == 0 {
		return Link{Object: object, Message: messageNotReconciled}
	}
	f := findingOf(m, isOperated, now)
	if f.Reason == "" {
		return Link{Object: object, Message: messageIdle}
	}
	return Link{Object: object, Reason: f.Reason, Message: f.Message, Since: utcTime(&metav1.Time{Time: f.Since})}
}

func summarizeOperation(o *v1alpha1.TalosOperation) Link {
	object, s := v1alpha1.TalosOperationKind+"/"+o.GetName(), o.Status
	paused, planned := s.GetCondition(v1alpha1.TypePaused), s.GetCondition(v1alpha1.TypePlanned)
	l := Link{
		Object:  object,
		Reason:  string(cmp.Or(s.Phase, v1alpha1.OperationPending)),
		Message: s.Message,
		Since:   utcTime(&o.CreationTimestamp),
	}
	switch {
	case s.FinishedAt != nil:
		l.Since = utcTime(s.FinishedAt)
	case len(s.Conditions) == 0:
		l.Message = messageNotReconciled
	case isTrue(paused):
		return linkOf(object, paused)
	case planned.Status == corev1.ConditionFalse:
		return linkOf(object, planned)
	case s.Progress != "":
		l.Message = strings.TrimSpace(s.Progress + " machines done. " + s.Message)
	}
	return l
}

// summarizeCluster returns the most important status of a cluster. The order is teardown, etcd health, API readiness, a change in
// progress, and the rollout policy.
func summarizeCluster(c *v1alpha1.TalosCluster) Link {
	object, at := v1alpha1.TalosClusterKind+"/"+c.GetName(), c.Status.AtProvider
	if len(c.Status.Conditions) == 0 {
		return Link{Object: object, Message: messageNotReconciled}
	}
	if removal := c.GetCondition(v1alpha1.TypeRemoval); c.GetDeletionTimestamp() != nil && removal.Reason != "" {
		return linkOf(object, removal)
	}
	for _, t := range []xpv2.ConditionType{v1alpha1.TypeEtcdHealthy, xpv2.TypeReady, xpv2.TypeSynced} {
		if cond := c.GetCondition(t); cond.Reason != "" && !isTrue(cond) {
			return linkOf(object, cond)
		}
	}
	transitioning, rolledOut := c.GetCondition(v1alpha1.TypeTransitioning), c.GetCondition(v1alpha1.TypeRolledOut)
	switch d, r := at.Disruption, at.Rollout; {
	case d != nil:
		l := Link{Object: object, Reason: string(v1alpha1.StateChanging), Since: utcTime(d.Since), Message: fmt.Sprintf(
			"Only one disruption runs at a time. The cluster lock is held by %[2]s (%[1]s)",
			cmp.Or(lockOf(c).For, "work"), strings.Replace(d.Holder, "/", " ", 1))}
		if r != nil && r.Updated < r.Machines {
			l.Message += fmt.Sprintf(". %d of %d machines are up to date", r.Updated, r.Machines)
		}
		return l
	case isTrue(transitioning):
		return linkOf(object, transitioning)
	case c.Spec.ForProvider.Rollout.Paused != "":
		return pausedLink(c)
	case rolledOut.Status != corev1.ConditionFalse:
		return Link{Object: object, Message: messageIdle}
	}
	return linkOf(object, rolledOut)
}

func pausedLink(c *v1alpha1.TalosCluster) Link {
	return Link{Object: v1alpha1.TalosClusterKind + "/" + c.GetName(), Reason: reasons.RolloutPaused, Message: fmt.Sprintf(
		"Disruptions are paused: %s. To resume them, run: ichorctl resume %s", c.Spec.ForProvider.Rollout.Paused, c.GetName(),
	)}
}

// withCancelCommand adds the equivalent command to a message of the provider that suggests setting spec.cancel of an operation.
func withCancelCommand(message, operation string) string {
	if !strings.Contains(message, "spec.cancel of this operation") {
		return message
	}
	return strings.TrimSuffix(message, ".") + ". To set spec.cancel, run: ichorctl operation cancel " + operation
}

// WaitsForPause reports whether an operation starts no further machine while its cluster has rollout.paused.
func WaitsForPause(o *v1alpha1.TalosOperation) bool {
	switch o.Spec.Kind { //nolint:exhaustive // The other kinds ignore the pause.
	case v1alpha1.OperationReboot, v1alpha1.OperationShutdown, v1alpha1.OperationReset, v1alpha1.OperationReinstall,
		v1alpha1.OperationDefragment, v1alpha1.OperationRotateCA:
		return o.Status.FinishedAt == nil
	}
	return false
}
