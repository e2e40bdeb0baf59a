package simulator

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/siderolabs/talos/pkg/machinery/api/common"
	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"github.com/siderolabs/talos/pkg/machinery/client"
	machinetype "github.com/siderolabs/talos/pkg/machinery/config/machine"
	"github.com/siderolabs/talos/pkg/machinery/constants"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/types/known/emptypb"
)

// received reads a stream to its end and says of each message what say does.
func received[T any](t *testing.T, stream grpc.ServerStreamingClient[T], err error, say func(*T) string) []string {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
	var out []string
	for {
		msg, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			return out
		}
		if err != nil {
			t.Fatal(err)
		}
		out = append(out, say(msg))
	}
}

func TestFiles(t *testing.T) {
	f := newFakeEtcdFleet(t)
	c := newTestCluster(t, endpointOf(f))
	m := configured(t, f, c, "cp", machinetype.TypeControlPlane)
	cl := c.client(t, m).MachineClient
	logs := filepath.Join(m.disks.dir, "log")
	for name, size := range map[string]int{"a/deep/3": 3, "a/5": 5, "b/7": 7, "11": 11} {
		if err := os.MkdirAll(filepath.Dir(filepath.Join(logs, name)), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(logs, name), make([]byte, size), 0o600); err != nil {
			t.Fatal(err)
		}
	}

	for _, tc := range []struct {
		reason string
		in     *machine.ListRequest
		want   []string
	}{
		{"one level", &machine.ListRequest{Root: "/var/log"}, []string{".", "11", "a", "b"}},
		{"without the slash", &machine.ListRequest{Root: "var/log/"}, []string{".", "11", "a", "b"}},
		{"two levels", &machine.ListRequest{Root: "/var/log", Recurse: true, RecursionDepth: 2}, []string{".", "11", "a", "a/5", "a/deep", "b", "b/7"}},
		{"all", &machine.ListRequest{Root: "/var/log", Recurse: true}, []string{".", "11", "a", "a/5", "a/deep", "a/deep/3", "b", "b/7"}},
		{
			"directories", &machine.ListRequest{Root: "/var/log", Types: []machine.ListRequest_Type{machine.ListRequest_DIRECTORY}},
			[]string{".", "a", "b"},
		},
		{"a file", &machine.ListRequest{Root: "/etc/hostname"}, []string{"hostname"}},
		{"the root", &machine.ListRequest{}, []string{".", "etc", "proc", "sys", "var"}},
	} {
		t.Run("list "+tc.reason, func(t *testing.T) {
			stream, err := cl.List(testContext(t), tc.in)
			got := received(t, stream, err, (*machine.FileInfo).GetRelativeName)
			if diff := cmp.Diff(tc.want, got); diff != "" {
				t.Errorf("-want, +got:\n%s", diff)
			}
		})
	}

	own := int64(0) // what a directory itself takes
	if info, err := os.Stat(logs); err == nil {
		own = info.Size()
	}
	for _, tc := range []struct {
		reason string
		in     *machine.DiskUsageRequest
		want   map[string]int64
	}{
		{"as a whole", &machine.DiskUsageRequest{RecursionDepth: 1}, map[string]int64{".": 4*own + 26}},
		{"a level deeper", &machine.DiskUsageRequest{RecursionDepth: 2}, map[string]int64{".": 4*own + 26, "a": 2*own + 8, "b": own + 7}},
		{"files too", &machine.DiskUsageRequest{RecursionDepth: 2, All: true}, map[string]int64{".": 4*own + 26, "a": 2*own + 8, "b": own + 7, "11": 11}},
		{"big ones", &machine.DiskUsageRequest{Threshold: 2*own + 1}, map[string]int64{".": 4*own + 26, "a": 2*own + 8}},
		{"small ones", &machine.DiskUsageRequest{Threshold: -8, All: true}, map[string]int64{"a/deep/3": 3, "a/5": 5, "b/7": 7}},
	} {
		t.Run("usage "+tc.reason, func(t *testing.T) {
			tc.in.Paths = []string{"/nope", "/var/log", "/etc"}
			stream, err := cl.DiskUsage(testContext(t), tc.in)
			got := map[string]int64{}
			received(t, stream, err, func(i *machine.DiskUsageInfo) string {
				if i.GetError() == "" {
					got[i.GetRelativeName()] = i.GetSize()
				}
				return ""
			})
			if diff := cmp.Diff(tc.want, got); diff != "" {
				t.Errorf("-want, +got:\n%s", diff)
			}
		})
	}

	read := func(path string) func(context.Context, *client.Client) error {
		return func(ctx context.Context, c *client.Client) error {
			r, err := c.Read(ctx, path)
			if err == nil {
				_, err = io.Copy(io.Discard, r)
			}
			return err
		}
	}
	checkCalls(t, c.client(t, m), []call{
		{"a file", read("/var/log/a/5"), codes.OK, ""},
		{"a directory", read("/var/log"), codes.Unknown, "path must be a regular file"},
		{"nothing", read("/nope"), codes.NotFound, "stat /nope: no such file or directory"},
	})
}

