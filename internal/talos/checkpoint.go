package talos

import (
	"context"

	machineapi "github.com/siderolabs/talos/pkg/machinery/api/machine"
	"github.com/siderolabs/talos/pkg/machinery/meta"
	"github.com/siderolabs/talos/pkg/machinery/resources/runtime"
)

// The checkpoint is in a META key that Talos reserves for users. META survives a reset and an etcd restore.
const checkpointKey = meta.UserReserved3

// Checkpoint reads the value of the key, or an empty string if there is none.
func (c *Client) Checkpoint(ctx context.Context) (string, error) {
	value, err := read(ctx, c, "read the checkpoint", func(ctx context.Context, at *conn) (value string, _ error) {
		r, err := getResource[*runtime.MetaKey](ctx, at, runtime.NamespaceName, runtime.MetaKeyType, runtime.MetaKeyTagToID(checkpointKey))
		if err == nil {
			value = r.TypedSpec().Value
		}
		return value, err
	})
	if ClassOf(err) == NotFound {
		return "", nil
	}
	return value, err
}

// SetCheckpoint stores a value on the system disk. Talos rewrites all of META from its memory, so a call between an installation and the
// reboot erases the tag with which Talos reverts a failed upgrade.
func (c *Client) SetCheckpoint(ctx context.Context, value string) error {
	return write(ctx, c, "write the checkpoint", 0, service.MetaWrite,
		&machineapi.MetaWriteRequest{Key: checkpointKey, Value: []byte(value)})
}
