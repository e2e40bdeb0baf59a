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

// snapshotTimeout covers a database of the largest size that etcd supports, over a slow line.
const snapshotTimeout = 30 * time.Minute

// Snapshot writes the database of the machine's own member of etcd to somebody, with the hash of it behind. A stream that breaks off may
// end like one that is whole: the hash tells.
func (c *Client) Snapshot(ctx context.Context, to io.Writer) error {
	return c.call(ctx, "take a snapshot of etcd", attempt{timeout: max(snapshotTimeout, c.request)}, func(ctx context.Context, n *conn) error {
		stream, err := n.machine.EtcdSnapshot(ctx, &machineapi.EtcdSnapshotRequest{})
		if err != nil {
			return err
		}
		return receive(stream, to)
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
		return receive(stream, to)
	})
}

// receive copies a stream to a writer.
func receive(stream grpc.ServerStreamingClient[common.Data], to io.Writer) error {
	for {
		data, err := stream.Recv()
		switch {
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return err
		case data.GetMetadata().GetError() != "": //nolint:staticcheck // Machines before 1.14 have no other way to say it.
			return answer(Other, scrub(data.GetMetadata().GetError())) //nolint:staticcheck // See above.
		}
		if _, err := to.Write(data.GetBytes()); err != nil {
			return &Error{Class: Canceled, Err: fmt.Errorf("cannot store the data: %w", err)}
		}
	}
}
