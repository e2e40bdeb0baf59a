package talos

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/siderolabs/talos/pkg/machinery/api/common"
	machineapi "github.com/siderolabs/talos/pkg/machinery/api/machine"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/emptypb"
)

// installTimeout is long enough for an installer on a slow disk.
const installTimeout = 20 * time.Minute

// InstallTalos runs a previously pulled installer image. It installs the new Talos version next to the running version, which keeps
// running until the next reboot. If the installer fails, the error includes its last line of output. Its class is
// Rejected if the installer has stopped before it wrote anything, and Partial otherwise.
func (c *Client) InstallTalos(ctx context.Context, image string) error {
	// Talos looks the installer up by its exact stored name, which differs from a reference with both a tag and a digest. A pull returns
	// that name, and downloads nothing if the machine has the image.
	name, err := c.pullImage(ctx, image, SystemImages)
	if err != nil {
		return err
	}
	a := attempt{timeout: max(installTimeout, c.request), write: true}
	return c.call(ctx, "install a new Talos version", a, func(ctx context.Context, n *conn) error {
		stream, err := machineapi.NewLifecycleServiceClient(n.grpc).Upgrade(ctx, &machineapi.LifecycleServiceUpgradeRequest{
			Containerd: &common.ContainerdInstance{Driver: common.ContainerDriver_CRI, Namespace: common.ContainerdNamespace_NS_SYSTEM},
			Source:     &machineapi.InstallArtifactsSource{ImageName: name},
		})
		if err != nil {
			return err
		}
		output := ""
		for { // Read the whole stream: Talos stops the installer if the client disconnects.
			r, err := stream.Recv()
			if errors.Is(err, io.EOF) {
				return responseError(Ambiguous, "the installer returned no exit code")
			}
			if strings.Contains(status.Convert(err).Message(), "not found in containerd store") {
				return responseError(
					NotReady,
					normalizeMessage(redactSecrets(status.Convert(err).Message())),
				) // The code is Internal, but the installer never started.
			}
			if err != nil {
				return err
			}
			if output += r.GetProgress().GetMessage(); len(output) > maxText {
				output = output[len(output)-maxText:]
			}
			if code, ok := r.GetProgress().GetResponse().(*machineapi.LifecycleServiceInstallProgress_ExitCode); ok {
				return installerExitError(code.ExitCode, output)
			}
		}
	})
}

// InstallerRuns reports whether an installer is running on the machine, including one that another client started.
func (c *Client) InstallerRuns(ctx context.Context) (bool, error) {
	return read(ctx, c, "list the processes", installerRuns)
}

func installerRuns(ctx context.Context, n *conn) (bool, error) {
	m, err := singleMessage(n.machine.Processes(ctx, &emptypb.Empty{}))
	return slices.ContainsFunc(m.GetProcesses(), func(p *machineapi.ProcessInfo) bool {
		return p.GetCommand() == "installer" || strings.HasSuffix(p.GetExecutable(), "/installer") // Either field may be empty.
	}), err
}

// exitCodes describes the exit codes of the installer. Up to Talos 1.13, every failure has exit code 1.
var exitCodes = map[int32]string{
	2: "invalid input",
	3: "not supported",
	4: "environment",
	5: "missing dependency",
	6: "I/O error",
	7: "installation",
}

// installerExitError converts an installer exit code to an error. The RPC succeeds even if the installer fails.
func installerExitError(code int32, output string) error {
	if code == 0 {
		return nil
	}
	lines := strings.Split(strings.TrimSpace(strings.ToValidUTF8(output, "")), "\n")
	last := strings.TrimPrefix(strings.TrimSpace(lines[len(lines)-1]), "* ") // Strip the bullet of a multi-error list.
	ended := fmt.Sprintf("the installer exited with code %d", code)
	if means := exitCodes[code]; means != "" {
		ended += " (" + means + ")"
	}
	class := Partial
	if slices.ContainsFunc(validationFailures, func(text string) bool { return strings.Contains(output, text) }) {
		class = Rejected
	}
	return responseError(class, ended+": "+normalizeMessage(redactSecrets(last)))
}

// validationFailures are the errors with which an installer ends before it opens the disk. It undoes nothing after any other error.
var validationFailures = []string{"error loading machine configuration", "machine configuration is invalid", "pre-flight checks failed"}

// defaultEntryPath is the UEFI variable that names the image that systemd-boot starts next.
const defaultEntryPath = "/sys/firmware/efi/efivars/LoaderEntryDefault-4a67b082-0a4c-41cf-b6c7-440b29bb8c4f"

// DefaultBootEntry returns the file name of the image that systemd-boot starts next. It is empty with GRUB, and on a disk image that was
// never upgraded.
func (c *Client) DefaultBootEntry(ctx context.Context) (string, error) {
	const maxVariable, attributeBytes = 512, 4
	variable, err := c.readFile(ctx, "read the default boot entry", defaultEntryPath, maxVariable)
	if ClassOf(err) == NotFound {
		return "", nil
	}
	// The name is ASCII text in UTF-16.
	return strings.ToValidUTF8(strings.ReplaceAll(variable[min(attributeBytes, len(variable)):], "\x00", ""), "?"), err
}

// UpgradeTalos installs a different Talos version and reboots the machine into it. Talos downloads the installer again before it
// responds, which can take minutes, and starts the upgrade afterwards. Talos also drains the Node, and rejects the call while an etcd
// member is unhealthy.
func (c *Client) UpgradeTalos(ctx context.Context, image string, mode RebootMode) error {
	request := &machineapi.UpgradeRequest{Image: image}
	if mode == PowerCycle {
		request.RebootMode = machineapi.UpgradeRequest_POWERCYCLE
	}
	a := attempt{timeout: max(pullTimeout+validateTimeout, c.request), write: true}
	return c.call(ctx, "upgrade Talos", a, func(ctx context.Context, n *conn) error {
		//nolint:staticcheck // The replacement API loses kernel arguments and is not available in Talos 1.12.
		_, err := n.machine.Upgrade(ctx, request)
		if status.Code(err) == codes.Unknown { // Talos 1.12 uses this code to reject an upgrade before starting it.
			return responseError(NotReady, normalizeMessage(redactSecrets(status.Convert(err).Message())))
		}
		return err
	})
}

// validateTimeout covers the checks after the download: Talos runs the image once and queries all etcd members.
const validateTimeout = 2 * time.Minute

// CauseOf returns the cause of a failed call, without the operation and the address.
func CauseOf(err error) string {
	if e := (*Error)(nil); errors.As(err, &e) {
		return e.Err.Error()
	}
	return err.Error()
}
