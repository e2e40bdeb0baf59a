package rules

import (
	"fmt"
	"slices"
	"strings"

	"github.com/maesh/provider-ichor/internal/compat"
	"github.com/maesh/provider-ichor/internal/decide/facts"
)

// waitingExtensions are the official extensions whose service needs an ExtensionServiceConfig with the same name.
var waitingExtensions = []string{"bird2", "cloudflared", "lldpd", "nebula", "netbird", "newt", "nut-client", "tailscale", "zerotier"}

func missingExtensionConfig(c Change) string {
	const format = "The extension %s needs a configuration, or the machine never finishes its boot. Add an %s with the name %s"
	extensions := c.Extensions
	if c.KeepsImage && c.Previous != nil {
		extensions = c.Previous.Extensions
	}
	for _, extension := range extensions {
		switch name := strings.TrimPrefix(extension, "siderolabs/"); {
		case c.IsPartial:
		case slices.Contains(waitingExtensions, name) && !slices.Contains(c.ExtensionServices, name):
			return fmt.Sprintf(format, name, "ExtensionServiceConfig", name)
		case name != "multipath-tools" || compat.Newer("v1.14.0", c.TalosVersion) || slices.Contains(c.EtcFiles, multipathFile):
		case c.IsRunning && c.Previous != nil && compat.Newer("v1.14.0", c.Previous.TalosVersion):
			return "From Talos 1.14, the extension multipath-tools needs a configuration that earlier versions reject. Upgrade without that " +
				"extension, and then add it with an EtcFileConfig that has the name " + multipathFile
		default:
			return fmt.Sprintf(format, name, "EtcFileConfig", multipathFile)
		}
	}
	return ""
}

const multipathFile = "multipath.conf"

// configuresExtension reports whether a change adds a configuration that an extension may wait for.
func configuresExtension(running, desired facts.Settings) bool {
	isNew := func(name string) bool { return !slices.Contains(running.ExtensionServices, name) }
	return slices.ContainsFunc(desired.ExtensionServices, isNew) ||
		(slices.Contains(desired.EtcFiles, multipathFile) && !slices.Contains(running.EtcFiles, multipathFile))
}

func droppedSchematic(c Change) string {
	if !c.DropsSchematic {
		return ""
	}
	return "The customizations in its installer replace the schematic or the image of the cluster, and do not add to it. List all " +
		"extensions in the installer of the cluster instead"
}

func pinnedImage(c Change) string {
	isUpgrade := c.Previous != nil && c.Previous.KubernetesVersion != c.KubernetesVersion
	i := slices.IndexFunc(c.PinnedImages, func(p facts.PinnedImage) bool {
		return p.Version != c.KubernetesVersion && (p.Version != "" || (isUpgrade && slices.Contains(c.Previous.PinnedImages, p)))
	})
	if i < 0 {
		return ""
	}
	return fmt.Sprintf("The image of %s is pinned in %s, so it does not get Kubernetes %s. Update or remove the image in that patch",
		c.PinnedImages[i].Component, c.PinnedImages[i].Patch, c.KubernetesVersion)
}
