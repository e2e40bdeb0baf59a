// Package pins derives the manifest fields that pin the hardware and the image of a machine from the values that the machine reports. It
// must never connect to a machine.
package pins

import (
	"cmp"
	"slices"
	"strings"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/imagefactory"
	"github.com/maesh/provider-ichor/internal/spec"
	"github.com/maesh/provider-ichor/internal/talos/machineconfig"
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

// Installer returns the installer that keeps a schematic: by names if they reproduce the ID, or else by ID. definition is the schematic in
// YAML. The result is nil if the ID is empty.
func Installer(id, definition string) *v1alpha1.Installer {
	if id == "" {
		return nil
	}
	return cmp.Or(spec.InstallerOf(id, definition), &v1alpha1.Installer{Schematic: id})
}

// Comment returns a comment that lists the extensions of an installer that has only a schematic ID. It returns nil for other installers.
func Comment(i *v1alpha1.Installer, definition string) []string {
	if i == nil || i.Schematic == "" {
		return nil
	}
	contents := "has no official extensions"
	switch names := imagefactory.ExtensionsIn(definition); {
	case machineconfig.IsPlain(i.Schematic):
		contents = "has no customizations"
	case definition == "":
		contents = "has extensions or settings that the machine does not report"
	case len(names) > 0:
		contents = "has these extensions: " + strings.Join(names, ", ")
	}
	return []string{"Schematic " + i.Schematic + " " + contents + "."}
}
