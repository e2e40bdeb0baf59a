package xpkg

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/crossplane/crossplane-runtime/v2/pkg/xpkg"
	"github.com/google/go-containerregistry/pkg/authn"
	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
)

// Push uploads a built package to the registry. It uses the credentials from the Docker configuration.
func Push(ctx context.Context, o Options, p Package, built v1.ImageIndex) error {
	tag, err := name.NewTag(o.Reference(p), name.StrictValidation)
	if err != nil {
		return fmt.Errorf("cannot push %s: %w", p.Name, err)
	}
	if err := remote.WriteIndex(tag, built, remote.WithContext(ctx), remote.WithAuthFromKeychain(authn.DefaultKeychain)); err != nil {
		return fmt.Errorf("cannot push %s: %w", p.Name, err)
	}
	return nil
}

// Save writes a built package as files that the crossplane CLI can push: one for each architecture, named like
// provider-ichor-v0.1.0-amd64.xpkg. It returns their paths. The format cannot hold the icon, readme and SBOM, so Save writes them to a
// directory such as provider-ichor-v0.1.0-extensions.
func Save(o Options, p Package, built v1.ImageIndex, dir string) ([]string, error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, fmt.Errorf("cannot create the output directory: %w", err)
	}
	tag, err := name.NewTag(o.Reference(p), name.StrictValidation)
	if err != nil {
		return nil, fmt.Errorf("cannot save %s: %w", p.Name, err)
	}
	manifest, err := built.IndexManifest()
	if err != nil {
		return nil, fmt.Errorf("cannot save %s: %w", p.Name, err)
	}
	var paths []string
	for _, m := range manifest.Manifests {
		image, err := built.Image(m.Digest)
		if err != nil {
			return nil, fmt.Errorf("cannot save %s: %w", p.Name, err)
		}
		if m.Annotations[xpkg.AnnotationKey] == extensionsAnnotation {
			if err := saveExtensions(filepath.Join(dir, o.ExtensionsName(p)), image); err != nil {
				return nil, fmt.Errorf("cannot save the extensions of %s: %w", p.Name, err)
			}
			continue
		}
		path := filepath.Join(dir, o.fileName(p, m.Platform.Architecture))
		if err := saveImage(path, tag, image); err != nil {
			return nil, fmt.Errorf("cannot save %s: %w", p.Name, err)
		}
		paths = append(paths, path)
	}
	return paths, nil
}

// Load reassembles a package from the files that Save wrote to dir. The extensions directory must have been packed into a .tar.gz archive
// of the same name, sorted by path. The result has the digest of the built package.
func Load(o Options, p Package, dir string) (v1.ImageIndex, error) {
	index := v1.ImageIndex(empty.Index)
	for _, arch := range o.architectures() {
		image, err := tarball.ImageFromPath(filepath.Join(dir, o.fileName(p, arch)), nil)
		if err != nil {
			return nil, fmt.Errorf("cannot load %s for %s: %w", p.Name, arch, err)
		}
		// The file format does not store layer annotations, so restore them from the image labels.
		if image, err = xpkg.AnnotateLayers(image); err != nil {
			return nil, fmt.Errorf("cannot load %s for %s: %w", p.Name, arch, err)
		}
		index = appendImage(index, image, arch)
	}
	files, err := loadExtensions(filepath.Join(dir, o.ExtensionsName(p)+".tar.gz"))
	if err != nil {
		return nil, fmt.Errorf("cannot load the extensions of %s: %w", p.Name, err)
	}
	return appendExtensions(index, files)
}

// ExtensionsName returns the name of the directory in which Save stores the icon, readme and SBOM of a package.
func (o Options) ExtensionsName(p Package) string { return p.Name + "-" + o.Version + "-extensions" }

func (o Options) fileName(p Package, arch string) string {
	return p.Name + "-" + o.Version + "-" + arch + xpkg.XpkgExtension
}

func saveImage(path string, tag name.Tag, image v1.Image) error {
	f, err := os.Create(path)
	if err != nil {
		return err
	}
	return errors.Join(tarball.Write(tag, image, f), f.Close())
}
