package drift

import (
	"context"
	"fmt"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/volume"
	"github.com/maesh/provider-ichor/internal/spec"
	"github.com/maesh/provider-ichor/internal/talos"
	"github.com/maesh/provider-ichor/internal/talos/machineconfig"
)

// maxMatches limits the disks in the status of a storage server.
const maxMatches = 16

// InstallDisk returns the disks that a first configuration selects on the machine. If the configuration could overwrite the wrong disk,
// the error is a RefusedError.
func (s Subject) InstallDisk(config *machineconfig.Config) (*v1alpha1.InstallDiskObservation, error) {
	disks, known := s.Disks.Get()
	if !known {
		return nil, fmt.Errorf("cannot configure %q: its disks are unknown: %s", s.Machine.GetName(), s.Disks.Why())
	}
	selected, err := config.InstallDisk()
	if err != nil {
		return nil, err
	}
	matches, err := talos.MatchDisks(disks.All, selected.Match)
	if err != nil {
		return nil, RefusedError{err}
	}
	o := &v1alpha1.InstallDiskObservation{Installed: disks.System}
	if in := spec.Input(s.Cluster, s.Machine, ""); !in.SelectsDisk(selected) {
		o.Patched = selected.String()
	}
	install := volume.Installation{IsInstalled: disks.System != "", IsSelector: selected.Path == ""}
	for _, d := range matches[:min(len(matches), maxMatches)] {
		o.Matches, install.Matches = append(o.Matches, describeDisk(d)), append(install.Matches, describeDisk(d).String())
	}
	for _, d := range disks.All[:min(len(disks.All), maxMatches)] {
		install.Disks = append(install.Disks, describeDisk(d).String())
	}
	if err := install.Check(); err != nil {
		return o, RefusedError{err}
	}
	return o, nil
}

func describeDisk(d talos.Disk) v1alpha1.MatchedDisk {
	return v1alpha1.MatchedDisk{Device: d.Device, Size: d.Size, Model: d.Model, Serial: d.Serial, WWID: d.WWID}
}

// ObserveFirstConfig returns the install disk and the warnings of the configuration that the machine would receive now. Both are nil if
// that configuration is unknown.
func (s Subject) ObserveFirstConfig(ctx context.Context) (disk *v1alpha1.InstallDiskObservation, warnings []string) {
	defer reservationOf(ctx).freeIfSmall()
	medium, _ := s.Live.TalosVersion.Get()
	in, err := s.input(ctx, medium, nil)
	if err != nil {
		return nil, nil
	}
	config, err := s.render(in)
	if err != nil {
		return nil, nil
	}
	disk, _ = s.InstallDisk(config) // FirstConfig reports the errors.
	warnings, _ = s.review(in, config, nil)
	return disk, warnings
}

// checkStorage returns an error unless a first configuration selects one disk, and Talos can create its encrypted volumes.
func (s Subject) checkStorage(config *machineconfig.Config) error {
	if _, err := s.InstallDisk(config); err != nil {
		return err
	}
	if err := volume.CheckNodeID(v1alpha1.PlainUUID(s.Live.UUID), config.Volumes()); err != nil {
		return RefusedError{err}
	}
	return nil
}
