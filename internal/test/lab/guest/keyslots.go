package guest

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
)

// The positions of the LUKS2 metadata, in bytes.
const (
	luksJSON        = 4 << 10
	luksMetadataEnd = 16 << 10
)

// KeySlots returns the LUKS key slots of a partition, such as "0 1". It reads the disk image, so the result does not depend on Talos.
func (m *Machine) KeySlots(label string) (string, error) {
	disk, err := os.Open(m.disk)
	if err != nil {
		return "", err
	}
	defer disk.Close() //nolint:errcheck // The file is only read.
	offsets, err := partitions(disk)
	if err != nil {
		return "", fmt.Errorf("%s: %w", m.Name, err)
	}
	if offsets[label] == 0 {
		return "", fmt.Errorf("%s has no partition %s", m.Name, label)
	}
	header := make([]byte, luksMetadataEnd)
	if _, err := disk.ReadAt(header, offsets[label]); err != nil {
		return "", fmt.Errorf("cannot read partition %s of %s: %w", label, m.Name, err)
	}
	var metadata struct {
		Keyslots map[string]any `json:"keyslots"`
	}
	if err := json.Unmarshal(bytes.TrimRight(header[luksJSON:], "\x00"), &metadata); err != nil {
		return "", fmt.Errorf("partition %s of %s has no LUKS2 header: %w", label, m.Name, err)
	}
	return strings.Join(slices.Sorted(maps.Keys(metadata.Keyslots)), " "), nil
}
