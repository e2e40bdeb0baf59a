package drift

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/maesh/provider-ichor/apis/phase"
	"github.com/maesh/provider-ichor/internal/decide/configure"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/volume"
	"github.com/maesh/provider-ichor/internal/survey"
	"github.com/maesh/provider-ichor/internal/talos"
	"github.com/maesh/provider-ichor/internal/talos/machineconfig"
)

// keyTestValidity limits the age of the test that allows a key removal. A removal can be paused, or withdrawn and requested again.
const keyTestValidity = 24 * time.Hour

// readVolumes reads the format of the volumes, if there is a configuration to apply or a key change to verify. The running configuration
// is not enough: Talos accepts settings that do not match an existing volume.
func (c *comparison) readVolumes(ctx context.Context) error {
	config, record := &c.result.Config, c.Machine.KeyRecord()
	verifiesKeys := len(record.Changed) > 0 && config.Last.Phase.IsOpen()
	if configure.Verdict(*config) == configure.InSync && !verifiesKeys && !record.Failed { // Only this read can end a failure.
		return nil
	}
	statuses, err := withoutReservation(ctx, c.API.Volumes)
	if errors.Is(err, ErrNoMemory) {
		return err
	}
	if err != nil {
		config.Active = facts.Unknown[bool](err.Error())
		return nil // An unknown fact blocks the change, and the condition reports the cause.
	}
	running, desired := c.running.Volumes(), c.desired.Volumes()
	config.Volumes, c.result.Keys = existingVolumes(
		statuses,
		running,
		desired,
		c.Live.Stage == "running",
	), machineconfig.KeysName(
		c.Access.Bundle(),
		running,
	)
	if config.Keys = (configure.Keys{Unmodified: c.actual.Unmodified, Changed: record.Changed}); record.Keys == c.result.Keys {
		if config.Keys.ActiveIn = record.BootID; c.Clock.Since(record.EnrolledAt.Time) < keyTestValidity {
			config.Keys.EnrolledIn = record.EnrolledIn
		}
	}
	if verifiesKeys && !slices.Contains([]phase.Change{phase.Tried, phase.Draining}, c.record.Reached()) {
		config.NeedsReboot = facts.Of(true) // The confirmation of a try would skip the verification.
	}
	return nil
}

// existingVolumes returns the volumes of the desired configuration that the machine has. During a boot, Talos may not have searched for a
// user volume yet.
func existingVolumes(statuses []talos.Volume, running, desired map[string]facts.VolumeSpec, hasBooted bool) []volume.Format {
	var volumes []volume.Format
	for _, name := range slices.Sorted(maps.Keys(desired)) {
		status, exists := talos.Volume{Name: name, Closed: true}, name == volume.State || name == "EPHEMERAL"
		if i := slices.IndexFunc(statuses, func(v talos.Volume) bool { return v.Name == name }); i >= 0 {
			status = statuses[i]
			exists = !status.Directory && (exists || status.Disk != "" || (volume.IsUserDefined(name) && !hasBooted))
		}
		if exists {
			volumes = append(volumes, survey.FormatOf(status, running[name], desired[name]))
		}
	}
	return volumes
}
