package upgrade

import "github.com/maesh/provider-ichor/apis/phase"

// An InstallerAction is one part of the step InstallTalos.
type InstallerAction int

// Actions of an installation. Pull and Install run in the background, and later reconciles handle their results.
const (
	// Pull downloads the installer, and ReportFailedPull ends the attempt.
	Pull InstallerAction = 1 + iota
	ReportFailedPull
	// RecordPulled completes the step for a machine that installs in the call that reboots it.
	RecordPulled
	// Install records the boot and then starts the installer. RecordResult records how it has ended.
	Install
	RecordResult
	// AwaitInstaller waits for an installer whose result this process does not have.
	AwaitInstaller
	// Resume keeps the installation of a change that was postponed.
	Resume
)

// An Installer describes the next installation of a machine.
type Installer struct {
	// Recorded is zero unless the change record is for the same image.
	Recorded Installation
	// BootID is the current boot. WithReboot is true if the machine installs only in the call that reboots it.
	BootID     string
	WithReboot bool
	// Ended is the last call of this process for the image that has ended: Pull, Install in the current boot, or zero.
	Ended InstallerAction
	// HasFailed is true if that call has returned an error.
	HasFailed bool
}

// Next returns the next action. The installer never runs twice in one boot, because the second run would overwrite the running version
// and make a rollback impossible.
func (i Installer) Next() InstallerAction {
	isInThisBoot := i.Recorded.BootID != "" && i.Recorded.BootID == i.BootID
	switch {
	case i.Recorded.Phase == phase.Pulled, i.Recorded.Phase.NeedsOnlyReboot() && isInThisBoot:
		return Resume
	case i.Ended == Install:
		return RecordResult
	case isInThisBoot:
		return AwaitInstaller
	case i.Ended != Pull:
		return Pull
	case i.HasFailed:
		return ReportFailedPull
	case i.WithReboot:
		return RecordPulled
	}
	return Install
}

// IsRepetition reports whether Install follows an installation with an unknown result.
func (i Installer) IsRepetition() bool { return i.Recorded.Phase == phase.Installing }
