package guest

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"unicode/utf16"
)

const (
	diskSize       = 12 << 30
	sectorSize     = 512
	partitionTable = 2 * sectorSize
)

// A partitionEntry is one row of a GUID partition table.
type partitionEntry struct {
	Type, ID                [16]byte
	First, Last, Attributes int64
	Label                   [36]uint16
}

// partitions maps the label of each partition of a disk image to its offset.
func partitions(disk io.ReaderAt) (map[string]int64, error) {
	var table [128]partitionEntry
	if err := binary.Read(io.NewSectionReader(disk, partitionTable, diskSize), binary.LittleEndian, &table); err != nil {
		return nil, fmt.Errorf("cannot read the partition table: %w", err)
	}
	offsets := map[string]int64{}
	for _, e := range table {
		offsets[strings.TrimRight(string(utf16.Decode(e.Label[:])), "\x00")] = e.First * sectorSize
	}
	return offsets, nil
}

// prepareStorage creates the sparse disk and the UEFI variables if they are missing, and reports whether the disk has a boot loader.
func (m *Machine) prepareStorage() (installed bool, err error) {
	if _, err := os.Stat(m.variables()); err != nil {
		template, err := os.ReadFile(m.network.artifacts.Debian.Path("usr/share/OVMF/OVMF_VARS_4M.fd"))
		if err := errors.Join(err, os.WriteFile(m.variables(), template, 0o600)); err != nil {
			return false, err
		}
	}
	f, err := os.OpenFile(m.disk, os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return false, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	if err := f.Truncate(diskSize); err != nil {
		return false, err
	}
	offsets, err := partitions(f)
	return offsets["EFI"] != 0 || offsets["BOOT"] != 0, err
}

// variables returns the path of the flash memory that stores the UEFI variables.
func (m *Machine) variables() string { return m.disk + ".variables" }

// SaveStorage copies the disk and the UEFI variables of a machine that is off into a directory.
func (m *Machine) SaveStorage(ctx context.Context, dir string) error {
	return copySparse(ctx, m.disk, m.variables(), dir)
}

// LoadStorage replaces the disk and the UEFI variables with the copies from SaveStorage.
func (m *Machine) LoadStorage(ctx context.Context, dir string) error {
	return copySparse(ctx, filepath.Join(dir, filepath.Base(m.disk)), filepath.Join(dir, filepath.Base(m.variables())), m.network.dir)
}

func copySparse(ctx context.Context, disk, variables, dir string) error {
	if output, err := exec.CommandContext(ctx, "cp", "--sparse=always", disk, variables, dir).CombinedOutput(); err != nil {
		return fmt.Errorf("cannot copy %s: %w: %s", disk, err, output)
	}
	return nil
}

// Destroy cuts the power and removes the disk and the UEFI variables.
func (m *Machine) Destroy() error {
	if err := m.PowerOff(); err != nil {
		return err
	}
	return errors.Join(os.RemoveAll(m.disk), os.RemoveAll(m.variables()))
}
