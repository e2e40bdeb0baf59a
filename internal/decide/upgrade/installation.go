package upgrade

import (
	"strings"
	"time"

	"github.com/maesh/provider-ichor/apis/phase"
	"github.com/maesh/provider-ichor/internal/compat"
	"github.com/maesh/provider-ichor/internal/decide/facts"
)

const (
	// installerStart is how long an install request from a terminated process may still be in transit.
	installerStart = time.Minute
	// installerHang is the time after which an installer is assumed to be done. An installer can block indefinitely on output that no caller
	// reads.
	installerHang = 30 * time.Minute
)

// InstallerEnded uses the age of an installer without a recorded result to determine whether it has ended. tracked is true if this
// process knows the result. If the return value is unknown, the caller must query the machine.
//
// A second installation in one boot would overwrite the running version, and a reboot would interrupt the installer.
func InstallerEnded(age time.Duration, tracked bool) facts.Known[bool] {
	switch {
	case age < installerStart || tracked:
		return facts.Of(false)
	case age > installerHang:
		return facts.Of(true)
	}
	return facts.Unknown[bool]("the installer may still be running")
}

// ReplacedBootEntry reports whether an upgrade has installed an image that the machine does not run. Talos has two boot entries, so that
// installation has replaced the image that the machine ran before.
func ReplacedBootEntry(version string, last Installation, live facts.Live) bool {
	running, known := live.TalosVersion.Get()
	isBeforeReboot := last.BootID == "" || facts.Is(live.BootID, last.BootID)
	return known && (last.Phase == phase.Pulled || last.BootID != "") && (isBeforeReboot || compat.Newer(version, running))
}

// EntryChanged reports whether the installation of a version has made it the default entry of systemd-boot. An installer may also set the
// entry to the running image first. Without an entry, systemd-boot starts the newest image, which may be a partial copy.
func EntryChanged(before, after, version string) facts.Known[bool] {
	if after == "" {
		return facts.Unknown[bool]("systemd-boot has no default entry")
	}
	installed, _, _ := strings.Cut(strings.TrimSuffix(after, ".efi"), "~")
	return facts.Of(!strings.EqualFold(after, before) && strings.EqualFold(installed, "Talos-"+version))
}
