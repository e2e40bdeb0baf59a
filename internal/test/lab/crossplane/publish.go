package crossplane

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"context"
	"fmt"
	"io"
	"os"
	"runtime"
	"strings"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
)

// A Package is a third-party provider or function that was built from source.
type Package struct {
	// Reference is the repository and the tag, without a registry.
	Reference string
	// Manifests are the paths of crossplane.yaml and of the CRDs.
	Manifests []string
	// Binary is the path of the program. Args are its arguments, in which $(NAME) refers to an environment variable.
	Binary string
	Args   []string
}

// Publish pushes a Package as an image with one layer.
func (r *Registry) Publish(ctx context.Context, p Package) error {
	ref, err := name.ParseReference(r.Address + "/" + p.Reference)
	if err != nil {
		return fmt.Errorf("cannot parse the package reference: %w", err)
	}
	image, err := p.image()
	if err != nil {
		return fmt.Errorf("cannot build the package %s: %w", p.Reference, err)
	}
	if err := remote.Write(ref, image, remote.WithContext(ctx)); err != nil {
		return fmt.Errorf("cannot push the package %s: %w", p.Reference, err)
	}
	return nil
}

func (p Package) image() (v1.Image, error) {
	archive, err := p.archive()
	if err != nil {
		return nil, err
	}
	layer, err := tarball.LayerFromOpener(func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(archive)), nil },
		tarball.WithCompressionLevel(gzip.NoCompression))
	if err != nil {
		return nil, err
	}
	image, err := mutate.ConfigFile(empty.Image, &v1.ConfigFile{
		OS: "linux", Architecture: runtime.GOARCH, RootFS: v1.RootFS{Type: "layers"},
		Config: v1.Config{Entrypoint: []string{"/program"}, Cmd: p.Args},
	})
	if err != nil {
		return nil, err
	}
	return mutate.AppendLayers(image, layer)
}

// archive returns the file system of the image. Each of its files is the concatenation of some source files.
func (p Package) archive() ([]byte, error) {
	var out bytes.Buffer
	w := tar.NewWriter(&out)
	for _, file := range []struct {
		name    string
		sources []string
	}{{"package.yaml", p.Manifests}, {"program", []string{p.Binary}}} {
		parts := make([][]byte, len(file.sources))
		for i, source := range file.sources {
			var err error
			if parts[i], err = os.ReadFile(source); err != nil {
				return nil, err
			}
		}
		content := bytes.Join(parts, []byte("\n---\n"))
		if err := w.WriteHeader(&tar.Header{Name: file.name, Mode: 0o755, Size: int64(len(content))}); err != nil {
			return nil, err
		}
		if _, err := w.Write(content); err != nil {
			return nil, err
		}
	}
	err := w.Close()
	return out.Bytes(), err
}

// expandArgs replaces each $(NAME) with the value of an environment variable, as the kubelet does.
func expandArgs(args, env []string) {
	for _, variable := range env {
		key, value, _ := strings.Cut(variable, "=")
		for i := range args {
			args[i] = strings.ReplaceAll(args[i], "$("+key+")", value)
		}
	}
}
