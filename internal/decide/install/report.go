package install

import (
	"fmt"
	"time"

	"github.com/maesh/provider-ichor/internal/decide/etcd"
	"github.com/maesh/provider-ichor/internal/decide/facts"
)

const (
	// installLimit covers the installer image pull on a slow link. The installer takes five minutes and more on a slow machine.
	installLimit = 20 * time.Minute
	// bootLimit covers the firmware checks of a server, or the image pulls of etcd and the kubelet. A VM boots in two minutes.
	bootLimit = 10 * time.Minute
	// maxRestarts is how often an install may return to an earlier phase before it counts as stalled.
	maxRestarts = 2
)

// The advice for the installer must not include a reboot, which would interrupt an installer that is only slow.
const (
	installerAdvice  = "Check its console for installer errors, and correct the cause"
	correctionAdvice = "Correct its installer, its install disk or its registry settings in the spec, or check its console. The " +
		"installer uses a corrected spec in its next attempt"
	bootAdvice    = "Check its console for boot or network errors, correct the cause, and power-cycle it"
	serviceAdvice = "Check talosctl services and talosctl dmesg for that machine, and correct the cause"
)

// Talos also skips the reboot after a complete installation, if its volumes then take more than a minute, as with slow encryption.
const failedInstaller = "runs from its boot medium, because its installation has failed or timed out after the partitioning. "

// phases holds the description of each phase, its time limit (zero for none), and the advice after that limit.
var phases = map[facts.InstallPhase]struct {
	activity string
	limit    time.Duration
	advice   string
}{
	facts.Starting:            {"has received its configuration and is starting", installLimit, installerAdvice},
	facts.Installing:          {"is installing Talos", installLimit, installerAdvice},
	facts.Rebooting:           {"is rebooting", bootLimit, bootAdvice},
	facts.Booting:             {"is booting", bootLimit, bootAdvice},
	facts.WaitingForBootstrap: {activity: "is waiting for the cluster to be bootstrapped"},
	facts.WaitingForEtcd:      {"is waiting for etcd to start", bootLimit, serviceAdvice},
	facts.Joining:             {"is joining the Kubernetes cluster", bootLimit, serviceAdvice},
}

// A Report describes an install. The zero value means that no install is in progress.
type Report struct {
	Phase facts.InstallPhase
	// Stalled is true if the phase is overdue or the install restarts repeatedly.
	Stalled bool
	// Text is a sentence without its subject, such as "is installing Talos". It includes a next step only if Stalled is true.
	Text string
}

// IsNormal reports whether an install is in progress and on time.
func (r Report) IsNormal() bool { return r.Phase != "" && !r.Stalled }

// Check returns the install progress of a machine, and whether the install has stalled.
func Check(f facts.Cluster, m facts.Machine) Report {
	now := Advance(f, m)
	phase, known := phases[now.Phase]
	if !known {
		return Report{}
	}
	r := Report{Phase: now.Phase, Text: phase.activity}
	live, _ := m.Live.Get()
	if live.InstallError != "" {
		r.Text += fmt.Sprintf(" (the installer reports: %s)", live.InstallError)
	}
	if live.IsInstalling() {
		phase.advice = correctionAdvice
	}
	switch {
	case m.HasFailedInstaller() && etcd.Running(m) != 0:
		r.Stalled, r.Text = true, failedInstaller+"It is already an etcd member, so remove it, and erase its disk before you add it again"
	case m.HasFailedInstaller():
		r.Stalled, r.Text = true, failedInstaller+"Check its console, and reboot it. If it does not boot from its disk, erase that disk"
	case phase.limit == 0:
	case now.Restarts > maxRestarts:
		r.Stalled = true
		r.Text += fmt.Sprintf(", and has restarted %d times without finishing its install. %s", now.Restarts, phase.advice)
	case f.TakenAt.Sub(now.Since) > phase.limit:
		r.Stalled = true
		r.Text += fmt.Sprintf(", which has taken more than %.0f minutes. %s", phase.limit.Minutes(), phase.advice)
	}
	return r
}

// IsClusterStarting reports whether a new cluster is starting on schedule, so that etcd and the Kubernetes API are not expected to
// respond yet. It is false if any control plane is overdue, has finished its install, or is a former etcd member that is not running.
func IsClusterStarting(f facts.Cluster) bool {
	starting := false
	for i := range f.Machines {
		if f.Machines[i].Role != facts.ControlPlane || !f.Machines[i].IsApprovedControlPlane() { // The first check avoids copying workers.
			continue
		}
		m := f.Machines[i]
		r := Check(f, m)
		live, _ := m.Live.Get()
		// A member that was just promoted still fails its health check, so a status query waits only briefly for its ID.
		runsEtcd := etcd.Running(m) != 0 || facts.Is(live.EtcdService, "Running")
		if r.Stalled || facts.Is(live.EtcdService, "Failed") || (m.Joined != "" && (r.Phase == "" || !runsEtcd)) {
			return false
		}
		starting = starting || (r.IsNormal() && live.Mode != facts.Maintenance)
	}
	return starting
}
