package guard

import (
	"fmt"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/internal/decide/etcd"
	"github.com/maesh/provider-ichor/internal/decide/facts"
)

// Cordons keeps a control plane in service while another one is out of it by our hand: a disruption that lost the lock after
// it had cordoned, as when nobody renewed it for minutes, is finished or undone before another one begins. One that is kept out
// of etcd has no vote to lose and may stay cordoned for ever.
//
// Another control plane whose Node is unknown counts as cordoned. If the target's own Node is unknown too, the Kubernetes API is usually
// down. No Node can be drained then, and a configuration change may be the repair, so Cordons does not refuse.
func Cordons(f facts.Cluster, t facts.MachineID) *Refusal {
	m, ok := f.Machine(t)
	if !ok {
		return UnknownMachine(f, t)
	}
	if m.Role != facts.ControlPlane {
		return nil
	}
	for _, o := range f.Machines {
		if o.ID == t || o.Role != facts.ControlPlane || o.Removed || o.IsKeptOut() {
			continue
		}
		switch node, known := o.Node.Get(); {
		case !known && m.Node.IsKnown() && mayBeCordoned(o):
			return Refuse(reasons.OtherMachineCordoned, nodeRemediation(o),
				"%s may be cordoned for a removal or a reboot, and its Node is unknown: %s", o.Name, o.Node.Why())
		case node.Ours && node.Cordoned:
			return Refuse(reasons.OtherMachineCordoned, afterThat(f, m, o, node.Name),
				"%s is cordoned for a removal or a reboot that is not finished. Only one control plane may be out of service", o.Name)
		}
	}
	return nil
}

// mayBeCordoned reports whether a machine with an unknown Node blocks other control planes. A machine that was never configured has no
// Node. A machine with a duplicate hostname needs a configuration change, which may be waiting for the other control planes.
func mayBeCordoned(m facts.Machine) bool {
	return m.Approved && !m.Untouched && Pinned(m) != "" && len(m.SameNodename) == 0
}

// afterThat says what a person can do about the machine that is out of service. One that has left etcd, or may have, is
// uncordoned only where the two wait for each other, as after a reset that failed let this one join again: its pods would
// come back to a machine that is about to be wiped.
func afterThat(f facts.Cluster, m, o facts.Machine, node string) string {
	if mayHaveLeft(f, o) {
		return fmt.Sprintf("Its removal is finished first, because it is past the point of no return, or may be. "+
			"This goes on by itself then. "+
			"Leave its Node cordoned. One exception: if %s waits for the lock, and %s has the lock, uncordon Node %s", o.Name, m.Name, node)
	}
	return fmt.Sprintf("This goes on by itself when that is finished or undone. "+
		"The conditions of its TalosMachine say what it waits for. If you have called it off, uncordon Node %s", node)
}

// mayHaveLeft reports whether the removal of a machine is past the point of no return, or cannot be told not to be. One that adds
// itself to etcd again without getting to start is a learner, for which other guards wait before this is asked.
func mayHaveLeft(f facts.Cluster, m facts.Machine) bool {
	if m.Record == nil {
		return false
	}
	return m.Record.Reset || (m.Record.Member != 0 && etcd.Find(f, m).State != etcd.Listed)
}
