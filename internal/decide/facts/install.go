package facts

import "time"

// An InstallPhase is a phase between the first configuration of a machine and its membership in the cluster.
type InstallPhase string

// Install phases, in their usual order.
const (
	// Starting means that the machine has its configuration and that the installer was not observed. The installer may be running:
	// the Talos API is unreachable at times, and Talos skips the installer if it is already on the disk.
	Starting InstallPhase = "Starting"
	// Installing means that the Talos installer is running.
	Installing InstallPhase = "Installing"
	// Rebooting means that the machine is down or shutting down.
	Rebooting InstallPhase = "Rebooting"
	// Booting means that the machine is starting its services.
	Booting InstallPhase = "Booting"
	// WaitingForBootstrap means that the machine cannot continue before the cluster is bootstrapped.
	WaitingForBootstrap InstallPhase = "WaitingForBootstrap"
	// WaitingForEtcd means that the cluster is bootstrapped and that the etcd member of the machine is starting or joining.
	WaitingForEtcd InstallPhase = "WaitingForEtcd"
	// Joining means that the machine has booted and has no Node yet.
	Joining InstallPhase = "Joining"
)

// Install is the progress of an install. The zero value means that no install is in progress.
// It selects messages only, and never allows a step.
type Install struct {
	Phase InstallPhase
	// Since is when the phase was first observed.
	Since time.Time
	// Restarts is how often the machine has returned to an earlier phase.
	Restarts int
}
