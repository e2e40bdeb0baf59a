// Package pins derives the manifest fields that pin the hardware and the image of a machine from the values that the machine reports. It
// must never connect to a machine.
package pins

import (
	"cmp"
	"slices"
	"strings"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/installer"
	"github.com/maesh/provider-ichor/internal/imagefactory"
	"github.com/maesh/provider-ichor/internal/spec"
)

// Hardware holds the SMBIOS UUID and the permanent MAC addresses that a machine reports.
type Hardware struct {
	UUID              string
	HardwareAddresses []string
}

// IsSameMachine reports whether no pin can distinguish two machines. Different machines can share some MAC addresses, such as that of the
// virtual interface of a management controller.
func (h Hardware) IsSameMachine(other Hardware) bool {
	return h.UUID == other.UUID && (h.addressNotIn(other) == "" || other.addressNotIn(h) == "")
}

// addressNotIn returns the first MAC address that none of the other machines has, or an empty string.
func (h Hardware) addressNotIn(others ...Hardware) string {
	for _, a := range h.HardwareAddresses {
		if !slices.ContainsFunc(others, func(o Hardware) bool { return slices.Contains(o.HardwareAddresses, a) }) {
			return a
		}
	}
	return ""
}

// Identity returns the uuid and hardwareAddress fields of all[i]. The hardware address is set only if the UUID is a placeholder or is not
// unique. The UUID is empty if it is all zeros or all Fs, which the API rejects.
func Identity(all []Hardware, i int) (uuid, hardwareAddress string) {
	h, others := all[i], slices.Concat(all[:i], all[i+1:])
	sameUUID := slices.DeleteFunc(slices.Clone(others), func(o Hardware) bool { return o.UUID != h.UUID })
	if len(sameUUID) > 0 || v1alpha1.IsPlaceholderUUID(h.UUID) {
		hardwareAddress = cmp.Or(h.addressNotIn(others...), h.addressNotIn(sameUUID...))
	}
	if strings.Trim(h.UUID, "0-") == "" || strings.Trim(h.UUID, "fF-") == "" {
		return "", hardwareAddress
	}
	return h.UUID, hardwareAddress
}

// Strict is like Identity, but always sets a hardware address if the machine has one, because a machine with its UUID may appear later.
func Strict(all []Hardware, i int) (uuid, hardwareAddress string) {
	uuid, hardwareAddress = Identity(all, i)
	return uuid, cmp.Or(hardwareAddress, all[i].addressNotIn(slices.Concat(all[:i], all[i+1:])...))
}

// Installer returns the installer that keeps an image in a Talos version, or nil if none is needed. It names the customizations if they
// reproduce the schematic ID. definition is the schematic in YAML.
func Installer(r installer.Running, definition, version string) *v1alpha1.Installer {
	kept := installer.Keep(r, version)
	exact := &v1alpha1.Installer{Image: kept.Image, Schematic: kept.Schematic, Factory: kept.Factory}
	switch {
	case *exact == v1alpha1.Installer{}:
		return nil
	case kept.Image != "" || kept.Factory != "": // Only a schematic ID can be combined with a factory.
		return exact
	}
	return cmp.Or(spec.InstallerOf(kept.Schematic, definition), exact)
}

// Warning returns a comment if the provider would install no Talos version with the result of Installer. It returns nil otherwise.
func Warning(r installer.Running, version string) []string {
	if _, stop := installer.Select(installer.Keep(r, version), r); stop != nil {
		return []string{"The provider cannot install or upgrade Talos, because " + stop.Error() + "."}
	}
	return nil
}

// Comment returns a comment that lists the extensions of an installer that has only a schematic ID. It returns nil for other installers.
func Comment(i *v1alpha1.Installer, definition string) []string {
	if i == nil || i.Schematic == "" {
		return nil
	}
	contents := "has no official extensions"
	switch names := imagefactory.ExtensionsIn(definition); {
	case installer.IsPlain(i.Schematic):
		contents = "has no customizations"
	case definition == "":
		contents = "has extensions or settings that the machine does not report"
	case len(names) > 0:
		contents = "has these extensions: " + strings.Join(names, ", ")
	}
	return []string{"Schematic " + i.Schematic + " " + contents + "."}
}

// UserDataWarning returns a comment if a platform may supply the configuration again after a reset. It returns nil otherwise.
func UserDataWarning(platform string) []string {
	if platform == "" || platform == "metal" {
		return nil
	}
	return []string{"On the platform " + platform + ", Talos may get its configuration as user data. Remove the user data before you remove " +
		"a machine, or Talos loads it again after the reset."}
}
