package main

import (
	"context"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/maesh/provider-ichor/internal/xpkg"
)

// packagesFile lists the packages in push order, one repository:tag@digest reference per line.
const packagesFile = "packages.txt"

func (r release) writePackages(ctx context.Context, dir string) error {
	var lines []byte
	for _, p := range xpkg.All() {
		fmt.Fprintf(r.out, "building %s for %s\n", p.Name, strings.Join(r.options.Architectures, ", "))
		built, err := xpkg.Build(ctx, r.options, p)
		if err != nil {
			return err
		}
		if _, err := xpkg.Save(r.options, p, built, dir); err != nil {
			return err
		}
		if err := packDirectory(filepath.Join(dir, r.options.ExtensionsName(p))); err != nil {
			return fmt.Errorf("cannot pack the extensions of %s: %w", p.Name, err)
		}
		reference, err := referenceWithDigest(r.options, p, built)
		if err != nil {
			return err
		}
		lines = fmt.Appendln(lines, reference)
	}
	return os.WriteFile(filepath.Join(dir, packagesFile), lines, 0o644)
}

func referenceWithDigest(o xpkg.Options, p xpkg.Package, index v1.ImageIndex) (string, error) {
	digest, err := index.Digest()
	if err != nil {
		return "", fmt.Errorf("cannot compute the digest of %s: %w", p.Name, err)
	}
	return o.Reference(p) + "@" + digest.String(), nil
}

// pushPackages pushes the packages of the release in dir. It pushes nothing unless every package has the digest in packagesFile, which
// is the digest that gets signed.
func pushPackages(ctx context.Context, dir string, out io.Writer) error {
	text, err := os.ReadFile(filepath.Join(dir, packagesFile))
	if err != nil {
		return fmt.Errorf("cannot read the release; run make release first: %w", err)
	}
	references, packages := strings.Fields(string(text)), xpkg.All()
	if len(references) != len(packages) {
		return fmt.Errorf("%s lists %d packages, expected %d", packagesFile, len(references), len(packages))
	}
	o, err := readOptions(dir, packages[0], references[0])
	if err != nil {
		return err
	}
	indexes := make([]v1.ImageIndex, len(packages))
	for i, p := range packages {
		if indexes[i], err = xpkg.Load(o, p, dir); err != nil {
			return err
		}
		reference, err := referenceWithDigest(o, p, indexes[i])
		if err != nil {
			return err
		}
		if reference != references[i] {
			return fmt.Errorf("the files of %s do not match %s: found %s, expected %s", p.Name, packagesFile, reference, references[i])
		}
	}
	for i, p := range packages {
		if err := xpkg.Push(ctx, o, p, indexes[i]); err != nil {
			return err
		}
		fmt.Fprintln(out, "pushed", references[i])
	}
	return nil
}

// readOptions recovers the registry, version and architectures of a release from the reference and the files of one package.
func readOptions(dir string, p xpkg.Package, reference string) (xpkg.Options, error) {
	var o xpkg.Options
	tagged, _, _ := strings.Cut(reference, "@")
	o.Registry, o.Version, _ = strings.Cut(tagged, "/"+p.Name+":")
	prefix := p.Name + "-" + o.Version + "-"
	files, err := fs.Glob(os.DirFS(dir), prefix+"*.xpkg")
	if err != nil || len(files) == 0 {
		return o, fmt.Errorf("cannot find the files of %s in %s", reference, dir)
	}
	for _, file := range files {
		o.Architectures = append(o.Architectures, strings.TrimSuffix(strings.TrimPrefix(file, prefix), ".xpkg"))
	}
	return o, o.Validate()
}
