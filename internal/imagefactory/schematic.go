// Package imagefactory describes Talos images by their customizations, and registers them with an Image Factory. It must never contact a
// factory that its caller has not named.
package imagefactory

import (
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"
)

// officialPrefix is the organization of the official extensions.
const officialPrefix = "siderolabs/"

// A Schematic lists the customizations of a Talos image. A factory derives the ID of a schematic from its YAML form, so the order and the
// tags of all fields must match the factory's format.
type Schematic struct {
	Overlay       Overlay `yaml:"overlay,omitempty"`
	Customization struct {
		KernelArgs []string `yaml:"extraKernelArgs,omitempty"`
		Extensions struct {
			Official []string `yaml:"officialExtensions,omitempty"`
		} `yaml:"systemExtensions,omitempty"`
	} `yaml:"customization"`
}

// An Overlay supports a single-board computer. The zero value means none.
type Overlay struct {
	Image   string            `yaml:"image"`
	Name    string            `yaml:"name"`
	Options map[string]string `yaml:"options,omitempty"`
}

// New returns the schematic with the given customizations. The order of the extensions and their prefix do not affect it.
func New(extensions, kernelArgs []string, overlay Overlay) Schematic {
	s := Schematic{Overlay: overlay}
	names := make([]string, len(extensions))
	for i, name := range extensions {
		if names[i] = name; !strings.Contains(name, "/") {
			names[i] = officialPrefix + name
		}
	}
	slices.Sort(names)
	s.Customization.KernelArgs, s.Customization.Extensions.Official = kernelArgs, slices.Compact(names)
	return s
}

// Parse reads the customizations that Schematic supports from a schematic in YAML. It returns the empty schematic for invalid input.
func Parse(definition string) Schematic {
	var s Schematic
	if !decode(definition, &s) {
		return Schematic{}
	}
	return s
}

func decode(definition string, into any) (isValid bool) {
	const maxDefinition = 64 << 10 // The text may come from an unauthenticated machine.
	return definition != "" && len(definition) <= maxDefinition && yaml.Unmarshal([]byte(definition), into) == nil
}

// OverlayIn returns the name of the overlay in a schematic in YAML, even if Schematic does not support its options.
func OverlayIn(definition string) string {
	var s struct{ Overlay struct{ Name string } }
	decode(definition, &s)
	return s.Overlay.Name
}

// ExtensionsIn returns the names of the official extensions in a schematic in YAML, for display.
func ExtensionsIn(definition string) []string {
	const maxNames, maxLength = 64, 128
	names := slices.DeleteFunc(Parse(definition).Extensions(), func(name string) bool { return len(name) > maxLength })
	return names[:min(len(names), maxNames)]
}

// Extensions returns the full names of the official extensions.
func (s Schematic) Extensions() []string { return s.Customization.Extensions.Official }

// YAML returns the canonical form of the schematic.
func (s Schematic) YAML() []byte {
	data, _ := yaml.Marshal(s) // Strings can always be encoded.
	return data
}

// ID returns the ID that a factory assigns to the schematic.
func (s Schematic) ID() string {
	sum := sha256.Sum256(s.YAML())
	return hex.EncodeToString(sum[:])
}
