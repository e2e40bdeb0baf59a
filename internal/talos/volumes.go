package talos

import (
	"cmp"
	"context"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/siderolabs/talos/pkg/machinery/resources/block"
)

// A Volume is a partition, a disk or a directory that Talos manages.
type Volume struct {
	// Name is the volume ID, such as STATE.
	Name string
	// Directory is true if the volume is a directory on another volume.
	Directory bool
	// Disk is the device path of the disk that holds the volume. It is empty if Talos has found no device.
	Disk string
	// Closed is true if Talos has not opened the volume. The fields after Error are then unknown.
	Closed bool
	// Failed is true if the last attempt to create or open the volume has failed, and Error is the cause.
	Failed bool
	Error  string
	// Encrypted is true if the volume is formatted with LUKS.
	Encrypted bool
	// KeyTypes are the types of the keys that were configured when Talos opened the volume, such as tpm.
	KeyTypes []string
	// OpenedBy is the key slot that has opened the volume, or nil. LockedToState is true if that key has lockToState.
	OpenedBy      *int
	LockedToState bool
	// KeyErrors are the key slots that Talos could not add, test or remove when it opened the volume.
	KeyErrors []KeyError
	// Filesystem is empty if the volume has none.
	Filesystem string
}

// A KeyError is a failed synchronization of one key slot.
type KeyError struct {
	// Slot is negative if the message names no slot.
	Slot    int
	Message string
}

var keySlot = regexp.MustCompile(`^error \w+ key slot (\d{1,2})\b`)

// Volumes returns the volumes, sorted by name. The format fields reflect the state on disk, regardless of the current configuration.
func (c *Client) Volumes(ctx context.Context) ([]Volume, error) {
	return read(ctx, c, "read the volume statuses", func(ctx context.Context, n *conn) (out []Volume, _ error) {
		list, err := listResources[*block.VolumeStatus](ctx, n, block.NamespaceName, block.VolumeStatusType)
		if err != nil {
			return out, err
		}
		kinds := []block.VolumeType{block.VolumeTypePartition, block.VolumeTypeDisk, block.VolumeTypeDirectory}
		for _, status := range list {
			if slices.Contains(kinds, status.TypedSpec().Type) {
				out = append(out, NewVolume(status.Metadata().ID(), *status.TypedSpec()))
			}
		}
		slices.SortFunc(out, func(a, b Volume) int { return strings.Compare(a.Name, b.Name) })
		return out, nil
	})
}

// NewVolume converts the status that Talos reports.
func NewVolume(name string, spec block.VolumeStatusSpec) Volume {
	v := Volume{
		Name: truncateLabel(name), Directory: spec.Type == block.VolumeTypeDirectory, Disk: cmp.Or(spec.ParentLocation, spec.Location),
		Closed: spec.Phase != block.VolumePhaseReady, Failed: spec.Phase == block.VolumePhaseFailed, Error: singleLine(spec.ErrorMessage),
		Encrypted: spec.EncryptionProvider != block.EncryptionProviderNone, KeyTypes: spec.ConfiguredEncryptionKeys,
		OpenedBy: spec.EncryptionSlot, LockedToState: spec.EncryptionLockedToState,
	}
	if spec.Filesystem != block.FilesystemTypeNone {
		v.Filesystem = spec.Filesystem.String()
	}
	for _, text := range spec.EncryptionFailedSyncs {
		e := KeyError{Slot: -1, Message: singleLine(text)}
		if match := keySlot.FindStringSubmatch(text); match != nil {
			e.Slot, _ = strconv.Atoi(match[1]) // The pattern admits only two digits.
		}
		v.KeyErrors = append(v.KeyErrors, e)
	}
	return v
}

// singleLine shortens an error from a machine for display.
func singleLine(text string) string {
	const most = 300
	return strings.ToValidUTF8(strings.Join(strings.Fields(text[:min(len(text), most)]), " "), "")
}
