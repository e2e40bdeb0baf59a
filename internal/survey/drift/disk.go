package drift

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/maesh/provider-ichor/internal/decide/configure"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/talos"
	"github.com/maesh/provider-ichor/internal/talos/machineconfig"
)

// compareDisk compares the configuration on disk with the desired one, and detects a try that is still open.
func (c *comparison) compareDisk(context.Context) error {
	config := &c.result.Config
	disk, known := c.actual.OnDisk()
	switch {
	case !known:
		config.Persistent = facts.Of(false)
		config.AwaitsRevert = config.Last.IsOpen() && config.Change != "" && c.mayStillRevert()
		return nil
	case bytes.Equal(c.actual.Active, disk):
		config.Persistent = config.Active
		return nil
	}
	persistent, err := machineconfig.Compare(c.result.Desired, disk)
	if err != nil {
		return fmt.Errorf("cannot compare the configuration on disk: %w", err)
	}
	config.Persistent = facts.Of(persistent.Equal)
	if !c.record.Tried || !config.Last.IsOpen() {
		return nil
	}
	running, err := machineconfig.Compare(c.actual.Active, disk)
	if err != nil {
		return fmt.Errorf("cannot compare the running configuration to the one on disk: %w", err)
	}
	if config.Tentative = !running.Equal; config.Tentative {
		c.result.Previous = disk
	}
	return nil
}

// mayStillRevert reports whether the timeout of a recorded try may not have expired yet. The record is written before the call, so the
// timer of Talos expires later than the record suggests.
func (c *comparison) mayStillRevert() bool {
	return c.record.Tried && c.Clock.Since(c.record.At.Time) < c.TryFor+c.TryFor/5
}

// readVolumes reads the encryption of the system volumes, if there is a configuration to apply. The running configuration is not enough:
// Talos accepts encryption settings that do not match an existing volume.
func (c *comparison) readVolumes(ctx context.Context) error {
	config := &c.result.Config
	if configure.Verdict(*config) == configure.InSync {
		return nil
	}
	statuses, err := c.API.Volumes(ctx)
	if err != nil {
		config.Active = facts.Unknown[bool](err.Error())
		return nil // An unknown fact blocks the change, and the condition reports the cause.
	}
	if config.Volumes, err = systemVolumes(statuses, c.actual.Active, c.result.Desired); err != nil {
		return err
	}
	// Earlier provider versions, whose records have no digest, tried key changes without checking them. The previous keys are unreadable
	// during such a try, so it is not confirmed on an encrypted machine. After the revert, the change is checked like any other.
	_, known := c.actual.OnDisk()
	encrypted := slices.ContainsFunc(config.Volumes, func(v configure.Volume) bool { return v.Encrypted })
	if !known && c.record.Digest == "" && c.mayStillRevert() && encrypted {
		config.AwaitsRevert = true
	}
	return nil
}

// systemVolumes combines the status of the system volumes with their keys in the running and the desired configuration. A volume that
// Talos cannot open is omitted, because the desired configuration may be its fix.
func systemVolumes(statuses []talos.Volume, running, desired []byte) ([]configure.Volume, error) {
	have, err := machineconfig.VolumeKeys(running)
	if err != nil {
		return nil, err
	}
	want, err := machineconfig.VolumeKeys(desired)
	if err != nil {
		return nil, err
	}
	var volumes []configure.Volume
	for _, name := range slices.Sorted(maps.Keys(want)) {
		// Every installed machine has STATE and EPHEMERAL. Until Talos has opened them, they are assumed to match the running configuration.
		status := talos.Volume{Encrypted: len(have[name]) > 0}
		if i := slices.IndexFunc(statuses, func(v talos.Volume) bool { return v.Name == name }); i >= 0 {
			status = statuses[i]
		} else if name != "STATE" && name != "EPHEMERAL" {
			continue
		}
		if !status.Failed {
			volumes = append(volumes, configure.Volume{
				Name: name, Encrypted: status.Encrypted, KeySyncFailed: status.KeySyncFailed, Running: have[name], Desired: want[name],
			})
		}
	}
	return volumes, nil
}
