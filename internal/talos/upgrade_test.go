package talos

import (
	"context"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/siderolabs/talos/pkg/machinery/api/common"
	machineapi "github.com/siderolabs/talos/pkg/machinery/api/machine"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/testing/protocmp"
)

const installer = "factory.talos.dev/metal-installer/1:v1.14.1"

// TestInstallTalos: whether a machine has the other version is told by an exit code, and why not by the last line before it.
func TestInstallTalos(t *testing.T) {
	says := func(text string) *machineapi.LifecycleServiceInstallProgress {
		return &machineapi.LifecycleServiceInstallProgress{Response: &machineapi.LifecycleServiceInstallProgress_Message{Message: text}}
	}
	ends := func(code int32) *machineapi.LifecycleServiceInstallProgress {
		return &machineapi.LifecycleServiceInstallProgress{Response: &machineapi.LifecycleServiceInstallProgress_ExitCode{ExitCode: code}}
	}
	cases := map[string]struct {
		reason string
		says   []*machineapi.LifecycleServiceInstallProgress
		fails  error
		want   Class
		words  string
	}{
		"Installed": {
			reason: "Zero is the only good end.", says: []*machineapi.LifecycleServiceInstallProgress{says("running\n"), ends(0)},
		},
		"Fails": {
			reason: "Up to 1.13 each failure has the same code, and its text comes twice, with the usage in between.", want: Partial,
			says: []*machineapi.LifecycleServiceInstallProgress{
				says("Error: no space left on device\nUsage:\n  installer install [flags]\n"), says("\nno space left on device\n"), ends(1),
			},
			words: "the installer exited with code 1: no space left on device",
		},
		"InvalidConfig": {
			reason: "From 1.14 on there is a code for each kind. What is wrong is a list, of which the last entry is told.",
			want:   Rejected,
			says: []*machineapi.LifecycleServiceInstallProgress{
				says("machine configuration is invalid: 1 error occurred:\n\t* v1alpha1.Config: 1 error occurred:\n" +
					"\t* kubelet image is not valid: version of Kubernetes 1.31.1 is too old to be used with Talos 1.14.1\n\n\n\n"), ends(2),
			},
			words: "the installer exited with code 2 (invalid input): kubelet image is not valid: version of Kubernetes 1.31.1 is too old to be " +
				"used with " +
				"Talos 1.14.1",
		},
		"VersionPath": {
			reason: "The same for the way from one version to another.",
			want:   Rejected,
			says: []*machineapi.LifecycleServiceInstallProgress{
				says("pre-flight checks failed: host version 1.11.6 is too old to upgrade to Talos 1.14.1\n"), ends(4),
			},
			words: "the installer exited with code 4 (environment): pre-flight checks failed: host version 1.11.6 is too old to upgrade to Talos " +
				"1.14.1",
		},
		"NoCode": {
			reason: "It may have written something.", says: []*machineapi.LifecycleServiceInstallProgress{says("running\n")}, want: Ambiguous,
			words: "no exit code",
		},
		"Busy": {
			reason: "Another installation is under way, and nothing has begun.", want: NotReady,
			fails: status.Error(codes.FailedPrecondition, "another installation/upgrade is already in progress"),
			words: "already in progress",
		},
		"ImageGone": {
			reason: "The installer never started, so the outcome is not ambiguous.", want: NotReady,
			fails: status.Error(codes.Internal, `upgrade failed: installer image "x" not found in containerd store: not found`),
			words: "not found",
		},
	}
	const stored = "factory.talos.dev/metal-installer/1@sha256:0123"
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			m, c := running(t)
			m.pull = func(s machineapi.ImageService_PullServer) error {
				return s.Send(&machineapi.ImageServicePullResponse{Response: &machineapi.ImageServicePullResponse_Name{Name: stored}})
			}
			m.install = func(s machineapi.LifecycleService_UpgradeServer) error {
				for _, p := range tc.says {
					if err := s.Send(&machineapi.LifecycleServiceUpgradeResponse{Progress: p}); err != nil {
						return err
					}
				}
				return tc.fails
			}
			err := c.InstallTalos(t.Context(), installer)
			if ClassOf(err) != tc.want || (err != nil && !strings.HasSuffix(CauseOf(err), tc.words)) {
				t.Errorf("\n%s\ngot class %v, want %v, ending in %q: %v", tc.reason, ClassOf(err), tc.want, tc.words, err)
			}
			store := &common.ContainerdInstance{Driver: common.ContainerDriver_CRI, Namespace: common.ContainerdNamespace_NS_SYSTEM}
			want := []any{
				&machineapi.ImageServicePullRequest{Containerd: store, ImageRef: installer},
				&machineapi.LifecycleServiceUpgradeRequest{Containerd: store, Source: &machineapi.InstallArtifactsSource{ImageName: stored}},
			}
			if diff := cmp.Diff(want, m.asked(), protocmp.Transform()); diff != "" {
				t.Errorf("\n%s\nrequests: -want +got:\n%s", tc.reason, diff)
			}
		})
	}
}

