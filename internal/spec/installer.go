package spec

import (
	"cmp"
	"fmt"
	"strings"

	"k8s.io/utils/ptr"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/compat"
	"github.com/maesh/provider-ichor/internal/decide/installer"
	"github.com/maesh/provider-ichor/internal/imagefactory"
	"github.com/maesh/provider-ichor/internal/versions"
)

// Installer returns the installer of a machine for the Talos version in the spec. If m is nil or has no installer, that of the cluster
// applies. factory is the default image factory.
func Installer(c *v1alpha1.TalosCluster, m *v1alpha1.TalosMachine, factory string) installer.Spec {
	return InstallerAt(c, m, factory, versions.Target(c))
}

// InstallerAt is like Installer while the cluster gets the versions of a step. An image that is tagged with the version in the spec gets
// the tag of that step.
func InstallerAt(c *v1alpha1.TalosCluster, m *v1alpha1.TalosMachine, factory string, step compat.Versions) installer.Spec {
	i, target := merge(c.Spec.ForProvider.Installer, ownInstaller(m)), versions.Target(c)
	tags := []string{target.Talos, versions.Pinned(target, m).Talos}
	if r, waits := versions.HeldTalos(c); waits && !compat.Newer(step.Talos, r.Talos) {
		// The image in the spec may have a digest or a build tag of the version that waits.
		if tags = append(tags, r.Talos); ownInstaller(m) == nil && i.Image+r.Image != "" {
			i = installer.Spec{Image: r.Image}
		}
		i.IsHeld = true
	}
	i.Version, i.DefaultFactory = versions.Pinned(step, m).Talos, factory
	for _, tag := range tags {
		if repository, hasTag := strings.CutSuffix(i.Image, ":"+tag); hasTag {
			i.Image = repository + ":" + i.Version
		}
	}
	return i
}

// HasBuildTag reports whether the installer image of a machine has a suffix, as in v1.13.9-board.4, that versions.talos lacks.
func HasBuildTag(c *v1alpha1.TalosCluster, m *v1alpha1.TalosMachine) bool {
	if _, waits := versions.HeldTalos(c); waits {
		return InstallerAt(c, m, "", versions.Goal(c)).HasBuildTag()
	}
	i := cmp.Or(ownInstaller(m), c.Spec.ForProvider.Installer)
	return i != nil && installer.Spec{Version: versions.Pinned(versions.Target(c), m).Talos, Image: i.Image}.HasBuildTag()
}

func merge(ofCluster, ofMachine *v1alpha1.Installer) (i installer.Spec) {
	if s, ok := schematicOf(ofCluster.Merge(ofMachine)); ok {
		return installer.Spec{Schematic: s.ID(), Contents: &installer.Contents{Overlay: s.Overlay.Name, KernelArgs: s.Customization.KernelArgs}}
	}
	for _, d := range []*v1alpha1.Installer{ofCluster, ofMachine} {
		if d != nil {
			i.Image, i.Schematic, i.Factory = d.Image, d.Schematic, cmp.Or(d.Factory, i.Factory)
		}
	}
	return i
}

// ObservedImage returns the running image from the status of an installed machine. It reports false if the status has none.
func ObservedImage(m *v1alpha1.TalosMachine) (installer.Running, bool) {
	at := m.Status.AtProvider
	r := installer.Running{Schematic: at.Schematic, IsInstalled: true}
	if o := at.Image; o != nil {
		r.Platform, r.SecureBoot, r.Factory, r.Overlay, r.Extension = o.Platform, o.SecureBoot, o.Factory, o.Overlay, o.CustomExtension
	}
	return r, at.Image != nil
}

// CheckImage predicts from the status of a machine why its upgrade to the Talos version of a step would stop. The status lacks the
// configuration, so the machine can still stop if the result is nil.
func CheckImage(c *v1alpha1.TalosCluster, m *v1alpha1.TalosMachine, step compat.Versions) error {
	running, isObserved := ObservedImage(m)
	desired := InstallerAt(c, m, running.Factory, step) // The provider config may name that factory.
	if at := m.Status.AtProvider; !isObserved || at.Image.Patched || !compat.Newer(desired.Version, at.TalosVersion) {
		return nil
	}
	if _, stop := installer.Select(desired, running); stop != nil {
		return fmt.Errorf("%s cannot be upgraded, because %w", m.GetName(), stop)
	}
	return nil
}

// Schematic returns the schematic of a machine whose installer is specified by its customizations. m may be nil.
func Schematic(c *v1alpha1.TalosCluster, m *v1alpha1.TalosMachine) (imagefactory.Schematic, bool) {
	return schematicOf(c.Spec.ForProvider.Installer.Merge(ownInstaller(m)))
}

func schematicOf(i *v1alpha1.Installer) (imagefactory.Schematic, bool) {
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
