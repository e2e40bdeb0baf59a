package preview

import (
	"fmt"
	"maps"
	"slices"

	"github.com/maesh/provider-ichor/internal/decide/volume"
	"github.com/maesh/provider-ichor/internal/spec"
	"github.com/maesh/provider-ichor/internal/talos/machineconfig"
)

// patchedDisk returns a comment if a patch replaces the install disk of the spec. config is nil if it could not be rendered.
func patchedDisk(s source, config []byte) string {
	if config == nil {
		return ""
	}
	in := spec.Input(s.cluster, s.machine, "")
	disk, err := machineconfig.InstallDiskOf(config)
	if err != nil || in.SelectsDisk(disk) {
		return ""
	}
	return fmt.Sprintf("# A patch overrides the install disk with %s. Set install.disk or install.diskSelector instead", disk)
}

// refusedVolume explains why an installed machine could not open a volume with the desired configuration, or returns an empty string. It
// assumes that the machine has STATE, EPHEMERAL and the volumes of both configurations.
func refusedVolume(have, want []byte) string {
	before, _ := machineconfig.Volumes(have) // Both configurations were just rendered.
	after, _ := machineconfig.Volumes(want)
	for _, name := range slices.Sorted(maps.Keys(after)) {
		running, isDefined := before[name]
		exists := name == volume.State || name == "EPHEMERAL" || (isDefined && volume.IsUserDefined(name))
		if v := volume.Assume(name, running, after[name]); exists && v.Conflict() != "" {
			return fmt.Sprintf("Talos could not open the existing volume %s, because the change %s. Keep its settings, or %s",
				name, v.Conflict(), v.Remedy())
		}
	}
	return ""
}
