package rejoin

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/maesh/provider-ichor/internal/decide/etcd"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/guard"
)

// stageRunning is the Talos stage of a machine that has finished booting.
const stageRunning = "running"

// MembershipID identifies the current or last period in which a machine was a cluster member. It is the UUID, followed by a counter from
// the second period on. The rejoin annotation must match it, which makes the annotation single-use.
func MembershipID(m facts.Machine) string {
	if uuid, _, _ := strings.Cut(m.Joined, "/"); uuid != "" && strings.EqualFold(uuid, cmp.Or(uuidOf(m), uuid)) {
		return m.Joined
	}
	return uuidOf(m)
}

// JoinedValue returns the value of facts.Machine.Joined to record for a configured machine. Once the machine runs as a member, the value
// differs from its rejoin annotation, so an existing annotation is no longer valid. A machine that was never observed running has no
// value, and its install is retried automatically.
func JoinedValue(m facts.Machine) string {
	if !isRunningMember(m) {
		return m.Joined
	}
	id := MembershipID(m)
	if m.Rejoin != id {
		return id
	}
	uuid, number, _ := strings.Cut(id, "/")
	n := 1
	_, _ = fmt.Sscanf(number, "%d", &n) // The first membership ID has no counter.
	return fmt.Sprintf("%s/%d", uuid, n+1)
}

// isRunningMember reports whether a machine runs as a cluster member. A control plane must report its etcd member ID, and a worker must
// be fully booted and healthy.
func isRunningMember(m facts.Machine) bool {
	live, _ := m.Live.Get()
	if m.Role == facts.ControlPlane {
		return etcd.Running(m) != 0
	}
	node, _ := m.Node.Get()
	return live.Mode == facts.Configured && live.Stage == stageRunning && (live.Ready || (live.AwaitsNode && node.ReportsNotReady))
}

// uuidOf returns the pinned UUID, or else the UUID that the machine reports.
func uuidOf(m facts.Machine) string {
	live, _ := m.Live.Get()
	return cmp.Or(guard.Pinned(m), strings.ToLower(live.UUID))
}

// NodeName returns the name of the Node that the kubelet of a former member adopts. It is empty if none is known, or none can exist yet.
func NodeName(f facts.Cluster, m facts.Machine) string {
	if node, _ := m.Node.Get(); f.Bootstrapped == "" {
		return node.Name
	}
	return cmp.Or(append([]string{m.Nodename}, m.LeftoverNodes...)...)
}
