package view

import (
	"cmp"
	"fmt"
	"strings"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

const (
	atRest      = "It waits for nothing"
	neverLooked = "Nobody has looked at it yet. If that stays so, see whether the provider runs"
)

// Says is what a cluster, a machine or an operation says of itself: what it does, or what it waits for. At rest it has no reason.
func Says(o client.Object) Link {
	switch o := o.(type) {
	case *v1alpha1.TalosCluster:
		return clusterSays(o)
	case *v1alpha1.TalosMachine:
		return machineSays(o)
	case *v1alpha1.TalosOperation:
		return operationSays(o)
	}
	return Link{}
}

func isTrue(c xpv2.Condition) bool { return c.Status == corev1.ConditionTrue }

func linkOf(object string, c xpv2.Condition) Link {
	return Link{Object: object, Reason: string(c.Reason), Message: c.Message, Since: moment(&c.LastTransitionTime)}
}

func machineSays(m *v1alpha1.TalosMachine) Link {
	object := v1alpha1.TalosMachineKind + "/" + m.GetName()
	does, synced := doing(m), m.GetCondition(xpv2.TypeSynced)
	switch {
	case len(m.Status.Conditions) == 0:
		return Link{Object: object, Message: neverLooked}
	case !m.Spec.ForProvider.Approved && m.GetDeletionTimestamp() == nil:
		return Link{Object: object, Reason: reasons.AwaitingApproval, Message: "Nothing is sent to it before somebody approves it"}
	case does.Type == "" && synced.Status == corev1.ConditionFalse:
		does = synced
	case does.Type == "" && m.GetDeletionTimestamp() != nil:
		return Link{
			Object:  object,
			Reason:  string(xpv2.ReasonDeleting),
			Message: "Its removal was asked for, and nobody has said yet how far it is",
		}
	case does.Type == "":
		return Link{Object: object, Message: atRest}
	}
	return linkOf(object, does)
}

func operationSays(o *v1alpha1.TalosOperation) Link {
	object, s := v1alpha1.TalosOperationKind+"/"+o.GetName(), o.Status
	paused, planned := s.GetCondition(v1alpha1.TypePaused), s.GetCondition(v1alpha1.TypePlanned)
	l := Link{
		Object:  object,
		Reason:  string(cmp.Or(s.Phase, v1alpha1.OperationPending)),
		Message: s.Message,
		Since:   moment(&o.CreationTimestamp),
	}
	switch {
	case s.FinishedAt != nil:
		l.Since = moment(s.FinishedAt)
	case len(s.Conditions) == 0:
		l.Message = neverLooked
	case isTrue(paused):
		return linkOf(object, paused)
	case planned.Status == corev1.ConditionFalse:
		return linkOf(object, planned)
	case s.Progress != "":
		l.Message = strings.TrimSpace(s.Progress + " had their turn. " + s.Message)
	}
	return l
}

// clusterSays is what is most in the way of a cluster: that it goes, etcd, its API, a change that is half done, its pace.
func clusterSays(c *v1alpha1.TalosCluster) Link {
	object, at := v1alpha1.TalosClusterKind+"/"+c.GetName(), c.Status.AtProvider
	if len(c.Status.Conditions) == 0 {
		return Link{Object: object, Message: neverLooked}
	}
	if removal := c.GetCondition(v1alpha1.TypeRemoval); c.GetDeletionTimestamp() != nil && removal.Reason != "" {
		return linkOf(object, removal)
	}
	for _, t := range []xpv2.ConditionType{v1alpha1.TypeEtcdHealthy, xpv2.TypeReady, xpv2.TypeSynced} {
		if says := c.GetCondition(t); says.Reason != "" && !isTrue(says) {
			return linkOf(object, says)
		}
	}
	transitioning, rolledOut := c.GetCondition(v1alpha1.TypeTransitioning), c.GetCondition(v1alpha1.TypeRolledOut)
	switch d, r := at.Disruption, at.Rollout; {
	case d != nil:
		l := Link{Object: object, Reason: string(Changing), Since: moment(d.Since), Message: fmt.Sprintf(
			"One thing goes on at a time. Now it is the %s of %s", cmp.Or(d.For, "work"), strings.Replace(d.Holder, "/", " ", 1))}
		if r != nil && r.Updated < r.Machines {
			l.Message += fmt.Sprintf(". %d of %d machines run what is declared", r.Updated, r.Machines)
		}
		return l
	case isTrue(transitioning):
		return linkOf(object, transitioning)
	case c.Spec.ForProvider.Rollout.Paused != "":
		return pausedOf(c)
	case rolledOut.Status != corev1.ConditionFalse:
		return Link{Object: object, Message: atRest}
	}
	return linkOf(object, rolledOut)
}

func pausedOf(c *v1alpha1.TalosCluster) Link {
	return Link{Object: v1alpha1.TalosClusterKind + "/" + c.GetName(), Reason: reasons.RolloutPaused, Message: fmt.Sprintf(
		"No machine of it may be disturbed: %s. It goes on when spec.forProvider.rollout.paused is taken away", c.Spec.ForProvider.Rollout.Paused,
	)}
}
