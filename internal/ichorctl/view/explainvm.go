package view

import (
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// maxExplainedVMs limits the VMs that are listed below a topology, because one cause can affect hundreds.
const maxExplainedVMs = 10

// addVMs adds the VM below each machine of the chain, and the topology below the first object. It omits idle VMs.
func (c *chain) addVMs(first string) {
	for _, l := range slices.Backward(slices.Clone(c.links)) { // The deepest link is last, so its children must be added first.
		name, isMachine := strings.CutPrefix(l.Object, v1alpha1.TalosMachineKind+"/")
		if !isMachine || c.hasLink(l.Object, l.Level) {
			continue
		}
		if t, v := c.all.Topologies.findVM(c.namespace, name, c.machine(name)); t != nil && !v.IsIdle() {
			c.addAt(l.Level+1, summarizeVM(v))
			if l.Level == 0 && v.Outdated && !v.Stuck {
				c.addVMsReady(2, t) // The condition has the cause of a wait.
			}
		}
	}
	if name, isCluster := strings.CutPrefix(first, v1alpha1.TalosClusterKind+"/"); isCluster {
		if t := c.all.Topologies.Find(c.namespace, name); t != nil {
			c.addTopology(t)
		}
	}
}

// hasLink reports whether the chain has an object above the given level.
func (c *chain) hasLink(object string, above int) bool {
	return slices.ContainsFunc(c.links, func(l Link) bool { return l.Object == object && l.Level < above })
}

func (c *chain) addAt(level int, l Link) {
	l.Level = level
	c.links = append(c.links, l)
}

// addVMsReady adds the VMsReady condition of a topology, and returns false if the condition is not False.
func (c *chain) addVMsReady(level int, t *Topology) bool {
	ready := t.Status.GetCondition(topology.TypeVMsReady)
	if ready.Status != corev1.ConditionFalse {
		return false
	}
	c.addAt(level, linkOf(t.object(), ready))
	return true
}

// addTopology adds the VMsReady condition and the VM problems of a topology below its cluster.
func (c *chain) addTopology(t *Topology) {
	level, before := 1, len(c.links)
	if valid := t.Status.GetCondition(topology.TypeValid); valid.Status == corev1.ConditionFalse && c.links[0].Object != t.object() {
		c.addAt(level, linkOf(t.object(), valid))
	}
	if c.addVMsReady(level, t) {
		level++
	}
	stuck := slices.DeleteFunc(vmsOf(t, nil), func(v VM) bool { return !v.Stuck })
	for _, v := range stuck[:min(len(stuck), maxExplainedVMs)] {
		c.addAt(level, summarizeVM(v))
	}
	if more := len(stuck) - maxExplainedVMs; more > 0 {
		c.addAt(level, Link{Message: fmt.Sprintf("and %d more", more)})
	}
	if len(c.links) > before && c.links[0].Message == messageIdle {
		c.links[0].Message = "The existing machines have no pending work"
	}
}
