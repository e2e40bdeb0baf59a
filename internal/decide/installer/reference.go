package installer

import (
	"cmp"
	"strings"

	"github.com/maesh/provider-ichor/internal/compat"
)

const (
	// OfficialFactory is the host of the public Image Factory.
	OfficialFactory = "factory.talos.dev"
	// stockRepository has the installers without customizations up to Talos 1.13. They are built for metal, without Secure Boot.
	stockRepository = "ghcr.io/siderolabs/installer"
	// plainSchematic has no customizations. The official factory has it, but other factories may not.
	plainSchematic = "376567988ad370138ad8b2698212367b8edcb69b5fd68c80be1f2ec7d603b4ba"

	metal = "metal"
)

// IsPlain reports whether a schematic ID stands for an image without customizations.
func IsPlain(schematic string) bool { return schematic == "" || schematic == plainSchematic }

// A reference is what the name of an installer image reveals about it.
type reference struct {
	repository, tag string
	hasDigest       bool
	// factory and schematic are set for the image of a factory.
	factory, schematic string
	// name is the result of nameFor, or empty if the platform is unknown.
	name string
}

// nameFor returns the name that a factory uses for the installer of a platform.
func nameFor(platform string, secureBoot bool) string {
	name := strings.ToLower(cmp.Or(platform, metal)) + "-installer"
	if secureBoot {
		name += "-secureboot"
	}
	return name
}

func parse(image string) reference {
	var r reference
	r.repository, _, r.hasDigest = strings.Cut(image, "@")
	if repository, tag, _ := strings.CutLast(r.repository, ":"); !strings.Contains(tag, "/") {
		r.repository, r.tag = repository, tag
	}
	if r.repository == stockRepository {
		r.name = nameFor(metal, false)
		return r
	}
	parent, id := cutLast(r.repository)
	factory, name := cutLast(parent)
	kind, secureBoot := strings.CutSuffix(name, "-secureboot")
	platform, isInstaller := strings.CutSuffix("-"+kind, "-installer")
	if isInstaller && factory != "" && len(id) == len(plainSchematic) && strings.Trim(id, "0123456789abcdef") == "" {
		r.factory, r.schematic, r.name = factory, id, nameFor(strings.TrimPrefix(platform, "-"), secureBoot)
	}
	return r
}

// Tag returns the tag of an image, or an empty string.
func Tag(image string) string { return parse(image).tag }

// cutLast splits a repository before its last element.
func cutLast(repository string) (parent, last string) {
	i := strings.LastIndexByte(repository, '/')
	return repository[:max(i, 0)], repository[i+1:]
}

func (r reference) isStock() bool { return r.repository == stockRepository }

// isCustom reports whether the image is neither the stock installer nor from a factory.
func (r reference) isCustom() bool { return r.repository != "" && r.name == "" }

// WithoutBuild returns the Talos release that a tag or a version such as v1.13.9-board.4 is built from. Any other text is unchanged, and so
// is a pre-release of Talos.
func WithoutBuild(tag string) string {
	i := strings.IndexAny(tag, "-_+")
	if i < 0 || compat.Minor(tag[:i]) == "" {
		return tag
	}
	if stage, _, _ := strings.Cut(tag[i+1:], "."); stage == "alpha" || stage == "beta" || stage == "rc" {
		return tag
	}
	return tag[:i]
}

// HasBuildTag reports whether the tag of the image has a suffix that the desired version lacks. The machine may report that suffix too.
func (s Spec) HasBuildTag() bool {
	tag := Tag(s.Image)
	return WithoutBuild(tag) != tag && WithoutBuild(s.Version) == s.Version
}
