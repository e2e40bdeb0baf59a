package talosmachine

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/configure"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/talos"
	"github.com/maesh/provider-ichor/internal/talos/machineconfig"
)

// compareDisk compares the configuration on disk with the desired one, and detects a try that is still open.
func (e *external) compareDisk(mg *v1alpha1.TalosMachine, actual talos.Config) error {
	c := &e.seen.config
	r, err := mg.ChangeRecord()
	if err != nil {
		return err
	}
	disk, known := actual.OnDisk()
	switch {
	case !known:
		c.Persistent = facts.Of(false)
		c.AwaitsRevert = c.Last.Open() && c.Change != "" && e.mayStillRevert(r)
		return nil
	case bytes.Equal(actual.Active, disk):
		c.Persistent = c.Active
		return nil
	}
	persistent, err := machineconfig.Compare(e.seen.desired, disk)
	if err != nil {
		return fmt.Errorf("cannot compare the configuration on disk: %w", err)
	}
	c.Persistent = facts.Of(persistent.Equal)
	if !r.Tried || !c.Last.Open() {
		return nil
	}
	running, err := machineconfig.Compare(actual.Active, disk)
	if err != nil {
		return fmt.Errorf("cannot compare the running configuration to the one on disk: %w", err)
	}
	if c.Tentative = !running.Equal; c.Tentative {
		e.seen.before = disk
	}
	return nil
}

// mayStillRevert reports whether the timeout of a recorded try may not have expired yet. The record is written before the call, so the
// timer of Talos expires later than the record suggests.
func (e *external) mayStillRevert(r v1alpha1.ChangeRecord) bool {
	return r.Tried && e.marker.clock.Since(r.At.Time) < e.tryFor+e.tryFor/5
}

// observeVolumes reads the encryption of the system volumes, if there is a configuration to apply. The running configuration is not enough:
// Talos accepts encryption settings that do not match an existing volume.
func (e *external) observeVolumes(ctx context.Context, mg *v1alpha1.TalosMachine, actual talos.Config) error {
	c := &e.seen.config
	if configure.Verdict(*c) == configure.InSync {
		return nil
	}
	statuses, err := e.clients.Machine(mg.Spec.ForProvider.Address).Volumes(ctx)
	if err != nil {
		c.Active = facts.Unknown[bool](err.Error())
		return nil // An unknown fact blocks the change, and the condition reports the cause.
	}
	if c.Volumes, err = systemVolumes(statuses, actual.Active, e.seen.desired); err != nil {
		return err
	}
	r, err := mg.ChangeRecord()
	if err != nil {
		return err
	}
	// Earlier provider versions, whose records have no digest, tried key changes without checking them. The previous keys are unreadable
	// during such a try, so it is not confirmed on an encrypted machine. After the revert, the change is checked like any other.
	_, known := actual.OnDisk()
	encrypted := slices.ContainsFunc(c.Volumes, func(v configure.Volume) bool { return v.Encrypted })
	if !known && r.Digest == "" && e.mayStillRevert(r) && encrypted {
		c.AwaitsRevert = true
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
