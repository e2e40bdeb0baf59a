package guard

import (
	"fmt"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/internal/decide/etcd"
	"github.com/maesh/provider-ichor/internal/decide/facts"
)

// Cordons refuses to disrupt a control plane while the provider has cordoned another one. A disruption can lose the lock after it cordons
// a Node, for example if the Lease is not renewed for minutes. It must finish or be reverted before another disruption starts. A machine
// that is kept out of etcd is ignored, because it is not a voter and may stay cordoned indefinitely.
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
				"%s may be cordoned for a removal or reboot, and its Node state is unknown: %s", o.Name, o.Node.Why())
		case node.OwnCordon && node.Cordoned:
			return Refuse(reasons.OtherMachineCordoned, cordonRemediation(f, m, o, node.Name),
				"%s is cordoned for an unfinished removal or reboot. Only one control plane may be out of service at a time", o.Name)
		}
	}
	return nil
}

// mayBeCordoned reports whether a machine with an unknown Node blocks other control planes. A machine that was never configured has no
// Node. A machine with a duplicate hostname needs a configuration change, which may be waiting for the other control planes.
func mayBeCordoned(m facts.Machine) bool {
	return m.Approved && !m.Untouched && Pinned(m) != "" && len(m.SameNodename) == 0
}

// cordonRemediation returns the next step for machine m, which is blocked by the cordoned machine o. If o may have left etcd, uncordoning
// it would schedule pods on a machine that is about to be wiped. It is therefore only suggested if the two machines are deadlocked, which
// can happen when m rejoins etcd after a failed reset.
func cordonRemediation(f facts.Cluster, m, o facts.Machine, node string) string {
	if mayHaveLeft(f, o) {
		return fmt.Sprintf("Its removal must finish first, because it may be past the point of no return. Resumes automatically when "+
			"that removal finishes. Keep its Node cordoned, with one exception: if %s is waiting for the cluster lock and %s holds it, "+
			"uncordon Node %s", o.Name, m.Name, node)
	}
	return fmt.Sprintf("Resumes automatically when that disruption finishes or is reverted. The conditions of its TalosMachine show "+
		"why it is waiting. If you have canceled the disruption, uncordon Node %s", node)
}

// mayHaveLeft reports whether the removal of a machine is or may be past the point of no return. A machine that re-adds itself to etcd
// but fails to start is a learner, and earlier checks already wait for learners.
func mayHaveLeft(f facts.Cluster, m facts.Machine) bool {
	if m.Record == nil {
		return false
	}
	return m.Record.Reset || (m.Record.Member != 0 && etcd.Find(f, m).State != etcd.Listed)
}
