// Package phase names the states of a configuration change or a Talos upgrade of one machine. It has no dependencies, so that decisions
// can use it.
package phase

// A Change is the phase of the last change of a machine. It is derived from the change record, and is not stored.
type Change int

// Phases of a change.
const (
	// None means that no change is recorded.
	None Change = iota

	// Draining means that the machine is being drained, and has not received the configuration yet.
	Draining
	// Tried means that the configuration was sent in try mode, in which Talos reverts it unless it is confirmed.
	Tried
	// Staged means that the configuration was sent for the next boot.
	Staged

	// NotInstalled means that the installation of a Talos version did not start.
	NotInstalled
	// Pulled means that the machine has the installer, and runs it in the call that reboots it.
	Pulled
	// Installing means that the installer was started, and that its result is unknown.
	Installing
	// Installed means that the next boot after the installation starts the new version.
	Installed
	// InstallFailed means that the installer has failed after it may have changed the default boot entry.
	InstallFailed
	// Withdrawing means that a rollback may have been sent, so that the machine does not boot the installed version.
	Withdrawing

	// Postponed means that the drain timed out. The change is retried after the other machines.
	Postponed
	// Kept means that the machine is healthy with the change.
	Kept
	// Reverted means that the change failed, and that the machine has its previous state.
	Reverted
)

// IsOpen reports whether the change has no result yet.
func (c Change) IsOpen() bool { return c != None && c != Kept && c != Reverted }

// IsRunning reports whether the change is open and is not postponed.
func (c Change) IsRunning() bool { return c.IsOpen() && c != Postponed }

// IsSent reports whether the change is running, and the machine may have received it.
func (c Change) IsSent() bool { return c.IsRunning() && c != Draining }

// NeedsOnlyReboot reports whether the installation of a Talos version has no step left before the reboot.
func (c Change) NeedsOnlyReboot() bool { return c == Pulled || c == Installed || c == InstallFailed }
