package talos

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/siderolabs/talos/pkg/machinery/api/common"
	machineapi "github.com/siderolabs/talos/pkg/machinery/api/machine"
	"github.com/siderolabs/talos/pkg/machinery/constants"
	"google.golang.org/grpc"
)

// snapshotTimeout is long enough to transfer the largest database that etcd supports over a slow connection.
const snapshotTimeout = 30 * time.Minute

// Snapshot streams the database of the machine's etcd member to a writer, followed by its checksum. A truncated stream can end without an
// error, so the caller must verify the checksum.
func (c *Client) Snapshot(ctx context.Context, to io.Writer) error {
	return c.call(ctx, "take an etcd snapshot", attempt{timeout: max(snapshotTimeout, c.request)}, func(ctx context.Context, n *conn) error {
		stream, err := n.machine.EtcdSnapshot(ctx, &machineapi.EtcdSnapshotRequest{})
		if err != nil {
			return err
		}
		return copyStream(stream, to)
	})
}

// etcdDatabasePath is the database file of an etcd member.
const etcdDatabasePath = constants.EtcdDataPath + "/member/snap/db"

// EtcdDatabase streams the database file of the machine's etcd member. Unlike Snapshot, it works while etcd serves no clients. The file has
// no checksum, and Talos ends the stream normally after a read error, so the caller must verify the content.
func (c *Client) EtcdDatabase(ctx context.Context, to io.Writer) error {
	a := attempt{timeout: max(snapshotTimeout, c.request)}
	return c.call(ctx, "read the etcd database file", a, func(ctx context.Context, n *conn) error {
		stream, err := n.machine.Read(ctx, &machineapi.ReadRequest{Path: etcdDatabasePath})
		if err != nil {
			return err
		}
		return copyStream(stream, to)
	})
}

// copyStream copies a gRPC data stream to a writer.
func copyStream(stream grpc.ServerStreamingClient[common.Data], to io.Writer) error {
	for {
		data, err := stream.Recv()
		switch {
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return err
		case data.GetMetadata().GetError() != "": //nolint:staticcheck // Talos before 1.14 reports errors only in this deprecated field.
			return responseError(Other, redactSecrets(data.GetMetadata().GetError())) //nolint:staticcheck // See above.
		}
		if _, err := to.Write(data.GetBytes()); err != nil {
			return &Error{Class: Canceled, Err: fmt.Errorf("cannot store the data: %w", err)}
		}
	}
}
