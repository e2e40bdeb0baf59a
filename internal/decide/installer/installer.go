// Package installer compares the Talos image that a machine runs with its spec, and selects the installer. It must never select one that
// loses a part of the running image, unless the spec requires that.
package installer

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/maesh/provider-ichor/internal/compat"
)

// A Spec is the installer that a user has specified.
type Spec struct {
	// Version is the desired Talos version.
	Version string
	// Image is a full image reference, and Schematic is a schematic ID. At most one is set.
	Image, Schematic string
	// Contents are set if the spec names the customizations of Schematic.
	Contents *Contents
	// Factory is the host that the spec names for Schematic. DefaultFactory is that of the provider config. Both may be empty.
	Factory, DefaultFactory string
	// Patched is the installer image that a patch sets, or empty.
	Patched string
	// IsHeld is true while a newer version waits for another cluster. Image must then not install that version on a new machine.
	IsHeld bool
	// IgnoresKernelArgs is true if the desired configuration makes GRUB ignore the kernel arguments in an image.
	IgnoresKernelArgs bool
}

// Contents are the parts of a schematic that affect how a machine boots.
type Contents struct {
	// Overlay is the name of the overlay for a single-board computer, or empty.
	Overlay    string
	KernelArgs []string
}

// Running describes the image that a machine has booted. The zero value is a stock boot medium.
type Running struct {
	Contents

	// Schematic is empty if no factory has built the image. Factory is the host of that factory, or empty if the image does not name it.
	Schematic, Factory string
	// Extension is the name of one system extension in the image, or empty if it has none.
	Extension string
	// Platform is empty if it is unknown.
	Platform             string
	SecureBoot, UsesGRUB bool
	// IsInstalled is true if Talos is on a disk, so that only an upgrade changes the image.
	IsInstalled bool
	// Configured is the installer image in the running configuration, or empty.
	Configured string
}

// Select returns the installer for a machine. If the installer must not run, it also returns the reason.
func Select(s Spec, r Running) (image string, stop error) {
	s = s.withPatch(r)
	if s.Image != "" {
		return s.Image, s.checkImage(r)
	}
	schematic, factory := s.source(r)
	image = factory + "/" + nameFor(r.Platform, r.SecureBoot) + "/" + cmp.Or(schematic, plainSchematic) + ":" + s.Version
	if schematic == "" && nameFor(r.Platform, r.SecureBoot) == nameFor(metal, false) && compat.HasStockInstaller(s.Version) {
		image = stockRepository + ":" + s.Version
	}
	return image, cmp.Or(s.checkSelfBuilt(r), s.checkSigner(r, cmp.Or(schematic, plainSchematic), factory), s.checkContents(r))
}

// Default returns the installer for a machine that runs a stock boot medium.
func (s Spec) Default() string {
	image, _ := Select(s, Running{}) // Such a machine has nothing to lose.
	return image
}

// SchematicID returns the schematic that the spec requires, or an empty string if it accepts any.
func (s Spec) SchematicID() string {
	if s.Image != "" {
		return parse(s.Image).schematic
	}
	return s.Schematic
}

// ChangesSchematic reports whether a machine that runs a schematic needs another image of the same Talos version. A patch never causes
// that. The stock installer and the plain schematic are the same image.
func (s Spec) ChangesSchematic(running string) bool {
	desired := s.SchematicID()
	return desired != "" && desired != running && (!IsPlain(desired) || !IsPlain(running))
}

// withPatch returns the spec with the image of a patch. A first installation uses that image as it is. An upgrade prefers the installer
// in the spec, and ignores an image without customizations, which talosctl writes into every configuration. From another factory image,
// it takes only the schematic and the factory.
func (s Spec) withPatch(r Running) Spec {
	patched := parse(s.Patched)
	isDefault := patched.isStock() || (patched.schematic == plainSchematic && patched.factory == OfficialFactory)
	switch {
	case s.Patched == "", r.IsInstalled && (isDefault || s.Image != "" || s.Schematic != ""):
		s.Patched = ""
	case r.IsInstalled && patched.schematic != "" && !patched.hasDigest:
		s.Image, s.Schematic, s.Factory = "", patched.schematic, patched.factory
	default:
		s.Image = s.Patched
	}
	return s
}

// source returns the schematic and the factory of the installer. The schematic is empty if the image needs no customizations.
func (s Spec) source(r Running) (schematic, factory string) {
	schematic, factory = cmp.Or(s.Schematic, r.Schematic), cmp.Or(s.Factory, s.DefaultFactory, OfficialFactory)
	switch {
	case s.Schematic != "" || !IsPlain(schematic):
	case r.SecureBoot && r.Factory == OfficialFactory:
		factory = OfficialFactory
	case schematic == "" || (!r.IsInstalled && !r.SecureBoot):
		schematic, factory = "", OfficialFactory
	}
	return schematic, factory
}

