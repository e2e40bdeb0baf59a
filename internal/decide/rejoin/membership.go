package rejoin

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/maesh/provider-ichor/internal/decide/etcd"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/guard"
)

// stageRunning is the stage of a machine that has booted to its end.
const stageRunning = "running"

// Life names the time that a machine is, or was, a member of its cluster: its UUID, and from the second time on a number
// behind it. A person's word names one, and so is good for that one alone.
func Life(m facts.Machine) string {
	if uuid, _, _ := strings.Cut(m.Joined, "/"); uuid != "" && strings.EqualFold(uuid, cmp.Or(uuidOf(m), uuid)) {
		return m.Joined
	}
	return uuidOf(m)
}

// Note returns what is to be written down of a machine that is configured, as facts.Machine.Joined. Once it runs as a member it
// has a life, and one that a person's word does not name: whatever that was given for is over then, or never was. One that was
// never seen to run has none, and may be tried again by itself.
func Note(m facts.Machine) string {
	if !runs(m) {
		return m.Joined
	}
	life := Life(m)
	if m.Rejoin != life {
		return life
	}
	uuid, number, _ := strings.Cut(life, "/")
	n := 1
	_, _ = fmt.Sscanf(number, "%d", &n) // The first has none.
	return fmt.Sprintf("%s/%d", uuid, n+1)
}

// runs reports whether a machine runs as a member of its cluster: a control plane once its etcd says which member it is, a worker
// once it has booted to its end and works.
func runs(m facts.Machine) bool {
	live, _ := m.Live.Get()
	if m.Role == facts.ControlPlane {
		return etcd.Running(m) != 0
	}
	node, _ := m.Node.Get()
	return live.Mode == facts.Configured && live.Stage == stageRunning && (live.Ready || (live.AwaitsNode && node.ReportsNotReady))
}

// uuidOf is the UUID that the machine has to prove, else the one that it tells.
func uuidOf(m facts.Machine) string {
	live, _ := m.Live.Get()
	return cmp.Or(guard.Pinned(m), strings.ToLower(live.UUID))
}
