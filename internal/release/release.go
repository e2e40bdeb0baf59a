// Package release names the packages of a release. It must not import the package tooling of Crossplane, which would add its cloud and
// signing libraries to ichorctl.
package release

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/google/go-containerregistry/pkg/name"
	"golang.org/x/mod/semver"
)

// The last part of the repository path of each package.
const (
	Provider      = "provider-ichor"
	Function      = "function-ichor-topology"
	Configuration = "configuration-ichor"
)

// Placeholders has the registry and the version of the manifests in the source tree.
var Placeholders = Packages{Registry: "registry.example.org/ichor", Version: "v0.1.0"}

// Packages identifies the three packages of one build.
type Packages struct {
	// Registry is the registry and organization that the packages were built for. Their dependencies refer to it.
	Registry string
	// Version is a semantic version, which dependency constraints require.
	Version string
}

// Repository returns the reference of a package without a tag.
func (p Packages) Repository(pkg string) string {
	return strings.TrimSuffix(p.Registry, "/") + "/" + pkg
}

// Reference returns the OCI reference of a package, such as "registry.example.org/ichor/provider-ichor:v0.1.0".
func (p Packages) Reference(pkg string) string { return p.Repository(pkg) + ":" + p.Version }

var separator, notInLabel = regexp.MustCompile(`[./:]`), regexp.MustCompile(`[^a-z0-9-]`)

// InstalledName returns the name that Crossplane gives to a package that it installs as a dependency: the repository path as a DNS label.
func (p Packages) InstalledName(pkg string) string {
	const maxLabel = 63
	_, path, _ := strings.Cut(p.Repository(pkg), "/")
	return strings.Trim(notInLabel.ReplaceAllString(separator.ReplaceAllString(path[:min(len(path), maxLabel)], "-"), ""), "-")
}

// Adapt gives a manifest of the source tree the references and the names of the packages. It works on text to keep the comments.
func (p Packages) Adapt(manifest string) string {
	var pairs []string
	for _, pkg := range []string{Provider, Function, Configuration} {
		pairs = append(pairs, Placeholders.Reference(pkg), p.Reference(pkg), Placeholders.InstalledName(pkg), p.InstalledName(pkg))
	}
	return strings.NewReplacer(pairs...).Replace(manifest)
}

// Validate returns an error if Crossplane could not install the packages.
func (p Packages) Validate() error {
	if !semver.IsValid(p.Version) || semver.Canonical(p.Version) != p.Version {
		return fmt.Errorf("version %q is not a semantic version such as v0.1.0 or v0.1.0-rc.1", p.Version)
	}
	if host, _, _ := strings.Cut(p.Registry, "/"); !strings.Contains(host, ".") {
		return fmt.Errorf("registry %q must start with a hostname that contains a dot", p.Registry)
	}
	if _, err := name.NewTag(p.Reference(Provider), name.StrictValidation); err != nil {
		return fmt.Errorf("registry %q and version %q do not form a valid OCI reference: %w", p.Registry, p.Version, err)
	}
	return nil
}
