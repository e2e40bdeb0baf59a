package main

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/maesh/provider-ichor/internal/xpkg"
)

// checksumsFile lists the SHA-256 checksum of every other release file, in the format of sha256sum.
const checksumsFile = "checksums.txt"

// release holds the settings of one build.
type release struct {
	options     xpkg.Options
	platforms   []platform
	downloadURL string
	out         io.Writer
}

// platform is a target of the Go compiler.
type platform struct{ os, arch string }

func parsePlatforms(names []string) ([]platform, error) {
	if len(names) == 0 {
		return nil, errors.New("at least one platform is required")
	}
	var platforms []platform
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		goos, arch, _ := strings.Cut(name, "/")
		if !slices.Contains([]string{"darwin", "linux", "windows"}, goos) || !slices.Contains(xpkg.DefaultArchitectures(), arch) {
			return nil, fmt.Errorf("platform %q is not supported: use linux, darwin or windows, followed by /amd64 or /arm64", name)
		}
		platforms = append(platforms, platform{os: goos, arch: arch})
	}
	return platforms, nil
}

// packageArchitectures returns amd64, which Crossplane requires, and each other architecture that a platform uses. It includes the
// architectures of all operating systems, so that a release for a macOS host also runs in a local cluster on that host.
func packageArchitectures(platforms []platform) []string {
	architectures := []string{"amd64"}
	for _, p := range platforms {
		if !slices.Contains(architectures, p.arch) {
			architectures = append(architectures, p.arch)
		}
	}
	return architectures
}

// build writes the release to dir. It builds in a temporary directory, so a failed build leaves an earlier release intact.
// The release has no subdirectories, because GitHub release assets cannot have any.
func (r release) build(ctx context.Context, dir string) error {
	if err := r.options.Validate(); err != nil {
		return err
	}
	earlier, err := listEarlierRelease(dir)
	if err != nil {
		return err
	}
	staging, err := os.MkdirTemp("", "ichor-release-")
	if err != nil {
		return fmt.Errorf("cannot create a temporary directory: %w", err)
	}
	defer os.RemoveAll(staging) //nolint:errcheck // The output directory has a copy.
	if err := r.writeFiles(ctx, staging); err != nil {
		return err
	}
	for _, file := range earlier {
		if err := os.Remove(file); err != nil {
			return fmt.Errorf("cannot remove the earlier release: %w", err)
		}
	}
	if err := os.CopyFS(dir, os.DirFS(staging)); err != nil {
		return fmt.Errorf("cannot write the release to %s: %w", dir, err)
	}
	fmt.Fprintf(r.out, "wrote release %s for %s to %s\n", r.options.Version, r.options.Registry, dir)
	return nil
}

func (r release) writeFiles(ctx context.Context, dir string) error {
	if err := errors.Join(writeManifests(r.options, dir), writeSchemas(r.options.Root, dir)); err != nil {
		return err
	}
	if err := r.writePackages(ctx, dir); err != nil {
		return err
	}
	for _, p := range r.platforms {
		if err := r.writeCLI(ctx, p, dir); err != nil {
			return err
		}
	}
	if err := r.writeKrewManifest(dir); err != nil {
		return err
	}
	return writeChecksums(dir)
}

// listEarlierRelease returns the paths of the files in dir. It fails if a file is not part of a release, so that a wrong directory
// argument cannot delete other data.
func listEarlierRelease(dir string) ([]string, error) {
	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("cannot read the output directory: %w", err)
	}
	checksums, err := os.ReadFile(filepath.Join(dir, checksumsFile))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("cannot read the earlier release: %w", err)
	}
	isListed := func(name string) bool { return strings.Contains(string(checksums), "  "+name+"\n") }
	var files []string
	for _, entry := range entries {
		if !isListed(packagesFile) || (entry.Name() != checksumsFile && !isListed(entry.Name())) {
			return nil, fmt.Errorf("cannot write to %s: %s is not part of a release; remove it or use another directory", dir, entry.Name())
		}
		files = append(files, filepath.Join(dir, entry.Name()))
	}
	return files, nil
}

func writeChecksums(dir string) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return fmt.Errorf("cannot list the release files: %w", err)
	}
	var lines []byte
	for _, entry := range entries {
		sum, err := checksum(filepath.Join(dir, entry.Name()))
		if err != nil {
			return err
		}
		lines = fmt.Appendf(lines, "%s  %s\n", sum, entry.Name())
	}
	return os.WriteFile(filepath.Join(dir, checksumsFile), lines, 0o644)
}

func checksum(file string) (string, error) {
	content, err := os.ReadFile(file)
	if err != nil {
		return "", fmt.Errorf("cannot compute a checksum: %w", err)
	}
	return fmt.Sprintf("%x", sha256.Sum256(content)), nil
}
