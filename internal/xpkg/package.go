// Package xpkg builds the Crossplane packages of this repository without a container engine. The same source, Go toolchain, version and
// registry produce identical packages. It must never hard-code a registry: the caller provides one, and dependencies use the same registry.
package xpkg

import (
	"errors"
	"slices"

	"github.com/maesh/provider-ichor/internal/release"
)

// Package describes one Crossplane package. Its paths are relative to the root of the source tree.
type Package struct {
	// Name is the last part of the repository path, such as "provider-ichor".
	Name string

	// Meta is the path of the crossplane.yaml file.
	Meta string

	// Objects are the YAML files and directories with the objects that Crossplane installs.
	Objects []string

	// Examples are the YAML files and directories with the examples that marketplaces show.
	Examples []string

	// Command is the directory under cmd/ of the entrypoint. It is empty for a package without a runtime.
	Command string

	// Tools are the directories under cmd/ of additional binaries in the image.
	Tools []string
}

// binaries returns the commands in the image, with the entrypoint first.
func (p Package) binaries() []string {
	if p.Command == "" {
		return nil
	}
	return append([]string{p.Command}, p.Tools...)
}

// The packages of this repository.
var (
	Provider = Package{
		Name:     release.Provider,
		Meta:     "package/provider/crossplane.yaml",
		Objects:  []string{"package/crds", "package/webhooks.yaml"},
		Examples: []string{"examples/cluster"},
		Command:  "provider",
		Tools:    []string{"ichorctl"}, // Serves the web UI; see examples/ui.
	}
	Function = Package{
		Name:    release.Function,
		Meta:    "package/function/crossplane.yaml",
		Objects: []string{"package/function"},
		Command: "function-ichor-topology",
	}
	Configuration = Package{
		Name:     release.Configuration,
		Meta:     "package/configuration/crossplane.yaml",
		Objects:  []string{"package/configuration"},
		Examples: []string{"examples/topology"},
	}
)

// icon is the path of the marketplace icon that all packages share.
const icon = "package/icon.svg"

// All returns the packages in push order, with dependencies first.
func All() []Package { return []Package{Provider, Function, Configuration} }

// Options configures a build.
type Options struct {
	// Root is the root directory of the source tree.
	Root string

	// Registry is the registry and organization of the packages and their dependencies, such as "registry.example.org/ichor".
	Registry string

	// Version is the package version, such as "v0.1.0". Dependency constraints require a semantic version.
	Version string

	// Architectures lists the image architectures, such as "amd64". The build always includes amd64, because Crossplane reads a package's
	// objects from the linux/amd64 image on every platform.
	Architectures []string
}

// DefaultArchitectures returns the supported architectures of management clusters.
func DefaultArchitectures() []string { return []string{"amd64", "arm64"} }

// architectures returns the architectures to build for.
func (o Options) architectures() []string {
	if slices.Contains(o.Architectures, "amd64") {
		return o.Architectures
	}
	return append([]string{"amd64"}, o.Architectures...)
}

// Packages returns the names and references of the build.
func (o Options) Packages() release.Packages {
	return release.Packages{Registry: o.Registry, Version: o.Version}
}

// Reference returns the OCI reference of a package.
func (o Options) Reference(p Package) string { return o.Packages().Reference(p.Name) }

// Validate returns an error if Crossplane could not install packages that are built with these options.
func (o Options) Validate() error {
	if err := o.Packages().Validate(); err != nil {
		return err
	}
	if len(o.Architectures) == 0 {
		return errors.New("at least one architecture is required")
	}
	return nil
}
