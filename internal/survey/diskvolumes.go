package survey

import (
	"cmp"
	"context"
	"slices"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/volume"
	"github.com/maesh/provider-ichor/internal/talos"
	"github.com/maesh/provider-ichor/internal/talos/machineconfig"
)

// maxVolumes limits the volumes in the status of a TalosMachine. The checks before a reset read all volumes from the machine.
const maxVolumes = 64

// FormatOf combines the status of a volume with its settings. A closed volume is assumed to match the running configuration.
func FormatOf(v talos.Volume, running, desired facts.VolumeSpec) volume.Format {
	f := volume.Assume(v.Name, running, desired)
	if f.Closed = v.Closed; !v.Closed {
		f.Encrypted, f.Filesystem = v.Encrypted, v.Filesystem
	}
	if f.OpenedBy, f.LockedToState, f.KeyTypes = v.OpenedBy, v.LockedToState, v.KeyTypes; v.Failed {
		f.Failure = cmp.Or(v.Error, "no cause reported")
	}
	for _, e := range v.KeyErrors {
		f.KeyErrors = append(f.KeyErrors, volume.KeyError(e))
	}
	return f
}

// readVolumes returns the volumes that a user has defined or listed in reset.wipe, and those with an error. It calls config only if the
// keys of a volume are needed.
func readVolumes(ctx context.Context, m Machine, wipe []string, config func() (talos.Config, error)) ([]facts.Volume, error) {
	all, err := m.Volumes(ctx)
	if err != nil {
		return nil, err
	}
	specs, isUnmodified, err := readVolumeSpecs(all, config)
	if err != nil {
		return nil, err
	}
	var systemDisk string
	if i := slices.IndexFunc(all, func(v talos.Volume) bool { return v.Name == "META" }); i >= 0 {
		systemDisk = all[i].Disk
	}
	var volumes []facts.Volume
	for _, v := range all {
		f := facts.Volume{
			Name: v.Name, Directory: v.Directory, Missing: !v.Directory && v.Disk == "", OnSystemDisk: v.Disk != "" && v.Disk == systemDisk,
			LockedToState: FormatOf(v, specs[v.Name], specs[v.Name]).IsLockedToState(isUnmodified),
		}
		if systemDisk != "" { // Before the installation, STATE always fails.
			f.Error = errorOf(v)
		}
		if volume.IsUserDefined(v.Name) || f.Error != "" || slices.Contains(wipe, v.Name) {
			volumes = append(volumes, f)
		}
	}
	return volumes, nil
}

func readVolumeSpecs(
	all []talos.Volume, config func() (talos.Config, error),
) (specs map[string]facts.VolumeSpec, isUnmodified bool, err error) {
	if !slices.ContainsFunc(all, func(v talos.Volume) bool { return volume.IsUserDefined(v.Name) && (v.LockedToState || v.Closed) }) {
		return map[string]facts.VolumeSpec{}, false, nil
	}
	c, err := config()
	if err != nil {
		return nil, false, err
	}
	parsed, err := machineconfig.Parse(c.Active)
	if err != nil {
		return nil, false, err
	}
	return parsed.Volumes(), c.Unmodified, nil
}

func errorOf(v talos.Volume) string {
	switch {
	case v.Failed:
		return v.Error
	case len(v.KeyErrors) > 0:
		return v.KeyErrors[0].Message
	}
	return ""
}

// observeVolumes reads the volumes only if the machine may have one to report, so that a running machine without them costs no call.
func observeVolumes(ctx context.Context, m Machine, wipe []string, o Observation) facts.Known[[]facts.Volume] {
	config, ok := o.Config.Get()
	switch {
	case !ok:
		return facts.Unknown[[]facts.Volume](o.Config.Why())
	case o.Live.Stage == stageRunning && len(wipe) == 0 && !machineconfig.MayHaveVolumes(config.Active):
		return facts.Of[[]facts.Volume](nil)
	}
	return known(readVolumes(ctx, m, wipe, func() (talos.Config, error) { return config, nil }))
}

// readTargetVolumes replaces the volumes from the status of the target with those that the machine reports now.
func readTargetVolumes(ctx context.Context, a Access, m *facts.Machine) {
	if live, _ := m.Live.Get(); live.Mode != facts.Configured {
		return
	}
	api := a.Machine(m.Address)
	ctx, cancel := context.WithTimeout(ctx, nodeBudget)
	defer cancel()
	m.Volumes = known(readVolumes(ctx, api, m.Wipe, func() (talos.Config, error) { return api.Config(ctx) }))
}

// RecordedVolumes returns the volumes in the status of a TalosMachine.
func RecordedVolumes(m *v1alpha1.TalosMachine) facts.Known[[]facts.Volume] {
	var volumes []facts.Volume
	for _, v := range m.Status.AtProvider.Volumes {
		volumes = append(volumes, facts.Volume(v))
	}
	return facts.Of(volumes)
}

// VolumeStatus returns volumes in the form of the status.
func VolumeStatus(volumes []facts.Volume) []v1alpha1.VolumeObservation {
	var status []v1alpha1.VolumeObservation
	for _, v := range volumes[:min(len(volumes), maxVolumes)] {
		status = append(status, v1alpha1.VolumeObservation(v))
	}
	return status
}
