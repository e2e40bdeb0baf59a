package view

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/state"
)

// A Link is one object in a dependency chain, with its status.
type Link struct {
	// Level is the distance from the first object in the chain.
	Level int `json:"level"`
	// Object is the object as kind/name. It is empty if the link has only a message.
	Object string `json:"object,omitempty"`
	// Owner is the topology or the claim that defines the cluster in Object, as kind/name.
	Owner string `json:"owner,omitempty"`
	// Reason is the condition reason or phase. It is empty if the object is idle.
	Reason  string     `json:"reason,omitempty"`
	Message string     `json:"message,omitempty"`
	Since   *time.Time `json:"since,omitempty"`
}

// Explain returns the dependency chain of an object, given as kind/name. The chain starts with the object, and each further link blocks
// the previous one. The result is only as current as the conditions of the objects.
func Explain(o Objects, namespace, object string, now time.Time) []Link {
	c := chain{all: o, namespace: namespace, now: now}
	cluster := NewFleet(o, now).Find(namespace, c.clusterName(object))
	if causes := slices.Concat(cluster.Problems, cluster.Waits); len(causes) > 0 && object == v1alpha1.TalosClusterKind+"/"+cluster.Name {
		c.links = []Link{{Object: object, Reason: string(cluster.State), Message: cluster.Activity}}
		for _, p := range causes {
			c.addCause(p)
		}
	} else {
		c.followAll(object)
		c.addVMs(object)
		c.addState(cluster)
	}
	for i := range c.links {
		if cluster.IsComposed {
			c.links[i].Message = state.ForTopology(c.links[i].Message)
		}
	}
	if t := o.Topologies.Find(namespace, cluster.Name); t != nil && c.links[0].Object == v1alpha1.TalosClusterKind+"/"+cluster.Name {
		c.links[0].Owner = t.object()
	}
	return c.links
}

// addState corrects a chain that only has the conditions of the objects.
func (c *chain) addState(cluster Cluster) {
	switch first := &c.links[0]; {
	case cluster.State == v1alpha1.StateUnknown && len(cluster.Problems) > 0 && cluster.Problems[0].Since != nil:
		c.links = append(c.links, problemLink(0, cluster.Problems[0]))
	case first.Message == messageIdle && strings.HasPrefix(first.Object, v1alpha1.TalosClusterKind) && cluster.State == v1alpha1.StateChanging:
		first.Reason, first.Message = string(cluster.State), cmp.Or(cluster.Activity, "Work is queued")
	}
}

func problemLink(level int, p Problem) Link {
	if p.Others > 0 {
		p.Message += fmt.Sprintf(" (and %d more with this reason)", p.Others)
	}
	return Link{Level: level, Object: p.Object, Reason: p.Reason, Message: p.Message, Since: p.Since}
}

// addCause adds a problem of a cluster, with the pods that block its drain.
func (c *chain) addCause(p Problem) {
	var drain *v1alpha1.BlockedDrain
	switch kind, name, _ := strings.Cut(p.Object, "/"); {
	case kind == v1alpha1.TalosMachineKind && c.machine(name) != nil:
		drain = c.machine(name).Status.AtProvider.BlockedDrain
	case kind == v1alpha1.TalosOperationKind && c.operation(name) != nil:
		drain = c.operation(name).Status.BlockedDrain
	}
	below := chain{links: []Link{{}}}
	below.addWithPods(problemLink(1, p), drain)
	c.links = append(c.links, below.links[1:]...)
}

// clusterName returns the cluster that an object belongs to.
func (c *chain) clusterName(object string) string {
	switch kind, name, _ := strings.Cut(object, "/"); {
	case kind == v1alpha1.TalosMachineKind && c.machine(name) != nil:
		return c.machine(name).ClusterName()
	case kind == v1alpha1.TalosOperationKind && c.operation(name) != nil:
		return c.operation(name).Spec.ClusterRef.Name
	case kind == v1alpha1.TalosClusterKind:
		return name
	}
	return ""
}
