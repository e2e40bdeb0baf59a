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
// It selects messages, and shows that a recorded version may be that of a boot medium. It never allows a step.
type Install struct {
	Phase InstallPhase
	// Since is when the phase was first observed.
	Since time.Time
	// Restarts is how often the machine has returned to an earlier phase.
	Restarts int
}

// PrecedesFirstBoot reports whether the machine has not yet booted from its disk with its first configuration.
func (i Install) PrecedesFirstBoot() bool {
	return i.Phase == Starting || i.Phase == Installing || i.Phase == Rebooting
}

// An Installation is the state that Talos 1.14 or later reports while it installs itself in stage booting, or zero.
type Installation int

const (
	// PreparingInstaller means that nothing was written yet. The configuration is only in memory, so a reboot discards it.
	PreparingInstaller Installation = 1 + iota
	// WritingDisk means that the installer is running or has finished.
	WritingDisk
	// InstallerFailed means that the machine continues from its boot medium, with a disk that may not boot. It can join the cluster.
	InstallerFailed
)

// IsInstalling reports whether the boot of a configured machine waits for its installer. It then has no etcd member and no pods.
func (l Live) IsInstalling() bool {
	return l.Installation == PreparingInstaller || l.Installation == WritingDisk
}

// HasFailedInstaller reports whether a new machine runs its boot medium after a failed installer. On an established or adopted
// machine, repeated changes of the installer image cause the same report.
func (m Machine) HasFailedInstaller() bool {
	live, _ := m.Live.Get()
	return live.Installation == InstallerFailed && m.Install.Phase != ""
}