// checkImage checks what the name of an image reveals. A machine boots with the platform that its installer was built for.
func (s Spec) checkImage(r Running) error {
	field := "installer.image"
	if s.Patched != "" {
		field = "the installer image in a patch"
	}
	switch image, want := parse(s.Image), nameFor(r.Platform, r.SecureBoot); {
	case (r.IsInstalled || s.IsHeld) && image.tag != "" && image.tag != s.Version && (s.Patched != "" || WithoutBuild(image.tag) != s.Version):
		return fmt.Errorf("%s installs %s, but versions.talos is %s. Set the image tag to %[3]s. The field installer.image also accepts a "+
			"suffix such as -1, or only a digest", field, image.tag, s.Version)
	case r.Platform != "" && image.name != "" && image.name != want:
		return fmt.Errorf("%s is a %s, but this machine needs a %s. Set installer.schematic instead of the image, so that each machine "+
			"gets the image for its platform", field, image.name, want)
	case image.isStock() || (s.Patched != "" && image.schematic == plainSchematic):
		return checkOverlay(r)
	}
	return nil
}

// checkSelfBuilt keeps an image that no factory can build again.
func (s Spec) checkSelfBuilt(r Running) error {
	var evidence string
	switch configured := parse(r.Configured); {
	case s.Schematic != "" || r.Schematic != "":
		return nil
	case r.Extension != "":
		evidence = "has the extension " + r.Extension
	case configured.isCustom():
		evidence = "is from " + configured.repository
	default:
		return nil
	}
	return fmt.Errorf("the running image %s, and the spec names no installer. Set installer.image to your installer for Talos %s. Or set "+
		"installer.extensions, which may be empty, to switch to an official image", evidence, s.Version)
}

// checkSigner keeps the signing keys. Each factory has its own, and an installer overwrites the only copy of the boot loader.
func (s Spec) checkSigner(r Running, schematic, factory string) error {
	if !r.SecureBoot || s.Factory != "" || r.Factory == factory {
		return nil
	}
	return fmt.Errorf("the machine uses Secure Boot, and its firmware may reject an installer from %s, because the running image is from "+
		"%s. Set installer.image to a signed installer. Or set installer.schematic and the installer.factory that has signed the running "+
		"image. That factory must have the schematic %s", factory, cmp.Or(r.Factory, "an unknown source"), schematic)
}

// checkContents checks the customizations that the spec names. A schematic ID is taken as it is.
func (s Spec) checkContents(r Running) error {
	switch {
	case s.Patched != "" && s.Schematic != r.Schematic: // A patch may be older than the running image.
		return checkOverlay(r)
	case s.Contents == nil:
		return nil
	case s.Contents.Overlay == "" && r.Overlay != "":
		return checkOverlay(r)
	case s.IgnoresKernelArgs && s.AddsGRUBArgs(r):
		return errors.New("installer.kernelArgs would have no effect, because GRUB ignores the arguments in the image. Set " +
			"machine.install.grubUseUKICmdline to true in a patch. Or remove installer.kernelArgs")
	}
	return nil
}

// AddsGRUBArgs reports whether an upgrade would give new kernel arguments to a machine that boots with GRUB.
func (s Spec) AddsGRUBArgs(r Running) bool {
	return r.IsInstalled && r.UsesGRUB && s.Contents != nil && len(s.Contents.KernelArgs) > 0 &&
		!slices.Equal(s.Contents.KernelArgs, r.KernelArgs)
}

// checkOverlay checks an installer that has no overlay, and therefore writes no board firmware.
func checkOverlay(r Running) error {
	if r.Overlay == "" {
		return nil
	}
	return fmt.Errorf("the machine runs the overlay %s, and may not boot with an installer that lacks it. Add installer.overlay. Or set "+
		"installer.schematic to the ID of an image without it", r.Overlay)
}

// Keep returns the spec with which a machine keeps its image in a Talos version.
func Keep(r Running, version string) Spec {
	s, configured := Spec{Version: version, Schematic: r.Schematic}, parse(r.Configured)
	switch {
	case r.Schematic == "" && configured.isCustom():
		s.Image = configured.repository + ":" + version
	case r.Schematic == "":
	case configured.factory != "" && configured.factory != OfficialFactory && (!r.SecureBoot || r.Factory == ""):
		s.Factory = configured.factory // It may be a mirror, which the image does not name.
	case r.Factory != OfficialFactory:
		s.Factory = r.Factory
	}
	return s
}
