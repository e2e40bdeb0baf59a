package step

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/internal/decide/etcd"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/gate"
	"github.com/maesh/provider-ichor/internal/decide/guard"
)

// A Target is the machine to disrupt, together with the facts of its cluster. Its methods are the steps that workflows share. Each step
// returns nil if the facts show that it is complete.
type Target struct {
	Cluster facts.Cluster
	Machine facts.Machine
	// Live is the state that the machine reports. It is only valid if Reachable is true.
	Live      facts.Live
	Reachable bool
	// Etcd is the etcd membership of the machine.
	Etcd etcd.Finding
}

// NewTarget returns the Target for machine m in cluster f.
func NewTarget(f facts.Cluster, m facts.Machine) Target {
	t := Target{Cluster: f, Machine: m, Etcd: etcd.Find(f, m)}
	t.Live, t.Reachable = m.Live.Get()
	return t
}

// Act returns a step with its permit. Only the decide packages may call it, and only after all guards have passed.
func (t Target) Act(s Step, format string, args ...any) Act {
	permit := grant(t.Machine.ID, s, t.Cluster.TakenAt, t.Cluster.Source)
	return Act{Step: s, Machine: t.Machine.ID, Permit: permit, Message: fmt.Sprintf(format, args...)}
}

// Wait returns a decision to wait, with the given reason and formatted message.
func (t Target) Wait(r reasons.Reason, format string, args ...any) Decision {
	return Wait{Reason: r, Message: fmt.Sprintf(format, args...)}
}

// node returns the machine's Node, or the zero value if it is unknown.
func (t Target) node() facts.Node {
	node, _ := t.Machine.Node.Get()
	return node
}

// Busy reports whether Talos is running a sequence that excludes other sequences. Talos then ignores such requests but still returns OK.
func (t Target) Busy() bool {
	return slices.Contains([]string{"resetting", "rebooting", "shutting down", "upgrading", "installing"}, t.Live.Stage)
}

// Cordon returns a Cordon step if the Node exists and is schedulable.
func (t Target) Cordon() Decision {
	if n := t.node(); n.Exists && !n.Cordoned {
		return t.Act(Cordon, "Cordoning Node %s", n.Name)
	}
	return nil
}

// Drain returns a Drain step while the Node has evictable pods. A single-machine cluster is not drained, because its pods cannot be
// rescheduled and a PodDisruptionBudget would block the drain indefinitely.
func (t Target) Drain() Decision {
	alone := !slices.ContainsFunc(t.Cluster.Machines, func(m facts.Machine) bool { return m.ID != t.Machine.ID && m.Approved && !m.Removed })
	if n := t.node(); len(n.Evictable) > 0 && !alone && !t.isKubeletStuck() {
		return t.Act(Drain, "Draining Node %s; remaining pods (%d): %s", n.Name, len(n.Evictable), Summarize(n.Evictable))
	}
	return nil
}

// kubeletLimit is how long a drain waits for the kubelet of a Node that is not Ready.
const kubeletLimit = 2 * time.Minute

// isKubeletStuck reports whether the drain only waits for a kubelet that has stopped working. Only the kubelet confirms that a pod has
// ended and that its volumes are unmounted. All pods must be evicted and past their grace period, so PodDisruptionBudgets still apply.
func (t Target) isKubeletStuck() bool {
	n := t.node()
	isOverdue := func(since time.Time) bool { return !since.IsZero() && t.Cluster.TakenAt.Sub(since) > kubeletLimit }
	return isOverdue(n.NotReadySince) && (len(n.Evictable) == 0 || isOverdue(n.TerminatedBy))
}

// WaitForVolumes waits until all volumes are detached from the Node.
func (t Target) WaitForVolumes() Decision {
	n := t.node()
	if len(n.Attached) == 0 || t.isKubeletStuck() {
		return nil
	}
	return t.Wait(
		reasons.WaitingForVolumes,
		"Waiting until the volumes of Node %s are detached: %s. If a volume stays attached, check which pod uses it, or delete its "+
			"VolumeAttachment",
		n.Name,
		Summarize(n.Attached),
	)
}

// WaitAtGate waits while a gate stops the work.
func (t Target) WaitAtGate(w gate.Work) Decision {
	if reason, message := gate.Closed(t.Cluster, t.Machine, w); reason != "" {
		return t.Wait(reason, "%s", message)
	}
	return nil
}

// WaitIfPaused waits while a gate stops all new disruptions.
func (t Target) WaitIfPaused() Decision { return t.WaitAtGate(gate.Disruption) }

// WaitForChecks waits until the rollout checks pass. A machine whose Node is missing or not Ready does not wait: it provides no capacity,
// and it may be the reason why a check fails.
func (t Target) WaitForChecks() Decision {
	node, known := t.Machine.Node.Get()
	if (known && !node.Ready) || etcd.IsUnhealthy(t.Cluster, t.Machine) {
		return nil
	}
	return t.WaitAtGate(gate.DisruptionInService)
}

// WaitIfHeld waits while the machine has a hold. In the message, subject names the work or machine on hold, and effect describes the
// consequence.
func (t Target) WaitIfHeld(subject, effect string) Decision {
	if len(t.Machine.Holds) == 0 {
		return nil
	}
	holds := make([]string, 0, len(t.Machine.Holds))
	for _, h := range t.Machine.Holds {
		holds = append(holds, fmt.Sprintf("%s (%s)", h.Owner, h.Reason))
	}
	owner := "<owner>"
	if len(holds) == 1 {
		owner = t.Machine.Holds[0].Owner
	}
	return t.Wait(reasons.Held, "%s is on hold: %s. %s. Resumes automatically when the annotation hold.ichor.maesh.dev/%s is removed",
		subject, strings.Join(holds, ", "), effect, owner)
}

// IsLeader reports whether any voter reports the machine's etcd member as the leader.
func (t Target) IsLeader() bool {
	return t.Etcd.State == etcd.Listed &&
		slices.ContainsFunc(etcd.Voters(t.Cluster, ""), func(v facts.View) bool { return v.Leader == t.Etcd.Member.ID })
}

// MoveLeadership returns a MoveLeadership step if the machine is the etcd leader. Without it, etcd would be unavailable during an
// election.
func (t Target) MoveLeadership() Decision {
	if t.IsLeader() {
		return t.Act(MoveLeadership, "Transferring etcd leadership away from %s", t.Machine.Name)
	}
	return nil
}

// SetLockAction sets how a wait or a refusal handles the cluster lock. After work has started, a wait keeps the lock until the machine is
// healthy, so that no other machine is disrupted. The lock is released if the change was postponed, or if the control plane count is
// even, because holding it would block the fix.
func (t Target) SetLockAction(d Decision, underway, postponed bool) Decision {
	node, known := t.Machine.Node.Get()
	release := ReleaseLock
	if node.OwnCordon || (!known && underway) {
		release = Undo
	}
	switch d := d.(type) {
	case Wait:
		switch {
		case d.Lock != 0:
		case !postponed && d.Reason != reasons.ClusterTransitioning && (underway || node.OwnCordon):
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

// WaitForNode waits until the machine's Node is known.
func (t Target) WaitForNode() Decision {
	if t.Machine.Node.IsKnown() {
		return nil
	}
	return t.Wait(reasons.NodeUnknown, "%s", guard.NodeUnknown(t.Machine))
}

// Summarize joins the first five names and counts the rest, which keeps condition messages readable.
func Summarize(names []string) string {
	const limit = 5
	if len(names) <= limit {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:limit], ", "), len(names)-limit)
}
