package view

import (
	"fmt"
	"slices"
	"strings"
	"time"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// A Link is one part of a chain of waits: an object, and what it says of itself.
type Link struct {
	// Level is how many waits are between this object and the one that was asked about.
	Level int `json:"level"`
	// Object as kind/name; empty if it has none.
	Object string `json:"object,omitempty"`
	// Reason in a word; empty if it waits for nothing.
	Reason  string     `json:"reason,omitempty"`
	Message string     `json:"message,omitempty"`
	Since   *time.Time `json:"since,omitempty"`
}

// Explain says why an object, as kind/name, waits: first what it says itself, then what it waits for, what that waits for, and so on. What
// it says is as old as the conditions of the objects.
func Explain(o Objects, namespace, object string) []Link {
	c := chain{all: o, namespace: namespace}
	for why := reasons.Reason(""); object != ""; {
		if slices.Contains(c.seen, object) {
			c.add(Link{Object: object, Message: "This is above already: these wait for each other, as far as they say. That may be old: " +
				"ask again in a minute"})
			break
		}
		c.seen = append(c.seen, object)
		object, why = c.follow(object, why)
	}
	return c.links
}

type chain struct {
	all       Objects
	namespace string
	links     []Link
	// seen are the objects of the chain so far.
	seen []string
}

func (c *chain) add(l Link) {
	l.Level = 0
	if n := len(c.links); n > 0 {
		l.Level = c.links[n-1].Level + 1
	}
	c.links = append(c.links, l)
}

// follow adds an object that is waited for, and returns the next one, with the reason for which that is waited for.
func (c *chain) follow(object string, why reasons.Reason) (string, reasons.Reason) {
	kind, name, _ := strings.Cut(object, "/")
	switch kind {
	case v1alpha1.TalosMachineKind:
		if m := c.machine(name); m != nil {
			says := Says(m)
			c.addWithPods(says, m.Status.AtProvider.BlockedDrain)
			return c.cause(m.ClusterName(), says)
		}
	case v1alpha1.TalosOperationKind:
		if op := c.operation(name); op != nil {
			says := Says(op)
			c.addWithPods(says, op.Status.BlockedDrain)
			if op.Status.FinishedAt != nil {
				return "", ""
			}
			return c.cause(op.Spec.ClusterRef.Name, says)
		}
	case v1alpha1.TalosClusterKind:
		if cluster := c.cluster(name); cluster != nil {
			return c.inCluster(cluster, why)
		}
	default:
		c.add(Link{Object: object, Message: "This is no object of the provider. Ask whoever runs it"})
		return "", ""
	}
	c.add(Link{Object: object, Message: "There is no such object any more, or you may not see it. If it is gone, what it held is free " +
		"within five minutes"})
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
				Message: "It protects that pod, which " + b.Message,
			},
		)
	}
	if drain.Omitted > 0 {
		c.links = append(c.links, Link{Level: level, Message: fmt.Sprintf("and %d more", drain.Omitted)})
	}
}

// cause is what an object waits for by what it says, with the reason.
func (c *chain) cause(cluster string, says Link) (string, reasons.Reason) {
	of, why := v1alpha1.TalosClusterKind+"/"+cluster, reasons.Reason(says.Reason)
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
		return c.other(cluster, func(m *v1alpha1.TalosMachine) bool {
			return m.Status.AtProvider.Etcd == nil || m.Status.AtProvider.Etcd.Healthy != "yes"
		})
	}
	return c.named(says.Message), why
}

// named is the object that a message begins with: whoever waits for another machine or operation says so like that.
func (c *chain) named(message string) string {
	words := strings.Fields(message)
	switch {
	case len(words) > 1 && words[0] == v1alpha1.TalosOperationKind && c.operation(words[1]) != nil:
		return c.unseen(v1alpha1.TalosOperationKind + "/" + words[1])
	case len(words) > 0 && c.machine(words[0]) != nil:
		return c.unseen(v1alpha1.TalosMachineKind + "/" + words[0])
	}
	return ""
}

// unseen is an object, unless it is in the chain: machines often begin with their own name what they say.
func (c *chain) unseen(object string) string {
	if slices.Contains(c.seen, object) {
		return ""
	}
	return object
}

// other is the first control plane that is in the way of others, and not in the chain yet.
func (c *chain) other(cluster string, inTheWay func(*v1alpha1.TalosMachine) bool) (string, reasons.Reason) {
	for i := range c.all.Machines {
		m := &c.all.Machines[i]
		object := c.unseen(v1alpha1.TalosMachineKind + "/" + m.GetName())
		if object != "" && m.GetNamespace() == c.namespace && m.IsApprovedControlPlane(cluster) && inTheWay(m) {
			return object, ""
		}
	}
	return "", ""
}

// inCluster adds what a cluster says about a reason for which others wait for it, or what is most in its own way.
func (c *chain) inCluster(o *v1alpha1.TalosCluster, why reasons.Reason) (string, reasons.Reason) {
	object, at := v1alpha1.TalosClusterKind+"/"+o.GetName(), o.Status.AtProvider
	comesOrGoes := func(m *v1alpha1.TalosMachine) bool {
		return m.GetDeletionTimestamp() != nil || !isTrue(m.GetCondition(xpv2.TypeReady))
	}
	says := Says(o)
	switch transitioning := o.GetCondition(v1alpha1.TypeTransitioning); {
	case why == reasons.RolloutPaused, says.Reason == reasons.RolloutPaused:
		c.add(pausedOf(o))
		return "", ""
	case why == reasons.ClusterTransitioning, says.Reason == reasons.EvenControlPlaneCount:
		c.add(linkOf(object, transitioning))
		return c.other(o.GetName(), comesOrGoes)
	}
	c.add(says)
	switch d, r := at.Disruption, at.Rollout; {
	case says.Reason == "":
	case o.GetDeletionTimestamp() != nil || !isTrue(o.GetCondition(v1alpha1.TypeEtcdHealthy)) || !isTrue(o.GetCondition(xpv2.TypeReady)):
		return c.other(o.GetName(), comesOrGoes)
	case d != nil && d.Holder != object:
		return d.Holder, reasons.WaitingForLock
	case r != nil && len(r.Failed)+len(r.Changing) > 0:
		return v1alpha1.TalosMachineKind + "/" + slices.Concat(r.Failed, r.Changing)[0], ""
	}
	return "", ""
}

func (c *chain) machine(name string) *v1alpha1.TalosMachine {
	for i := range c.all.Machines {
		if m := &c.all.Machines[i]; m.GetName() == name && m.GetNamespace() == c.namespace {
			return m
		}
	}
	return nil
}

func (c *chain) cluster(name string) *v1alpha1.TalosCluster {
	for i := range c.all.Clusters {
		if o := &c.all.Clusters[i]; o.GetName() == name && o.GetNamespace() == c.namespace {
			return o
		}
	}
	return nil
}

func (c *chain) operation(name string) *v1alpha1.TalosOperation {
	for i := range c.all.Operations {
		if o := &c.all.Operations[i]; o.GetName() == name && o.GetNamespace() == c.namespace {
			return o
		}
	}
	return nil
}
