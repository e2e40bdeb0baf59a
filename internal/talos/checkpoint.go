package talos

import (
	"context"
	"strconv"
	"strings"

	machineapi "github.com/siderolabs/talos/pkg/machinery/api/machine"
	"github.com/siderolabs/talos/pkg/machinery/meta"
	"github.com/siderolabs/talos/pkg/machinery/resources/runtime"
)

// The checkpoint is in a META key that Talos reserves for users. META survives a reset and an etcd restore.
const checkpointKey, checkpointPrefix = meta.UserReserved3, "ichor:"

// ForeignCheckpoint means that the key holds data of a user, which must not be overwritten.
const ForeignCheckpoint = -1

// Checkpoint reads the number that SetCheckpoint has stored, or zero if there is none.
func (c *Client) Checkpoint(ctx context.Context) (n int64, err error) {
	err = c.read(ctx, "read the checkpoint", func(ctx context.Context, at *conn) error {
		r, err := getResource[*runtime.MetaKey](ctx, at, runtime.NamespaceName, runtime.MetaKeyType, runtime.MetaKeyTagToID(checkpointKey))
		if err != nil {
			return err
		}
		text, isOwn := strings.CutPrefix(r.TypedSpec().Value, checkpointPrefix)
		if n, err = strconv.ParseInt(text, 10, 64); err != nil || !isOwn {
			n = ForeignCheckpoint
		}
		return nil
	})
	if ClassOf(err) == NotFound {
		return 0, nil
	}
	return n, err
}

// SetCheckpoint stores a number on the system disk. Nothing on the machine reads it.
func (c *Client) SetCheckpoint(ctx context.Context, n int64) error {
	return c.write(ctx, "write the checkpoint", func(ctx context.Context, at *conn) error {
		_, err := at.machine.MetaWrite(
			ctx,
			&machineapi.MetaWriteRequest{Key: checkpointKey, Value: strconv.AppendInt([]byte(checkpointPrefix), n, 10)},
		)
		return err
	})
}
