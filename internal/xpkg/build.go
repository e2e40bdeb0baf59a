package xpkg

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/crossplane/crossplane-runtime/v2/pkg/xpkg"
	"github.com/crossplane/crossplane-runtime/v2/pkg/xpkg/parser"
	"github.com/crossplane/crossplane-runtime/v2/pkg/xpkg/parser/examples"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
)

// Build builds a package: one image for each architecture, and one manifest for the marketplace extensions. It fails if Crossplane's
// package linter reports an error. The same source, toolchain and options produce the same digest.
func Build(ctx context.Context, o Options, p Package) (v1.ImageIndex, error) {
	if err := o.Validate(); err != nil {
		return nil, fmt.Errorf("cannot build %s: %w", p.Name, err)
	}
	work, err := os.MkdirTemp("", "ichor-xpkg-")
	if err != nil {
		return nil, fmt.Errorf("cannot create a temporary directory for binaries: %w", err)
	}
	defer os.RemoveAll(work) //nolint:errcheck // The images hold copies of the binaries.

	index := v1.ImageIndex(empty.Index)
	for _, arch := range o.architectures() {
		for _, command := range p.binaries() {
			if err := o.Compile(ctx, command, "linux", arch, filepath.Join(work, arch, command)); err != nil {
				return nil, err
			}
		}
		image, err := o.image(ctx, p, arch, filepath.Join(work, arch))
		if err != nil {
			return nil, fmt.Errorf("cannot build %s for %s: %w", p.Name, arch, err)
		}
		index = appendImage(index, image, arch)
	}
	files, err := o.extensionFiles(p, filepath.Join(work, o.Architectures[0]))
	if err != nil {
		return nil, err
	}
	return appendExtensions(index, files)
}

func appendImage(index v1.ImageIndex, image v1.Image, arch string) v1.ImageIndex {
	platform := &v1.Platform{OS: "linux", Architecture: arch}
	return mutate.AppendManifests(index, mutate.IndexAddendum{Add: image, Platform: platform})
}

// image builds the image for one architecture: the runtime with the compiled binaries, then the package and examples layers.
func (o Options) image(ctx context.Context, p Package, arch, built string) (v1.Image, error) {
	base, err := o.runtimeImage(p, arch, built)
	if err != nil {
		return nil, err
	}
	content, err := o.stream(p)
	if err != nil {
		return nil, err
	}
	exampleSource, err := o.examples(p)
	if err != nil {
		return nil, err
	}
	metaScheme, err := xpkg.BuildMetaScheme()
	if err != nil {
		return nil, err
	}
	objectScheme, err := xpkg.BuildObjectScheme()
	if err != nil {
		return nil, err
	}
	builder := xpkg.New(parser.NewEchoBackend(content), exampleSource, parser.New(metaScheme, objectScheme), examples.New())
	image, _, err := builder.Build(ctx, xpkg.WithBase(base))
	if err != nil {
		return nil, err
	}
	return xpkg.AnnotateLayers(image)
}

// examples returns the source of the examples layer. A package without examples has no such layer.
func (o Options) examples(p Package) (parser.Backend, error) {
	if len(p.Examples) == 0 {
		return noExamples{}, nil
	}
	text, err := o.concatenate(p.Examples, "")
	return parser.NewEchoBackend(text), err
}

// noExamples returns os.ErrNotExist, which makes Crossplane's builder omit the examples layer.
type noExamples struct{}

func (noExamples) Init(context.Context, ...parser.BackendOption) (io.ReadCloser, error) {
	return io.NopCloser(strings.NewReader("")), os.ErrNotExist
}
