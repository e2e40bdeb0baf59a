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

// installTimeout covers an installer on a slow disk.
const installTimeout = 20 * time.Minute

// InstallTalos runs an installer image that was pulled: it installs its version beside the one that runs, which goes on. Any reboot boots
// the new one. What the installer refuses has the class Rejected, with its last words.
func (c *Client) InstallTalos(ctx context.Context, image string) error {
	// Talos looks the installer up by its exact stored name, which differs from a reference with both a tag and a digest. A pull returns
	// that name, and downloads nothing if the machine has the image.
	name, err := c.pullImage(ctx, image, SystemImages)
	if err != nil {
		return err
	}
	a := attempt{timeout: max(installTimeout, c.request), write: true}
	return c.call(ctx, "install another version of Talos", a, func(ctx context.Context, n *conn) error {
		stream, err := machineapi.NewLifecycleServiceClient(n.grpc).Upgrade(ctx, &machineapi.LifecycleServiceUpgradeRequest{
			Containerd: &common.ContainerdInstance{Driver: common.ContainerDriver_CRI, Namespace: common.ContainerdNamespace_NS_SYSTEM},
			Source:     &machineapi.InstallArtifactsSource{ImageName: name},
		})
		if err != nil {
			return err
		}
		said := ""
		for { // To the end: Talos stops the installer of a caller who does not listen.
			r, err := stream.Recv()
			if errors.Is(err, io.EOF) {
				return answer(Ambiguous, "the installer gave no exit code")
			}
			if strings.Contains(status.Convert(err).Message(), "not found in containerd store") {
				return answer(NotReady, tidy(scrub(status.Convert(err).Message()))) // The code is Internal, but the installer never started.
			}
			if err != nil {
				return err
			}
			if said += r.GetProgress().GetMessage(); len(said) > maxText {
				said = said[len(said)-maxText:]
			}
			if code, ok := r.GetProgress().GetResponse().(*machineapi.LifecycleServiceInstallProgress_ExitCode); ok {
				return exited(code.ExitCode, said)
			}
		}
	})
}

// InstallerRuns reports whether an installer runs on the machine, whoever began it.
func (c *Client) InstallerRuns(ctx context.Context) (bool, error) {
	runs := false
	err := c.read(ctx, "list the processes", func(ctx context.Context, n *conn) error {
		m, err := only(n.machine.Processes(ctx, &emptypb.Empty{}))
		if err != nil {
			return err
		}
		runs = slices.ContainsFunc(m.GetProcesses(), func(p *machineapi.ProcessInfo) bool {
			return p.GetCommand() == "installer" || strings.HasSuffix(p.GetExecutable(), "/installer") // Either may not be readable.
		})
		return nil
	})
	return runs, err
}

// exitCodes are what an installer means by a code. Up to Talos 1.13 it ends with 1, whatever went wrong.
var exitCodes = map[int32]string{
	2: "invalid input",
	3: "not supported",
	4: "environment",
	5: "missing dependency",
	6: "input or output",
	7: "installation",
}

// exited is what the exit code of an installer means. A failed one still ends its call without an error.
func exited(code int32, said string) error {
	if code == 0 {
		return nil
	}
	lines := strings.Split(strings.TrimSpace(strings.ToValidUTF8(said, "")), "\n")
	last := strings.TrimPrefix(strings.TrimSpace(lines[len(lines)-1]), "* ") // Of a list, too.
	ended := fmt.Sprintf("the installer ended with exit code %d", code)
	if means := exitCodes[code]; means != "" {
		ended += " (" + means + ")"
	}
	return answer(Rejected, ended+": "+tidy(scrub(last)))
}

// UpgradeTalos has the machine install another version of Talos and reboot into it. Talos downloads the installer again before it
// responds, which can take minutes, and starts the upgrade afterwards. It drains the Node itself, and refuses while an etcd member is
// unhealthy.
func (c *Client) UpgradeTalos(ctx context.Context, image string) error {
	a := attempt{timeout: max(pullTimeout+validateTimeout, c.request), write: true}
	return c.call(ctx, "upgrade Talos", a, func(ctx context.Context, n *conn) error {
		//nolint:staticcheck // The way that replaces it loses kernel arguments, and Talos 1.12 does not have it.
		_, err := n.machine.Upgrade(ctx, &machineapi.UpgradeRequest{Image: image})
		if status.Code(err) == codes.Unknown { // So Talos 1.12 refuses, before it begins.
			return answer(NotReady, tidy(scrub(status.Convert(err).Message())))
		}
		return err
	})
}

// validateTimeout covers the checks after the download: Talos runs the image once and queries all etcd members.
const validateTimeout = 2 * time.Minute

// Says is what the machine said to a call that failed, without what was tried and where.
func Says(err error) string {
	if e := (*Error)(nil); errors.As(err, &e) {
		return e.Err.Error()
	}
	return err.Error()
}
