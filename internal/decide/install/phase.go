// Package install tracks a machine from its first configuration until it has joined the cluster, and decides whether a phase is overdue.
// During these minutes the machine is often unreachable and has no etcd service, which would indicate a failure at any other time.
// The results must never allow a step.
package install

import (
	"time"

	"github.com/maesh/provider-ichor/internal/decide/etcd"
	"github.com/maesh/provider-ichor/internal/decide/facts"
)

// Talos stages.
const (
	stageInstalling = "installing"
	stageBooting    = "booting"
	stageRunning    = "running"
)

// Start returns the progress of a machine that has just received its first configuration. If an install was in progress, Talos has
// returned to maintenance mode, which counts as a restart.
func Start(before facts.Install, now time.Time) facts.Install {
	started := facts.Install{Phase: facts.Starting, Since: now}
	if before.Phase != "" {
		started.Restarts = before.Restarts + 1
	}
	return started
}

// Advance returns the progress of a machine from its recorded progress and its observed state.
func Advance(f facts.Cluster, m facts.Machine) facts.Install {
	before, phase := m.Install, phaseOf(f, m)
	switch {
	case phase == "":
		return facts.Install{}
	case phase == before.Phase:
		return before
	case phase == facts.Rebooting && isWaiting(before.Phase):
		// Each phase change resets the time, so only the count reveals a machine that reboots in a loop.
		before.Restarts++
	}
	return facts.Install{Phase: phase, Since: f.TakenAt, Restarts: before.Restarts}
}

func phaseOf(f facts.Cluster, m facts.Machine) facts.InstallPhase {
	before := m.Install.Phase
	live, reachable := m.Live.Get()
	switch {
	case live.IsInstalling() && live.Stage == stageBooting, m.HasFailedInstaller(),
		live.Stage == stageInstalling && (before != "" || m.Joined == ""): // A staged upgrade of a member has the same stage.
		return facts.Installing
	case before == "" || live.Mode == facts.Maintenance:
		return before
	case live.Stage == stageRunning && hasJoined(f, m, live):
		return ""
	case m.Role == facts.Worker && !isBootstrapped(f):
		return facts.WaitingForBootstrap // A worker is unreachable until a control plane issues its API certificate.
	case live.Stage == stageRunning:
		return facts.Joining
	case live.Stage == stageBooting:
		return phaseWhileBooting(f, m, live)
	}
	return phaseWhileDown(m, reachable)
}

// hasJoined reports whether a running machine has finished its install. A Node counts even if it is not ready, as without a CNI.
func hasJoined(f facts.Cluster, m facts.Machine, live facts.Live) bool {
	node, known := m.Node.Get()
	// A load balancer may route to the first API server only some time after its control plane is ready.
	awaitsEndpoint := m.Role == facts.ControlPlane && !known &&
		(m.Install.Phase != facts.Joining || f.TakenAt.Sub(m.Install.Since) <= bootLimit)
	return node.Exists || (live.Ready && !awaitsEndpoint)
}

// phaseWhileBooting returns the phase of a machine in stage booting. Talos reports that stage before the installer, after the reboot, and
// while etcd waits.
func phaseWhileBooting(f facts.Cluster, m facts.Machine, live facts.Live) facts.InstallPhase {
	// A control plane keeps waiting while Bootstrap restarts its etcd service, which passes through other states.
	waitsForEtcd := facts.Is(live.EtcdService, "Preparing") || facts.Is(live.EtcdService, "Running") ||
		(m.Role == facts.ControlPlane && isWaiting(m.Install.Phase))
	switch {
	case waitsForEtcd && isBootstrapped(f):
		return facts.WaitingForEtcd
	case waitsForEtcd:
		return facts.WaitingForBootstrap
	case m.Install.Phase == facts.Starting && !live.EtcdService.IsKnown():
		return facts.Starting
	}
	return facts.Booting
}

// phaseWhileDown returns the phase of a machine that is unreachable or shutting down.
func phaseWhileDown(m facts.Machine, reachable bool) facts.InstallPhase {
	switch before := m.Install.Phase; {
	case before == facts.Joining:
		return "" // The machine had booted, so this is an outage.
	case reachable || before == facts.Installing:
		return facts.Rebooting
	case !isWaiting(before):
		return before
	case m.Role == facts.Worker:
		return facts.Starting
	}
	return facts.Rebooting
}

func isWaiting(p facts.InstallPhase) bool {
	return p == facts.WaitingForBootstrap || p == facts.WaitingForEtcd
}

func isBootstrapped(f facts.Cluster) bool { return f.Bootstrapped != "" || etcd.HasStarted(f) }
