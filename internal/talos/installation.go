package talos

import (
	"context"

	"github.com/siderolabs/talos/pkg/machinery/resources/block"
	"github.com/siderolabs/talos/pkg/machinery/resources/runtime"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// An Installation is the state of a first installation of Talos 1.14 or later, or zero. Unlike earlier versions, Talos stays in stage
// booting until the reboot, accepts configurations, and retries a failed installer.
type Installation int

const (
	// PreparingInstaller means that the machine has no system disk, and is selecting one, pulling the installer or waiting to retry.
	PreparingInstaller Installation = 1 + iota
	// WritingDisk means that the installer is running or has written the disk.
	WritingDisk
	// InstallerFailed means that Talos has taken the partitions of a failed installer for an installation, and continues to boot.
	InstallerFailed
)

// writesAfterFailure is the least version of a status that has passed through the phases installing, failed and installed. After a boot
// from the disk, Talos writes it once, and again only for a new installer image.
const writesAfterFailure = 3

type newMachineKey struct{}

// ForNewMachine returns a context in which Status also reads the installation of a running machine. A machine whose installer has
// failed can finish its boot within seconds. The read is an additional call, so established machines are spared it.
func ForNewMachine(ctx context.Context, isNew bool) context.Context {
	return context.WithValue(ctx, newMachineKey{}, isNew)
}

// ReadsInstallation reports whether Status reads the installation of a machine in a stage.
func ReadsInstallation(ctx context.Context, stage string) bool {
	isNew, _ := ctx.Value(newMachineKey{}).(bool)
	return stage == runtime.MachineStageBooting.String() || stage == runtime.MachineStageRebooting.String() ||
		(isNew && stage == runtime.MachineStageRunning.String())
}

// readInstallation returns the state of the installation, and the error of its last attempt.
func readInstallation(ctx context.Context, n *conn) (_ Installation, cause string, _ error) {
	r, err := getResource[*runtime.UnattendedInstallStatus](
		ctx, n, runtime.NamespaceName, runtime.UnattendedInstallStatusType, runtime.UnattendedInstallStatusID,
	)
	switch {
	case ClassOf(err) == NotFound, status.Code(err) == codes.PermissionDenied: // Talos before 1.14 denies the unknown type.
		return 0, "", nil
	case err != nil:
		return 0, "", err
	case r.TypedSpec().Phase == runtime.UnattendedInstallPhaseInstalled && r.Metadata().Version().Value() >= writesAfterFailure:
		return InstallerFailed, "", nil
	case r.TypedSpec().Phase == runtime.UnattendedInstallPhaseInstalled:
		return 0, "", nil
	case r.TypedSpec().Phase == runtime.UnattendedInstallPhaseWaitingForReboot:
		return WritingDisk, "", nil
	}
	cause = normalizeMessage(redactSecrets(r.TypedSpec().Error))
	if runs, err := installerRuns(ctx, n); runs || err != nil {
		return WritingDisk, cause, err
	}
	_, err = getResource[*block.SystemDisk](ctx, n, block.NamespaceName, block.SystemDiskType, block.SystemDiskID)
	if ClassOf(err) != NotFound {
		return WritingDisk, cause, err
	}
	return PreparingInstaller, cause, nil
}
