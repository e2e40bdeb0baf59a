package spec

import (
	"cmp"

	"k8s.io/utils/ptr"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/imagefactory"
	"github.com/maesh/provider-ichor/internal/talos/machineconfig"
)

// Installer returns the installer of a machine for the desired Talos version. If m is nil or has no installer, that of the cluster applies.
// factory is the default image factory.
func Installer(c *v1alpha1.TalosCluster, m *v1alpha1.TalosMachine, factory string) machineconfig.Installer {
	i := machineconfig.Installer{Version: c.DesiredVersions().Talos, Factory: factory}
	if s, ok := Schematic(c, m); ok {
		i.Schematic = s.ID()
		return i
	}
	for _, d := range []*v1alpha1.Installer{c.Spec.ForProvider.Installer, ownInstaller(m)} {
		if d != nil {
			i.Image, i.Schematic, i.Factory = d.Image, d.Schematic, cmp.Or(d.Factory, i.Factory)
		}
	}
	return i
}

// Schematic returns the schematic of a machine whose installer is specified by its customizations. m may be nil.
func Schematic(c *v1alpha1.TalosCluster, m *v1alpha1.TalosMachine) (imagefactory.Schematic, bool) {
	i := c.Spec.ForProvider.Installer.Merge(ownInstaller(m))
	if !i.IsCustomized() {
		return imagefactory.Schematic{}, false
	}
	var overlay imagefactory.Overlay
	if o := i.Overlay; o != nil {
		overlay = imagefactory.Overlay{Name: o.Name, Image: o.Image, Options: o.Options}
	}
	return imagefactory.New(ptr.Deref(i.Extensions, nil), ptr.Deref(i.KernelArgs, nil), overlay), true
}

// InstallerOf returns the customizations that result in exactly the given schematic ID, from the schematic in YAML. It returns nil if there
// are none, for example because the schematic has other settings or its extensions are not sorted.
func InstallerOf(id, definition string) *v1alpha1.Installer {
	s := imagefactory.Parse(definition)
	i, extensions, args := &v1alpha1.Installer{}, s.Extensions(), s.Customization.KernelArgs
	if len(extensions) > 0 {
		i.Extensions = &extensions
	}
	if len(args) > 0 {
		i.KernelArgs = &args
	}
	if o := s.Overlay; o.Name != "" {
		i.Overlay = &v1alpha1.InstallerOverlay{Name: o.Name, Image: o.Image, Options: o.Options}
	}
	if !i.IsCustomized() || imagefactory.New(extensions, args, s.Overlay).ID() != id {
		return nil
	}
	return i
}

func ownInstaller(m *v1alpha1.TalosMachine) *v1alpha1.Installer {
	if m == nil {
		return nil
	}
	return m.Spec.ForProvider.Installer
}
