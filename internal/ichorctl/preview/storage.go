package preview

import (
	"fmt"
	"maps"
	"slices"

	"github.com/maesh/provider-ichor/internal/decide/volume"
	"github.com/maesh/provider-ichor/internal/talos/machineconfig"
)

// refusedVolume explains why an installed machine could not open a volume with the desired configuration, or returns an empty string. It
// assumes that the machine has STATE, EPHEMERAL and the volumes of both configurations.
func refusedVolume(have, want *machineconfig.Config) string {
	before, after := have.Volumes(), want.Volumes()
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
