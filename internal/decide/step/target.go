package step

import (
	"fmt"
	"slices"
	"strings"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/internal/decide/etcd"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/guard"
)

// A Target is the machine that is disturbed, and what is known of its cluster. Its methods are the steps that verbs share: each is
// nil once the facts show that it is done.
type Target struct {
	Cluster facts.Cluster
	Machine facts.Machine
	// Live is what the machine itself says, if Answers.
	Live    facts.Live
	Answers bool
	// Etcd is what its members say of the machine.
	Etcd etcd.Finding
}

// Look at a cluster from one machine.
func Look(f facts.Cluster, m facts.Machine) Target {
	t := Target{Cluster: f, Machine: m, Etcd: etcd.Find(f, m)}
	t.Live, t.Answers = m.Live.Get()
	return t
}

// Act permits one step. Only decide packages may ask for it, once every guard has passed.
func (t Target) Act(s Step, format string, args ...any) Act {
	permit := grant(t.Machine.ID, s, t.Cluster.TakenAt, t.Cluster.Source)
	return Act{Step: s, Machine: t.Machine.ID, Permit: permit, Message: fmt.Sprintf(format, args...)}
}

// Wait for something.
func (t Target) Wait(r reasons.Reason, format string, args ...any) Decision {
	return Wait{Reason: r, Message: fmt.Sprintf(format, args...)}
}

// node of the machine, as far as it is known.
func (t Target) node() facts.Node {
	node, _ := t.Machine.Node.Get()
	return node
}

// Busy reports whether Talos is in a sequence that refuses others, with OK as its answer.
func (t Target) Busy() bool {
	return slices.Contains([]string{"resetting", "rebooting", "shutting down", "upgrading", "installing"}, t.Live.Stage)
}

// Cordon keeps new pods off the Node.
func (t Target) Cordon() Decision {
	if n := t.node(); n.Exists && !n.Cordoned {
		return t.Act(Cordon, "Cordoning Node %s", n.Name)
	}
	return nil
}

// Drain the Node. The pods of the only machine have nowhere to go, and a PodDisruptionBudget would keep them there for ever.
func (t Target) Drain() Decision {
	alone := !slices.ContainsFunc(t.Cluster.Machines, func(m facts.Machine) bool { return m.ID != t.Machine.ID && m.Approved && !m.Removed })
	if n := t.node(); len(n.Evictable) > 0 && !alone {
		return t.Act(Drain, "Draining Node %s, pods left (%d): %s", n.Name, len(n.Evictable), Some(n.Evictable))
	}
	return nil
}

// Volumes waits until none is attached to the Node any more.
func (t Target) Volumes() Decision {
	n := t.node()
	if len(n.Attached) == 0 {
		return nil
	}
	return t.Wait(
		reasons.WaitingForVolumes,
		"Waiting until the volumes of Node %s are detached: %s. If one stays, see which pod uses it, or delete its VolumeAttachment",
		n.Name,
		Some(n.Attached),
	)
}

// Unpaused waits while a person keeps anything from beginning in the cluster.
func (t Target) Unpaused() Decision {
	if t.Cluster.Pace.Paused == "" {
		return t.Unsuspended()
	}
	return t.Wait(reasons.RolloutPaused, "TalosCluster %s is paused: %s. Nothing begins on its machines before "+
		"spec.forProvider.rollout.paused is removed", t.Cluster.Name, t.Cluster.Pace.Paused)
}

// Unsuspended waits while the TalosCluster or its topology has the Crossplane pause annotation.
func (t Target) Unsuspended() Decision {
	if refusal := guard.Suspended(t.Cluster); refusal != nil {
		return t.Wait(refusal.Reason, "%s", refusal.Error())
	}
	return nil
}

// Checked waits until the rollout checks pass. A machine whose Node is missing or not Ready does not wait: it provides no capacity, and
// it may be the reason why a check fails.
func (t Target) Checked() Decision {
	node, known := t.Machine.Node.Get()
	if t.Cluster.Pace.Unmet == "" || (known && !node.Ready) || etcd.Fails(t.Cluster, t.Machine) {
		return nil
	}
	return t.Wait(reasons.CheckUnmet, "%s is not disrupted while a check in spec.forProvider.rollout.checks of TalosCluster %s fails: %s. "+
		"Resumes automatically when the check passes. To proceed without it, remove the check",
		t.Machine.Name, t.Cluster.Name, t.Cluster.Pace.Unmet)
}

// Unheld waits while somebody holds the machine. It says what is on hold, and what was not done.
func (t Target) Unheld(what, undone string) Decision {
	if len(t.Machine.Holds) == 0 {
		return nil
	}
	holds := make([]string, 0, len(t.Machine.Holds))
	for _, h := range t.Machine.Holds {
		holds = append(holds, fmt.Sprintf("%s (%s)", h.Who, h.Why))
	}
	return t.Wait(reasons.Held, "%s is on hold: %s. %s. This goes on when the annotation hold.ichor.maesh.dev/<who> is removed",
		what, strings.Join(holds, ", "), undone)
}

// Leads reports whether any voter follows the machine's member.
func (t Target) Leads() bool {
	return t.Etcd.State == etcd.Listed &&
		slices.ContainsFunc(etcd.Voters(t.Cluster, ""), func(v facts.View) bool { return v.Leader == t.Etcd.Member.ID })
}

// Leadership of etcd goes to another member first, or etcd stands still until it has elected one.
func (t Target) Leadership() Decision {
	if t.Leads() {
		return t.Act(MoveLeadership, "Moving the leadership of etcd away from %s", t.Machine.Name)
	}
	return nil
}

// Settle says what becomes of the lock while nothing can be done. It is kept once anything was begun, which is underway, until the machine
// works: others would be disturbed meanwhile. While the number of control planes is even nothing may be held, or the cure would never
// come; nor by one that was given back and has another turn later.
func (t Target) Settle(d Decision, underway, givenBack bool) Decision {
	node, known := t.Machine.Node.Get()
	release := GiveBack
	if node.Ours || (!known && underway) {
		release = Undo
	}
	switch d := d.(type) {
	case Wait:
		switch {
		case d.Lock != 0:
		case !givenBack && d.Reason != reasons.ClusterTransitioning && (underway || node.Ours):
			d.Lock = Keep
		default:
			d.Lock = release
		}
		return d
	case Refuse:
		d.Lock = release
		return d
	case Act, Done:
	}
	return d
}

// NodeKnown waits until it is known which Node is the machine's.
func (t Target) NodeKnown() Decision {
	if t.Machine.Node.IsKnown() {
		return nil
	}
	return t.Wait(reasons.NodeUnknown, "%s", guard.NodeUnknown(t.Machine))
}

// Some names the first few of many: a condition is read by people.
func Some(names []string) string {
	const few = 5
	if len(names) <= few {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:few], ", "), len(names)-few)
}
