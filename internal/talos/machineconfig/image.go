package machineconfig

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/constants"
)

// LosesKernelArgs reports whether a configuration sets kernel arguments that would be lost if a new Talos version were installed next to
// the running one.
func LosesKernelArgs(data []byte) bool {
	all, err := parseDocuments(data)
	if err != nil {
		return false // The caller has already parsed and compared this configuration.
	}
	install, _ := mapAt(findDocument(all, mainDocument), "machine", "install")
	args, _ := install["extraKernelArgs"].([]any)
	return len(args) > 0 && install["grubUseUKICmdline"] != true
}

// ExperimentalEtcdArgs returns the experimental etcd flags in a configuration. They are not supported by etcd 3.7.
func ExperimentalEtcdArgs(data []byte) []string {
	all, err := parseDocuments(data)
	if err != nil {
		return nil // The caller has already parsed and compared this configuration.
	}
	args, _ := mapAt(findDocument(all, mainDocument), "cluster", "etcd", "extraArgs")
	return slices.DeleteFunc(slices.Sorted(maps.Keys(args)), func(a string) bool { return !strings.HasPrefix(a, "experimental-") })
}

// InstallImage returns the installer image in a configuration, or an empty string if it has none.
func InstallImage(data []byte) string {
	all, _ := parseDocuments(data) // The caller has rendered this configuration.
	var in Input
	in.readInstallation(all, findDocument(all, mainDocument))
	return in.InstallImage
}

// ImageVersion returns the version in an image tag, or an empty string if the image has no tag.
func ImageVersion(image string) string { return versionOf(image) }

const (
	// officialInstaller is published up to Talos 1.13. Later installers are available only from an image factory.
	officialInstaller = "ghcr.io/siderolabs/installer"
	officialFactory   = "factory.talos.dev"
	// emptySchematic is the schematic without customizations. The official factory has it, but other factories may not.
	emptySchematic = "376567988ad370138ad8b2698212367b8edcb69b5fd68c80be1f2ec7d603b4ba"
)

// An Installer identifies a Talos installer image.
type Installer struct {
	// Version is the Talos version.
	Version string
	// Image is the full image reference, if the user specified one.
	Image string
	// Schematic is the schematic ID, and Factory is the host of the image factory. Both may be empty.
	Schematic, Factory string
	// Platform is the Talos platform of the machine. Empty means metal.
	Platform string
	// SecureBoot is true if the machine uses Secure Boot.
	SecureBoot bool
}

// Ref returns the full image reference. A machine boots with the platform that its installer was built for, so the installer must match
// the machine's platform. The official installer is built for metal and does not support Secure Boot.
func (i Installer) Ref() string {
	if i.Image != "" {
		return i.Image
	}
	// An invalid version is rejected elsewhere, and counts as the newest version here.
	talos, _ := config.ParseContractFromVersion(i.Version)
	plain := cmp.Or(i.Platform, constants.PlatformMetal) == constants.PlatformMetal && !i.SecureBoot
	switch {
	case i.Schematic == "" && plain && !talos.Greater(config.TalosVersion1_13):
		return officialInstaller + ":" + i.Version
	case i.Schematic == "":
		i.Schematic, i.Factory = emptySchematic, officialFactory
	}
	name := installerName(i.Platform, i.SecureBoot)
	if config.TalosVersion1_10.Greater(talos) { // Factory image names include the platform since Talos 1.10.
		name = strings.TrimPrefix(name, constants.PlatformMetal+"-")
	}
	return cmp.Or(i.Factory, officialFactory) + "/" + name + "/" + i.Schematic + ":" + i.Version
}

// KeepSchematic returns the installer for a machine that has booted an image with the given schematic, so that the machine keeps its
// extensions. An image without customizations needs no image factory.
func (i Installer) KeepSchematic(booted string) Installer {
	if i.Image == "" && i.Schematic == "" && booted != emptySchematic {
		i.Schematic = booted
	}
	return i
}

// IsPlain reports whether a schematic ID stands for an image without customizations.
func IsPlain(schematic string) bool { return schematic == "" || schematic == emptySchematic }

// ChangesSchematic reports whether a machine that runs a schematic needs another image of the same Talos version. Without a desired
// schematic, a machine keeps its own. The official installer and the empty schematic are the same image.
func (i Installer) ChangesSchematic(running string) bool {
	desired := i.SchematicID()
	return desired != "" && desired != running && (!IsPlain(desired) || !IsPlain(running))
}

// installerName returns the name that an image factory uses for the installer of a platform.
func installerName(platform string, secureBoot bool) string {
	name := strings.ToLower(cmp.Or(platform, constants.PlatformMetal)) + "-installer"
	if secureBoot {
		name += "-secureboot"
	}
	return name
}

// factoryImage matches the installer name and the schematic ID in the reference of a factory image.
var factoryImage = regexp.MustCompile(`/([0-9a-z]+-installer(?:-secureboot)?)/([0-9a-f]{64})[:@]`)

// SchematicID returns the schematic that a machine reports when it runs the image. It returns an empty string if the image reference does
// not contain a schematic.
func (i Installer) SchematicID() string {
	if found := factoryImage.FindStringSubmatch(i.Image); found != nil {
		return found[2]
	}
	if i.Image != "" {
		return ""
	}
	return i.Schematic
}

// CheckPlatform returns an error if the image was built for a different platform than the machine's. An image whose reference does not
// name a platform is accepted.
func (i Installer) CheckPlatform() error {
	found := factoryImage.FindStringSubmatch(i.Image)
	if want := installerName(i.Platform, i.SecureBoot); found != nil && i.Platform != "" && found[1] != want {
		return fmt.Errorf("the image is a %s, but this machine needs a %s. Set installer.schematic instead of installer.image, so that "+
			"each machine gets the image for its platform", found[1], want)
	}
	return nil
}
