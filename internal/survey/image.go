package survey

import (
	"github.com/maesh/provider-ichor/internal/decide/installer"
	"github.com/maesh/provider-ichor/internal/imagefactory"
	"github.com/maesh/provider-ichor/internal/talos"
)

// RunningImage returns the facts about an image that the selection of an installer needs.
func RunningImage(i talos.Image) installer.Running {
	return installer.Running{
		Overlay: imagefactory.OverlayIn(i.Definition), KernelArgs: imagefactory.Parse(i.Definition).Customization.KernelArgs,
		Schematic: i.Schematic, Factory: i.Factory, Extension: i.Extension, Platform: i.Platform, SecureBoot: i.SecureBoot,
		UsesGRUB: !i.SystemdBoot,
	}
}
