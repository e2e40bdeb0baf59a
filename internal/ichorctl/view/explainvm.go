package view

import (
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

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
			c.addVMsReady(1, t)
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

// addVMsReady adds the VMsReady condition of a topology, if it is False.
func (c *chain) addVMsReady(level int, t *Topology) {
	if ready := t.Status.GetCondition(topology.TypeVMsReady); ready.Status == corev1.ConditionFalse {
		c.addAt(level, linkOf(t.object(), ready))
	}
}
