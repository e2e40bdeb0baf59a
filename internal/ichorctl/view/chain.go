package view

import (
	"fmt"
	"slices"
	"strings"
	"time"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/state"
)

// A chain follows the conditions from one object to the one that blocks it.
type chain struct {
	all       Objects
	namespace string
	now       time.Time
	links     []Link
	// seen lists the objects that are already in the chain.
	seen []string
}

func (c *chain) add(l Link) {
	l.Level = 0
	if n := len(c.links); n > 0 {
		l.Level = c.links[n-1].Level + 1
	}
	c.links = append(c.links, l)
}

// follow adds an object to the chain. It returns the object that blocks it and the reason.
func (c *chain) follow(object string, why reasons.Reason) (string, reasons.Reason) {
	kind, name, _ := strings.Cut(object, "/")
	switch kind {
	case v1alpha1.TalosMachineKind:
		if m := c.machine(name); m != nil {
			status := summarizeMachine(m, c.isOperated(name), c.now)
			c.addWithPods(status, m.Status.AtProvider.BlockedDrain)
			if cannotJoin(m) {
				return c.findControlPlane(m.ClusterName(), hasUnhealthyMember)
			}
			return c.findBlocker(m.ClusterName(), status)
		}
	case v1alpha1.TalosOperationKind:
		if op := c.operation(name); op != nil {
			status := Summarize(op, c.now)
			c.addWithPods(status, op.Status.BlockedDrain)
			if op.Status.FinishedAt != nil {
				return "", ""
			}
			return c.findBlocker(op.Spec.ClusterRef.Name, status)
		}
	case v1alpha1.TalosClusterKind:
		if cluster := c.cluster(name); cluster != nil {
			return c.followCluster(cluster, why)
		}
	default:
		c.add(Link{Object: object, Message: "The provider does not manage this object. Contact its owner"})
		return "", ""
	}
	if status, ok := c.all.Topologies.Pending(c.namespace, object); ok && !c.all.areClustersUnread {
		if kind == v1alpha1.TalosMachineKind { // addVMs adds the VM.
			status = Link{Object: object, Message: "The TalosMachine does not exist, but its VM does"}
		}
		c.add(status)
		return "", ""
	}
	c.add(Link{Object: object, Message: "The object no longer exists, or you do not have permission to read it. If it was deleted, " +
		"its lock is released within five minutes"})
	return "", ""
}

// addWithPods adds an object. If its drain is blocked, each blocking pod and its PodDisruptionBudget follow.
func (c *chain) addWithPods(l Link, drain *v1alpha1.BlockedDrain) {
	if drain == nil {
		c.add(l)
		return
	}
	l.Message = fmt.Sprintf("The drain of Node %q is blocked", drain.Node)
	c.add(l)
	level := c.links[len(c.links)-1].Level + 1
	for _, b := range drain.Blockers {
		if b.Budget == "" {
			c.links = append(c.links, Link{Level: level, Message: b.Message})
			continue
		}
		c.links = append(
			c.links,
			Link{Level: level, Object: "Pod/" + b.Namespace + "/" + b.Pod},
			Link{
				Level:   level + 1,
				Object:  "PodDisruptionBudget/" + b.Namespace + "/" + b.Budget,
				Message: "This budget protects the pod and " + b.Message,
			},
		)
	}
	if drain.Omitted > 0 {
		c.links = append(c.links, Link{Level: level, Message: fmt.Sprintf("and %d more", drain.Omitted)})
	}
}

// findBlocker derives the blocking object and the reason from the status of a blocked object.
func (c *chain) findBlocker(cluster string, status Link) (string, reasons.Reason) {
	of, why := v1alpha1.TalosClusterKind+"/"+cluster, reasons.Reason(status.Reason)
	switch why {
	case reasons.WaitingForLock, reasons.LockHeld:
		if found := c.cluster(cluster); found != nil && found.Status.AtProvider.Disruption != nil {
			return found.Status.AtProvider.Disruption.Holder, why
		}
		return "", ""
	case reasons.ClusterTransitioning, reasons.RolloutPaused, reasons.AwaitingCluster, reasons.AwaitingControlPlanes, reasons.Bootstrapping,
		reasons.EtcdNotBootstrapped, reasons.QuorumLost:
		return of, why
	case reasons.OtherMemberUnhealthy, reasons.AwaitingMembers:
		return c.findControlPlane(cluster, func(m *v1alpha1.TalosMachine) bool {
			return m.Status.AtProvider.Etcd == nil || m.Status.AtProvider.Etcd.Healthy != "yes"
		})
	}
	return c.objectInMessage(status.Message), why
}

// cannotJoin reports whether a control plane is running, but cannot become an etcd member.
func cannotJoin(m *v1alpha1.TalosMachine) bool {
	return m.IsVoteless() && m.Status.AtProvider.Etcd.Blocked && !m.IsLeaving()
}