// TestUsage wants what a machine says of itself to agree, and to stay as it is.
func TestUsage(t *testing.T) {
	f := newFakeEtcdFleet(t)
	c := newTestCluster(t, endpointOf(f))
	m := bootstrapped(t, f, c, "cp")
	ctx, cl := testContext(t), c.client(t, m)
	await(t, m, "the static pods", func(m *Machine) bool { return len(m.system().pods.running()) == 3 })

	processes := func() (pids map[string]int32, memory uint64) {
		reply, err := cl.Processes(ctx)
		if err != nil {
			t.Fatal(err)
		}
		pids = map[string]int32{}
		for _, p := range reply.GetMessages()[0].GetProcesses() {
			pids[p.GetExecutable()] = p.GetPid()
			memory += p.GetResidentMemory()
		}
		return pids, memory
	}
	pids, taken := processes()
	if again, _ := processes(); !cmp.Equal(pids, again) {
		t.Errorf("the same processes have other PIDs: %v, then %v", pids, again)
	}
	memory, err := cl.Memory(ctx)
	if err != nil {
		t.Fatal(err)
	}
	if is := memory.GetMessages()[0].GetMeminfo(); is.GetMemtotal() != 4<<20 || is.GetMemtotal()-is.GetMemfree() != (taken+kernelMemory)/1024 {
		t.Errorf("memory: %v; the processes take %d bytes", is, taken)
	}

	containers := func(namespace string, driver common.ContainerDriver) map[string]uint32 {
		reply, err := cl.Containers(ctx, namespace, driver)
		if err != nil {
			t.Fatal(err)
		}
		out := map[string]uint32{}
		for _, c := range reply.GetMessages()[0].GetContainers() {
			id := c.GetId()
			if i := strings.LastIndex(id, ":"); i >= 0 {
				id = id[:i] // without the part that differs from run to run
			}
			out[id] = c.GetPid()
		}
		return out
	}
	pod := "kube-system/kube-scheduler-" + m.Hostname()
	if got := containers(constants.K8sContainerdNamespace, common.ContainerDriver_CRI); len(got) != 6 ||
		got[pod] != 0 || got[pod+":kube-scheduler"] != uint32(pids["/usr/local/bin/kube-scheduler"]) {
		t.Errorf("containers of Kubernetes: %v; processes: %v", got, pids)
	}
	want := map[string]uint32{"apid": uint32(pids["/apid"]), "trustd": uint32(pids["/trustd"])}
	if diff := cmp.Diff(want, containers(constants.SystemContainerdNamespace, common.ContainerDriver_CONTAINERD)); diff != "" {
		t.Errorf("containers of Talos: -want, +got:\n%s", diff)
	}

	sockets, err := cl.Netstat(ctx, &machine.NetstatRequest{
		L4Proto: &machine.NetstatRequest_L4Proto{Tcp: true}, Netns: &machine.NetstatRequest_NetNS{Hostnetwork: true},
		Feature: &machine.NetstatRequest_Feature{Pid: true}, Filter: machine.NetstatRequest_CONNECTED,
	})
	if err != nil {
		t.Fatal(err)
	}
	if got := sockets.GetMessages()[0].GetConnectrecord(); len(got) == 0 || got[0].GetLocalport() != constants.ApidPort ||
		got[0].GetProcess().GetPid() != uint32(pids["/apid"]) || got[0].GetRemoteport() == 0 {
		t.Errorf("connections: %v, want the test's own", got)
	}

	mounts, err := cl.MachineClient.Mounts(ctx, &emptypb.Empty{})
	if err != nil {
		t.Fatal(err)
	}
	if got := mounts.GetMessages()[0].GetStats(); len(got) != 1 || got[0].GetMountedOn() != "/var" || got[0].GetFilesystem() != "/dev/sda6" ||
		got[0].GetAvailable() == 0 || got[0].GetAvailable() >= got[0].GetSize() {
		t.Errorf("mounts: %v", got)
	}
}