// TestInstallerRuns: a machine that tells nothing must not count as one on which none runs.
func TestInstallerRuns(t *testing.T) {
	list := func(all ...*machineapi.ProcessInfo) *machineapi.ProcessesResponse {
		return &machineapi.ProcessesResponse{Messages: []*machineapi.Process{{Processes: all}}}
	}
	etcd := &machineapi.ProcessInfo{Command: "etcd", Executable: "/usr/local/bin/etcd"}
	for name, tc := range map[string]struct {
		says *machineapi.ProcessesResponse
		err  error
		want bool
	}{
		"None":       {says: list(etcd)},
		"Executable": {says: list(etcd, &machineapi.ProcessInfo{Executable: "/bin/installer"}), want: true},
		"Command":    {says: list(etcd, &machineapi.ProcessInfo{Command: "installer"}), want: true},
		"Silent":     {says: list(), err: status.Error(codes.PermissionDenied, "not authorized")},
	} {
		t.Run(name, func(t *testing.T) {
			m, c := running(t)
			m.unary = func(context.Context, string, any) (any, error) { return tc.says, tc.err }
			if got, err := c.InstallerRuns(t.Context()); got != tc.want || (err != nil) != (tc.err != nil) {
				t.Errorf("got %v and %v", got, err)
			}
		})
	}
}

// TestUpgradeTalos: the older call refuses with no code of its own, before it does anything. So it may be made again, and its end is no
// secret.
func TestUpgradeTalos(t *testing.T) {
	const sick = "error validating etcd for upgrade: etcd member 00000000000000a1 is not healthy; all members must be healthy to perform an upgrade"
	cases := map[string]struct {
		reason string
		err    error
		want   Class
	}{
		"Begins":  {reason: "It answers before it has begun."},
		"Refuses": {reason: "Nothing has happened to the machine.", err: status.Error(codes.Unknown, sick), want: NotReady},
		"Breaks": {
			reason: "It may be on its way.", err: status.Error(codes.Unavailable, "transport is closing"), want: Ambiguous,
		},
	}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			m, c := running(t)
			m.unary = func(context.Context, string, any) (any, error) {
				return &machineapi.UpgradeResponse{Messages: []*machineapi.Upgrade{{}}}, tc.err
			}
			err := c.UpgradeTalos(t.Context(), installer, Kexec)
			if ClassOf(err) != tc.want || (tc.want == NotReady && !strings.HasPrefix(CauseOf(err), "error validating etcd for upgrade: ")) {
				t.Errorf("\n%s\ngot class %v, want %v: %v", tc.reason, ClassOf(err), tc.want, err)
			}
			if diff := cmp.Diff([]any{&machineapi.UpgradeRequest{Image: installer}}, m.asked(), protocmp.Transform()); diff != "" {
				t.Errorf("\n%s\nrequests: -want +got:\n%s", tc.reason, diff)
			}
		})
	}
}