// hasUnhealthyMember reports whether a control plane may be an etcd voter that is not healthy.
func hasUnhealthyMember(m *v1alpha1.TalosMachine) bool {
	return !m.IsVoteless() && m.Status.AtProvider.Etcd != nil && m.Status.AtProvider.Etcd.Healthy != "yes"
}

// objectInMessage returns the machine or operation that is named at the start of a message. Messages about waiting for another object
// start with its name.
func (c *chain) objectInMessage(message string) string {
	words := strings.Fields(message)
	switch {
	case len(words) > 1 && words[0] == v1alpha1.TalosOperationKind && c.operation(words[1]) != nil:
		return c.ifUnseen(v1alpha1.TalosOperationKind + "/" + words[1])
	case len(words) > 0 && c.machine(words[0]) != nil:
		return c.ifUnseen(v1alpha1.TalosMachineKind + "/" + words[0])
	}
	return ""
}

// ifUnseen returns the object, or an empty string if it is already in the chain. Messages of a machine often start with its own name.
func (c *chain) ifUnseen(object string) string {
	if slices.Contains(c.seen, object) {
		return ""
	}
	return object
}

// findControlPlane returns the first approved control plane machine that matches the predicate and is not yet in the chain.
func (c *chain) findControlPlane(cluster string, matches func(*v1alpha1.TalosMachine) bool) (string, reasons.Reason) {
	for i := range c.all.Machines {
		m := &c.all.Machines[i]
		object := c.ifUnseen(v1alpha1.TalosMachineKind + "/" + m.GetName())
		if object != "" && m.GetNamespace() == c.namespace && m.IsApprovedControlPlane(cluster) && matches(m) {
			return object, ""
		}
	}
	return "", ""
}

// findJoiningOrLeaving returns a control plane that is being deleted or is not ready. A machine that cannot join is first, because the
// chain continues from it to the voter that prevents the join.
func (c *chain) findJoiningOrLeaving(cluster string) (string, reasons.Reason) {
	if object, why := c.findControlPlane(cluster, cannotJoin); object != "" {
		return object, why
	}
	return c.findControlPlane(cluster, func(m *v1alpha1.TalosMachine) bool {
		return m.IsLeaving() || !isTrue(m.GetCondition(xpv2.TypeReady))
	})
}

// followCluster adds the cluster status that explains the given reason, or else the most important cluster status. It returns the next
// blocking object.
func (c *chain) followCluster(o *v1alpha1.TalosCluster, why reasons.Reason) (string, reasons.Reason) {
	object, at := v1alpha1.TalosClusterKind+"/"+o.GetName(), o.Status.AtProvider
	status := Summarize(o, c.now)
	switch transitioning := o.GetCondition(v1alpha1.TypeTransitioning); {
	case why == reasons.RolloutPaused, status.Reason == reasons.RolloutPaused:
		c.add(pausedLink(o))
		return "", ""
	case why == reasons.ClusterTransitioning, status.Reason == reasons.EvenControlPlaneCount:
		c.add(linkOf(object, transitioning))
		return c.findJoiningOrLeaving(o.GetName())
	}
	c.add(status)
	switch d, r := at.Disruption, at.Rollout; {
	case status.Reason == "":
	case o.GetDeletionTimestamp() != nil || !isTrue(o.GetCondition(v1alpha1.TypeEtcdHealthy)) || !isTrue(o.GetCondition(xpv2.TypeReady)):
		return c.findJoiningOrLeaving(o.GetName())
	case d != nil && d.Holder != object:
		return d.Holder, reasons.WaitingForLock
	case r != nil && len(r.Failed)+len(r.Changing) > 0:
		return v1alpha1.TalosMachineKind + "/" + slices.Concat(r.Failed, r.Changing)[0], ""
	}
	return "", ""
}

func (c *chain) machine(name string) *v1alpha1.TalosMachine {
	return findObject(c.all.Machines, c.namespace, name)
}

func (c *chain) cluster(name string) *v1alpha1.TalosCluster {
	return findObject(c.all.Clusters, c.namespace, name)
}

func (c *chain) operation(name string) *v1alpha1.TalosOperation {
	return findObject(c.all.Operations, c.namespace, name)
}

// findObject returns the item of a list that has the given name, or nil.
func findObject[T any, P interface {
	*T
	metav1.Object
}](all []T, namespace, name string) P {
	for i := range all {
		if o := P(&all[i]); o.GetName() == name && o.GetNamespace() == namespace {
			return o
		}
	}
	return nil
}

func (c *chain) followAll(object string) {
	for why := reasons.Reason(""); object != ""; {
		if slices.Contains(c.seen, object) {
			c.add(Link{Object: object, Message: "This object is already listed above, so the objects appear to wait for each other. Their " +
				"status may be stale. Retry in a minute"})
			return
		}
		c.seen = append(c.seen, object)
		object, why = c.follow(object, why)
	}
}

func (c *chain) isOperated(machine string) bool {
	for i := range c.all.Operations {
		if o := &c.all.Operations[i]; o.GetNamespace() == c.namespace && state.Operated([]*v1alpha1.TalosOperation{o})[machine] {
			return true
		}
	}
	return false
}
