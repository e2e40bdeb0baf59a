package talosmachine

import (
	"context"
	"fmt"

	"github.com/crossplane/crossplane-runtime/v2/pkg/event"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/survey"
)

// setStorageStatus reports the install disk of a machine in maintenance mode, and the volumes of a configured machine.
func (e *external) setStorageStatus(ctx context.Context, mg *v1alpha1.TalosMachine, o survey.Observation) {
	at := &mg.Status.AtProvider
	if volumes, known := o.Volumes.Get(); known {
		at.Volumes = survey.VolumeStatus(volumes)
	}
	previous := at.InstallDisk
	if at.InstallDisk = nil; o.Live.Mode != facts.Maintenance {
		return
	}
	s := e.subject(mg)
	s.Observation = o
	at.InstallDisk, at.Warnings = s.ObserveFirstConfig(ctx)
	if now := at.InstallDisk; now != nil && now.Patched != "" && (previous == nil || previous.Patched != now.Patched) {
		e.marker.record.Event(mg, event.Warning(eventDiskPatched,
			fmt.Errorf("a patch replaces the install disk with %s. The patch takes precedence over the field install", now.Patched)))
	}
}
