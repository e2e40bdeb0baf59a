package talosmachine

import (
	"context"
	"fmt"
	"strings"

	"github.com/crossplane/crossplane-runtime/v2/pkg/event"
	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"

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

// addVolumeErrors appends the errors of the volumes to the Ready condition. Talos reports a machine as ready even if a user volume fails.
func addVolumeErrors(mg *v1alpha1.TalosMachine) {
	ready := mg.GetCondition(xpv2.TypeReady)
	sentences := []string{strings.TrimSuffix(ready.Message, ".")}
	for _, v := range mg.Status.AtProvider.Volumes {
		const maxShown = 3
		if v.Error != "" && len(sentences) <= maxShown {
			sentences = append(sentences, fmt.Sprintf("Volume %s reports: %s", v.Name, strings.TrimSuffix(v.Error, ".")))
		}
	}
	if len(sentences) > 1 {
		setCondition(mg, xpv2.TypeReady, ready.Status, ready.Reason, strings.TrimPrefix(strings.Join(sentences, ". "), ". "))
	}
}
