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

// LosesKernelArgs reports whether a configuration gives its machine kernel arguments that it would lose if another version of Talos was
// installed beside the one that runs.
func LosesKernelArgs(data []byte) bool {
	all, err := parse(data)
	if err != nil {
		return false // It was read and compared before.
	}
	install, _ := branch(find(all, mainDocument), "machine", "install")
	args, _ := install["extraKernelArgs"].([]any)
	return len(args) > 0 && install["grubUseUKICmdline"] != true
}

// ExperimentalEtcdArgs are the arguments of etcd in a configuration that were experiments. Etcd 3.7 does not know them.
func ExperimentalEtcdArgs(data []byte) []string {
	all, err := parse(data)
	if err != nil {
		return nil // It was read and compared before.
	}
	args, _ := branch(find(all, mainDocument), "cluster", "etcd", "extraArgs")
	return slices.DeleteFunc(slices.Sorted(maps.Keys(args)), func(a string) bool { return !strings.HasPrefix(a, "experimental-") })
}

// ImageVersion is the version in the tag of an image; empty if it has none.
func ImageVersion(image string) string { return versionOf(image) }

const (
	// officialInstaller ends with version 1.13. After that there are only the installers of image factories.
	officialInstaller = "ghcr.io/siderolabs/installer"
	officialFactory   = "factory.talos.dev"
	// emptySchematic adds nothing to Talos. The official factory has it; another one need not.
	emptySchematic = "376567988ad370138ad8b2698212367b8edcb69b5fd68c80be1f2ec7d603b4ba"
)

// An Installer is what the image that installs Talos is known by.
type Installer struct {
	// Version of Talos.
	Version string
	// Image is the whole reference, where people name it.
	Image string
	// Schematic of an image factory, and the host of that; both may be empty.
	Schematic, Factory string
	// Platform that the machine runs on, as Talos calls it. Empty is metal.
	Platform string
	// SecureBoot is true if the machine boots nothing that is not signed.
	SecureBoot bool
}

// Ref is the whole reference of the image. An installer has the machine boot for the platform that it was made for, so it has to be that of
// the machine. The official one is made for metal and signs nothing.
func (i Installer) Ref() string {
	if i.Image != "" {
		return i.Image
	}
	talos, _ := config.ParseContractFromVersion(i.Version) // What is no version is refused elsewhere, and stands for the newest here.
	plain := cmp.Or(i.Platform, constants.PlatformMetal) == constants.PlatformMetal && !i.SecureBoot
	switch {
	case i.Schematic == "" && plain && !talos.Greater(config.TalosVersion1_13):
		return officialInstaller + ":" + i.Version
	case i.Schematic == "":
		i.Schematic, i.Factory = emptySchematic, officialFactory
	}
	name := flavour(i.Platform, i.SecureBoot)
	if config.TalosVersion1_10.Greater(talos) { // A factory names the platform since version 1.10.
		name = strings.TrimPrefix(name, constants.PlatformMetal+"-")
	}
	return cmp.Or(i.Factory, officialFactory) + "/" + name + "/" + i.Schematic + ":" + i.Version
}

// flavour is how an image factory calls the installer for a platform.
func flavour(platform string, secureBoot bool) string {
	name := strings.ToLower(cmp.Or(platform, constants.PlatformMetal)) + "-installer"
	if secureBoot {
		name += "-secureboot"
	}
	return name
}

// made finds the flavour and the schematic in the name of an image that a factory has made.
var made = regexp.MustCompile(`/([0-9a-z]+-installer(?:-secureboot)?)/([0-9a-f]{64})[:@]`)

// MadeFrom is the schematic that the image has, as a machine shows it when it runs the image; empty if its name does not tell.
func (i Installer) MadeFrom() string {
	if found := made.FindStringSubmatch(i.Image); found != nil {
		return found[2]
	}
	if i.Image != "" {
		return ""
	}
	return i.Schematic
}

// Fits returns an error if an image was made for another platform than the machine's. One that does not tell is taken as it is.
func (i Installer) Fits() error {
	found := made.FindStringSubmatch(i.Image)
	if want := flavour(i.Platform, i.SecureBoot); found != nil && i.Platform != "" && found[1] != want {
		return fmt.Errorf("it is a %s, and this machine needs a %s. Set installer.schematic instead of installer.image: "+
			"then each machine gets the image that fits", found[1], want)
	}
	return nil
}
