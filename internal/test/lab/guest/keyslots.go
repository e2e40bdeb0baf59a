package guest

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"unicode/utf16"
)

// The positions of a GUID partition table and of the LUKS2 metadata, in bytes.
const (
	sectorSize      = 512
	partitionTable  = 2 * sectorSize
	luksJSON        = 4 << 10
	luksMetadataEnd = 16 << 10
)

// A partitionEntry is one row of a GUID partition table.
type partitionEntry struct {
	Type, ID                [16]byte
	First, Last, Attributes int64
	Label                   [36]uint16
}

// KeySlots returns the LUKS key slots of a partition, such as "0 1". It reads the disk image, so the result does not depend on Talos.
func (m *Machine) KeySlots(label string) (string, error) {
	disk, err := os.Open(m.disk)
	if err != nil {
		return "", err
	}
	defer disk.Close() //nolint:errcheck // The file is only read.
	var table [128]partitionEntry
	if err := binary.Read(io.NewSectionReader(disk, partitionTable, diskSize), binary.LittleEndian, &table); err != nil {
		return "", fmt.Errorf("cannot read the partition table of %s: %w", m.Name, err)
	}
	i := slices.IndexFunc(table[:], func(e partitionEntry) bool {
		return strings.TrimRight(string(utf16.Decode(e.Label[:])), "\x00") == label
	})
	if i < 0 {
		return "", fmt.Errorf("%s has no partition %s", m.Name, label)
	}
	header := make([]byte, luksMetadataEnd)
	if _, err := disk.ReadAt(header, table[i].First*sectorSize); err != nil {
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
