package simulator

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"path"
	"regexp"
	"strings"
	"sync"
	"time"

	"github.com/siderolabs/talos/pkg/machinery/constants"
	"golang.org/x/mod/semver"
)

// pullTime is how long pulling an image takes.
const pullTime = 5 * time.Second

// officialInstaller is the image that Talos itself publishes, up to version 1.13.
const officialInstaller = "ghcr.io/siderolabs/installer"

var errNoImage = errors.New("not found")

// An Image is how registries serve one image. The zero value is one that can be pulled and works.
type Image struct {
	// Missing: there is no such image.
	Missing bool `json:"missing,omitempty"`
	// Takes is how long a pull takes, whatever the fleet's scale. Default: 5 seconds of Talos's time.
	Takes time.Duration `json:"takes,omitempty"`
	// Held: a pull does not end before the image is set again, without this.
	Held bool `json:"held,omitempty"`
	// Broken: the installer in it fails after its checks, and before it has written anything. A part of Kubernetes ends as soon as it begins.
	Broken bool `json:"broken,omitempty"`
	// ExitCode is the one with which a broken installer ends, from Talos 1.14 on. Default: 7.
	ExitCode int32 `json:"exitCode,omitempty"`
}

// SetImage says how registries serve an image from now on; ref is its reference with the tag. What a machine has pulled, it keeps.
func (f *Fleet) SetImage(ref string, image Image) { f.registry.set(ref, image) }

// SetSchematic records the YAML definition of a schematic. A machine that later boots an image of that schematic reports the definition.
func (f *Fleet) SetSchematic(id, definition string) { f.schematics.Store(id, definition) }

// schematicDefinition returns the YAML definition of a schematic, or an empty string if it is unknown.
func (f *Fleet) schematicDefinition(id string) string {
	stored, _ := f.schematics.Load(id)
	definition, _ := stored.(string)
	return definition
}

// registries are all that a fleet can reach.
type registries struct {
	mu      sync.Mutex
	images  map[string]Image
	tags    map[string]string // tagged reference of what was pulled, by the pinned one
	changed chan struct{}
}

func newRegistries() *registries {
	return &registries{images: map[string]Image{}, tags: map[string]string{}, changed: make(chan struct{})}
}

func (r *registries) set(ref string, image Image) {
	r.mu.Lock()
	defer r.mu.Unlock()

	r.images[ref] = image
	close(r.changed)
	r.changed = make(chan struct{})
}

// find returns an image, and a channel that is closed when any image changes.
func (r *registries) find(ref string) (Image, <-chan struct{}, error) {
	ref = r.tagged(ref)
	r.mu.Lock()
	defer r.mu.Unlock()

	image := r.images[ref]
	if image.Missing || !published(ref) {
		return image, nil, fmt.Errorf("%s: %w", ref, errNoImage)
	}
	return image, r.changed, nil
}

// pull takes the time that it takes, and fails if there is no such image, or no longer.
func (r *registries) pull(ctx context.Context, ref string, usual time.Duration) error {
	ref = r.tagged(ref)
	began := time.Now()
	for {
		image, changed, err := r.find(ref)
		if err != nil {
			return err
		}
		left := cmp.Or(image.Takes, usual) - time.Since(began)
		if left <= 0 && !image.Held {
			r.mu.Lock()
			r.tags[pinned(ref)] = ref
			r.mu.Unlock()
			return nil
		}
		var done <-chan time.Time
		if !image.Held {
			done = time.After(left)
		}
		select {
		case <-done:
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// broken reports whether what is in an image ends as soon as it begins.
func (r *registries) broken(ref string) bool {
	ref = r.tagged(ref)
	r.mu.Lock()
	defer r.mu.Unlock()

	return r.images[ref].Broken
}

// tagged returns the reference by which somebody pulled a pinned image: a digest alone tells no version.
func (r *registries) tagged(ref string) string {
	r.mu.Lock()
	defer r.mu.Unlock()

	return cmp.Or(r.tags[ref], ref)
}

// pinned puts a digest in the place of the tag.
func pinned(ref string) string {
	tagged, digest, has := strings.Cut(ref, "@")
	name, _, _ := cutTag(tagged)
	if !has {
		sum := sha256.Sum256([]byte(tagged))
		digest = "sha256:" + hex.EncodeToString(sum[:])
	}
	return name + "@" + digest
}

// An installerImage is what the reference of an installer tells of it.
type installerImage struct {
	version   string
	schematic string // empty: no image factory made it
	platform  string
}

func installerOf(ref string) installerImage {
	name, tag, _ := cutTag(ref)
	image := installerImage{version: tag, platform: constants.PlatformMetal}
	// A factory calls them <platform>-installer/<schematic>, or plainly installer/<schematic>, which is the one for metal.
	flavour := strings.TrimSuffix(path.Base(path.Dir(name)), "-secureboot")
	if platform, made := strings.CutSuffix(flavour, "installer"); made {
		image.schematic = path.Base(name)
		image.platform = cmp.Or(strings.TrimSuffix(platform, "-"), image.platform)
	}
	return image
}

var schematicID = regexp.MustCompile(`^[0-9a-f]{64}$`)

// published reports whether anybody made such an image. Of what is no installer, whatever has a version as tag exists; so does what is
// pinned by a digest alone, of which nothing else is known.
func published(ref string) bool {
	name, tag, ok := cutTag(ref)
	schematic := installerOf(ref).schematic
	switch {
	case !ok:
		return strings.Contains(ref, "@sha256:")
	case !semver.IsValid(tag):
		return false
	case name == officialInstaller:
		return !atLeast(tag, "v1.14")
	case schematic != "":
		return schematicID.MatchString(schematic) && !atLeast(tag, "v1.15")
	default:
		return true
	}
}

// atLeast reports whether a version belongs to a minor version or to a newer one. Its pre-releases do.
func atLeast(version, minor string) bool {
	return semver.Compare(semver.MajorMinor(version), minor) >= 0
}
