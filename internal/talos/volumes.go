package talos

import (
	"context"

	"github.com/cosi-project/runtime/pkg/resource"
	"github.com/siderolabs/talos/pkg/machinery/resources/block"
)

// A Volume is a partition or disk that Talos has opened, or has failed to open.
type Volume struct {
	// Name is the volume ID, such as STATE.
	Name string
	// Failed is true if Talos cannot open the volume. Its encryption is then unknown.
	Failed bool
	// Encrypted is true if the volume is formatted with LUKS.
	Encrypted bool
	// KeySyncFailed is true if Talos could not add, update or remove one of the configured keys when it opened the volume.
	KeySyncFailed bool
}

// Volumes returns the partitions and disks that are ready or failed. The encryption fields reflect the state on disk, regardless of the
// current configuration.
func (c *Client) Volumes(ctx context.Context) ([]Volume, error) {
	var out []Volume
	err := c.read(ctx, "read the volume statuses", func(ctx context.Context, n *conn) error {
		list, err := n.cosi.List(ctx, resource.NewMetadata(block.NamespaceName, block.VolumeStatusType, "", resource.VersionUndefined))
		if err != nil {
			return err
		}
		out = nil
		for _, r := range list.Items {
			status, ok := r.(*block.VolumeStatus)
			if !ok {
				return responseError(Other, "a VolumeStatus has an unexpected format")
			}
			spec := status.TypedSpec()
			failed := spec.Phase == block.VolumePhaseFailed
			if (spec.Phase != block.VolumePhaseReady && !failed) || (spec.Type != block.VolumeTypePartition && spec.Type != block.VolumeTypeDisk) {
				continue
			}
			out = append(out, Volume{
				Name: r.Metadata().ID(), Failed: failed, Encrypted: spec.EncryptionProvider != block.EncryptionProviderNone,
				KeySyncFailed: len(spec.EncryptionFailedSyncs) > 0,
			})
		}
		return nil
	})
	return out, err
}
