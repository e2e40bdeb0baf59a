package simulator

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"github.com/siderolabs/talos/pkg/machinery/client"
	machinetype "github.com/siderolabs/talos/pkg/machinery/config/machine"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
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
