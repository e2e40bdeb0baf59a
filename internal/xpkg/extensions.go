package xpkg

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"

	"github.com/crossplane/crossplane-runtime/v2/pkg/xpkg"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
)

// extensionsAnnotation identifies the manifest that holds the icon, readme and SBOM in an index.
const extensionsAnnotation = "xpkg-extensions"

// readmeAnnotation holds the Markdown readme in the package metadata.
const readmeAnnotation = "meta.crossplane.io/readme"

// extensionFiles returns the icon, readme and SBOM of a package, sorted by path. Marketplaces read these files, and Crossplane does not.
func (o Options) extensionFiles(p Package, built string) ([]file, error) {
	svg, err := os.ReadFile(filepath.Join(o.Root, icon))
	if err != nil {
		return nil, fmt.Errorf("cannot read the icon: %w", err)
	}
	meta, err := o.meta(p)
	if err != nil {
		return nil, err
	}
	readme := meta.GetAnnotations()[readmeAnnotation]
	if readme == "" {
		return nil, fmt.Errorf("%q has no annotation %s", p.Meta, readmeAnnotation)
	}
	files := []file{
		{path: "icons/icon.svg", mode: 0o644, content: svg},
		{path: "readme/readme.md", mode: 0o644, content: []byte(readme)},
	}
	if p.Command != "" {
		content, err := sbom(p, o.Version, built)
		if err != nil {
			return nil, err
		}
		files = append(files, file{path: "sbom/sbom.cdx.json", mode: 0o644, content: content})
	}
	return files, nil
}

// appendExtensions adds the extensions manifest to an index. Each file is one layer, annotated with the name of its directory. The
// "crossplane xpkg append" command produces the same layout.
func appendExtensions(index v1.ImageIndex, files []file) (v1.ImageIndex, error) {
	// No node has this platform, so a container runtime never selects the manifest.
	platform := v1.Platform{OS: "unknown", Architecture: "unknown"}
	config := &v1.ConfigFile{OS: platform.OS, Architecture: platform.Architecture, RootFS: v1.RootFS{Type: "layers"}}
	image, err := mutate.ConfigFile(empty.Image, config)
	if err != nil {
		return nil, fmt.Errorf("cannot create the extensions image: %w", err)
	}
	for _, f := range files {
		layer, err := layerOf([]file{f})
		if err != nil {
			return nil, err
		}
		image, err = mutate.Append(image, mutate.Addendum{Layer: layer, Annotations: map[string]string{xpkg.AnnotationKey: path.Dir(f.path)}})
		if err != nil {
			return nil, fmt.Errorf("cannot add the extension %q: %w", f.path, err)
		}
	}
	descriptor := v1.Descriptor{Annotations: map[string]string{xpkg.AnnotationKey: extensionsAnnotation}, Platform: &platform}
	return mutate.AppendManifests(index, mutate.IndexAddendum{Add: image, Descriptor: descriptor}), nil
}

// saveExtensions writes the files of an extensions image into a directory.
func saveExtensions(dir string, image v1.Image) error {
	content := mutate.Extract(image)
	defer content.Close() //nolint:errcheck // The stream is only read.
	files, err := readFiles(content)
	if err != nil {
		return err
	}
	for _, f := range files {
		target := filepath.Join(dir, filepath.FromSlash(f.path))
		if err := os.MkdirAll(filepath.Dir(target), 0o755); err != nil {
			return err
		}
		if err := os.WriteFile(target, f.content, 0o644); err != nil {
			return err
		}
	}
	return nil
}

// loadExtensions returns the files of a gzip-compressed tar archive.
func loadExtensions(archive string) ([]file, error) {
	compressed, err := os.ReadFile(archive)
	if err != nil {
		return nil, err
	}
	content, err := gzip.NewReader(bytes.NewReader(compressed))
	if err != nil {
		return nil, err
	}
	return readFiles(content)
}

// readFiles returns the files of a tar archive in their stored order.
func readFiles(content io.Reader) ([]file, error) {
	var files []file
	for archive := tar.NewReader(content); ; {
		header, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return files, nil
		}
		if err != nil {
			return nil, err
		}
		data, err := io.ReadAll(archive)
		if err != nil {
			return nil, err
		}
		files = append(files, file{path: header.Name, mode: header.Mode, content: data})
	}
}
